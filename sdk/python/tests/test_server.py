"""The client against a real hoist."""

import asyncio
import json
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from uuid import UUID

import pytest
from support import PATIENCE, STAFF, Connect, Heard, Hoist, until

from hoistflags import Client


def test_client_kill_reaches_threads_and_lists_affected_flags(hoist: Hoist, connect: Connect) -> None:
    flags = connect(hoist.addr, token=hoist.token)
    heard = Heard(flags)
    heard.next("READY")
    assert flags.boolean("new-checkout", False, STAFF)
    with ThreadPoolExecutor(4) as pool:
        waiting = [pool.submit(until, lambda: not flags.boolean("new-checkout", True, STAFF)) for _ in range(4)]
        hoist.run("flag kill payments-v2")
    assert not any(thread.exception() for thread in waiting)
    assert heard.next("CHANGED").flags == ("new-checkout", "payments-v2")
    hoist.run("segment add beta-testers zoe")
    assert heard.next("CHANGED").flags == ("new-checkout",)
    hoist.run("flag delete gift-cards --yes")
    assert heard.next("CHANGED").flags == ("gift-cards",)
    assert flags.boolean_details("gift-cards", True).error_code == "FLAG_NOT_FOUND"


def test_client_reads_an_integer_or_uuid_key_as_its_text(hoist: Hoist, connect: Connect) -> None:
    keys = [0, 42, 2**53 + 1, UUID(int=7)]
    hoist.run(f"segment add beta-testers {' '.join(map(str, keys))}")
    flags = connect(hoist.addr, token=hoist.token)
    flags.wait_ready(PATIENCE)
    for key in keys:
        user = {"targetingKey": key}
        assert flags.boolean("new-checkout", False, user)
        assert flags.boolean_details("new-checkout", False, user).reason == "TARGETING_MATCH"
        assert user["targetingKey"] is key


def test_asyncio(hoist: Hoist) -> None:
    async def main() -> None:
        async with Client(hoist.addr, token=f"\ufeff{hoist.token}\r\n") as flags:
            await flags.ready(PATIENCE)
            events = flags.events()
            assert (await anext(events)).kind == "READY"
            event, _ = await asyncio.gather(anext(events), asyncio.to_thread(hoist.run, "flag kill new-checkout"))
            assert (event.kind, event.flags) == ("CHANGED", ("new-checkout",))
            assert flags.boolean_details("new-checkout", True, STAFF).label == "kill"
        assert [event async for event in events] == []

    asyncio.run(asyncio.wait_for(main(), PATIENCE))


def test_tls_with_a_client_certificate(hoist: Hoist, connect: Connect) -> None:
    hoist.run("certificate create 127.0.0.1 --dir .")
    hoist.run("certificate create --client shop --dir .")
    tls = ssl.create_default_context(cafile=hoist.home / "ca.pem")
    tls.load_cert_chain(hoist.home / "shop.pem", hoist.home / "shop.key")
    with closing(hoist.edge("--tls-cert-file=127.0.0.1.pem", "--tls-key-file=127.0.0.1.key", "--tls-client-ca-file=ca.pem")) as edge:
        connect(f"https://{edge.host}", token=hoist.token, tls=tls).wait_ready(PATIENCE)
        for addr, advice in [
            (f"https://{edge.host}", "the option tls"),
            (edge.addr, "https://"),
            (f"https://{hoist.host}", "write http://"),
        ]:
            assert advice in Heard(connect(addr, token=hoist.token)).next("ERROR").error.partition(": ")[2]


def test_client_reports_exposures_outcomes_and_usage(hoist: Hoist, connect: Connect, caplog: pytest.LogCaptureFixture) -> None:
    hoist.start_experiment()
    flags = connect(hoist.addr, token=hoist.token)
    flags.wait_ready(PATIENCE)
    for n in range(600):
        user = {"targetingKey": f"half-a-pair-\ud83d-{n}"}
        assert flags.string("button", "", user) == flags.string("button", "", user) != ""
        flags.track("purchase", user, 20)
    assert flags.flush(PATIENCE)
    assert hoist.metric("hoist_events_total") == hoist.metric("hoist_events_total", '"counted"') == 1200
    flags.close()
    assert json.loads(hoist.run("flag usage button -o json"))["flag"]["evaluations"] == "1200"
    assert not caplog.messages
