"""Streams from servers that lag, go silent or send malformed responses."""

import base64
import threading
from pathlib import Path

import pytest
from support import HEAD, PATIENCE, Connect, Heard, Scripted, difference, envelope, progress, record, snapshot, until

from hoistflags import Client
from hoistflags._events import Observer
from hoistflags._lateness import backoff

MALFORMED = {
    "not HTTP": b"SSH-2.0-\x1b[31m\r\n",
    "a web page": b"HTTP/1.0 200 OK\r\nContent-Type: text/html\r\n\r\n<html>",
    "a gateway": b"HTTP/1.0 502 Bad\r\nContent-Type: application/json\r\n\r\n[",
    "no envelope": HEAD + b"hello, world",
    "4 GiB": HEAD + b"\0\xff\xff\xff\xff",
    "cut off": HEAD + snapshot(1, record("f", "x"))[:30],
    "no JSON": HEAD + envelope(b"\xff{"),
    "deep JSON": HEAD + envelope(b"[" * 100_000),
    "wrong types": HEAD + envelope({"snapshot": {"records": [1]}}),
    "no epoch": HEAD + snapshot(1, epoch=""),
    "a missing part": HEAD + envelope({"snapshot": {"index": 1, "epoch": "e", "last": True}}) + progress(1),
    "half a record": HEAD + snapshot(1, record("f", "x") | {"more": True}),
    "an endless age": HEAD + snapshot(1, age=10**400),
    "an error of two lines": HEAD + envelope({"error": {"code": "internal", "message": "a\nb"}}, flags=2),
}


@pytest.mark.parametrize("name", MALFORMED)
def test_stream_malformed_response_serves_defaults_and_logs_once(
    scripted: Scripted, connect: Connect, caplog: pytest.LogCaptureFixture, name: str
) -> None:
    flags = connect(scripted.addr)
    heard = Heard(flags)
    for _ in range(3):
        scripted.accept().send(MALFORMED[name]).end()
    stream = scripted.accept()
    assert heard.next("ERROR").error.isprintable()
    details = flags.string_details("f", "mine")
    assert (details.value, details.error_code) == ("mine", "PROVIDER_NOT_READY")
    assert len(caplog.messages) == 1
    stream.send(HEAD, envelope({"ofALaterRelease": {}}), snapshot(1, record("f", "theirs")))
    heard.next("READY")
    assert flags.string("f", "mine") == "theirs"


def test_stream_outage_of_several_servers_is_one_event(scripted: Scripted, connect: Connect) -> None:
    flags = connect([f"{scripted.addr}/a", f"{scripted.addr}/b"])
    observer, stream = Observer(flags._live), scripted.accept()
    events = []
    for answer in [b"SSH\r\n"] * 3 + [b"HTTP/1.0 401 -\r\n\r\n"] * 3:
        stream.send(answer).end()
        stream = scripted.accept()
        events += observer.poll()
    assert [(event.kind, "unauthenticated" in event.error) for event in events] == [("ERROR", False), ("ERROR", True)]


def test_stream_ignores_lagging_server_after_gap(scripted: Scripted, connect: Connect) -> None:
    flags = connect(scripted.addr)
    scripted.accept().send(HEAD, snapshot(5, record("f", 5)), difference(6, 7, record("f", 7)))
    stream = scripted.accept()
    assert stream.request["epoch"] == ""
    stream.send(HEAD, snapshot(3, record("f", 3))).end()
    stream = scripted.accept()
    assert (flags.integer("f", 0), flags.status.revision) == (5, 5)
    stream.send(HEAD, snapshot(3, record("f", 3)), difference(3, 8, record("f", 8)), difference(3, 4, record("f", 4)), progress(9))
    until(lambda: flags.status.revision == 9)
    assert flags.integer("f", 0) == 8


def test_stream_applies_segment_member_edits(scripted: Scripted, connect: Connect, tmp_path: Path) -> None:
    def edit(remove: list[str], append: list[str], included: int) -> list[dict[str, object]]:
        return [{"segment": "s", "remove": remove, "append": append, "included": included}]

    def members(flags: Client) -> str:
        return "".join(key for key in "abcde" if flags.boolean_details("f", False, {"targetingKey": key}).rule_id)

    body = base64.b64encode(b'{"key": "s", "include": ["a", "b", "b"]}').decode()
    rule = {"id": "r", "if": [{"operator": "segment", "values": ["s"]}], "then": {"variant": "v"}}
    flags, stream = connect(scripted.addr, cache_file=tmp_path / "flags"), scripted.accept()
    assert stream.request["memberEdits"]
    stream.send(HEAD, snapshot(1, record("f", True, rules=[rule]), {"kind": "RECORD_KIND_SEGMENT", "key": "s", "body": body}))
    flags.wait_ready(PATIENCE)
    heard = Heard(flags)
    stream.send(difference(1, 2, memberEdits=edit(["a"], ["c"], 2)))
    assert (heard.next("CHANGED").flags, members(flags)) == (("f",), "bc")
    stream.send(difference(1, 3, memberEdits=edit(["b"], ["c", "a", "d"], 3)))  # overlaps the previous diff
    assert (heard.next("CHANGED").flags, members(flags)) == (("f",), "acd")
    stream.send(difference(3, 4, record("g", 1), memberEdits=edit([], ["e"], 9)))
    assert scripted.accept().request["epoch"] == ""
    assert (members(flags), flags.integer("g", 0)) == ("acd", 0)
    flags.close()
    again = connect(scripted.addr, cache_file=tmp_path / "flags")
    assert members(again) == "acd"
    scripted.accept().send(HEAD, difference(3, 4, memberEdits=edit([], ["e"], 4)))
    until(lambda: members(again) == "acde")


def test_stream_never_serves_partial_diff(scripted: Scripted, connect: Connect) -> None:
    flags = connect(scripted.addr)
    scripted.accept().send(HEAD, snapshot(1, record("f", 1)), difference(1, 2, record("f", 2), more=True)).end()
    scripted.accept().send(HEAD, difference(1, 3, record("g", 3)))
    until(lambda: flags.status.revision == 3)
    assert flags.integer("f", 0) == 1


@pytest.mark.parametrize(
    "newer",
    [
        {"kind": "RECORD_KIND_FLAG", "key": "new", "form": 99},
        record("new", 2, novelty=True),
        record("new", 2, rules=[{"id": "r", "if": [{"attribute": "a", "operator": "rhymes"}], "then": {"variant": "v"}}]),
        record("new", 2, default={"split": {"hash": "sha9", "weights": [{"variant": "v", "weight": 100_000}]}}),
    ],
)
def test_stream_newer_schema_does_not_block_kill(scripted: Scripted, connect: Connect, newer: object) -> None:
    flags = connect(scripted.addr)
    stream = scripted.accept().send(HEAD, snapshot(1, record("new", 1), record("f", True)), difference(1, 2, newer, record("f", False)))
    assert Heard(flags).next("WARNING").flags == ("new",)
    assert (flags.boolean("f", True), flags.integer("new", 0), flags.unreadable) == (False, 1, ["new"])
    stream.send(snapshot(3, newer))
    until(lambda: flags.status.revision == 3)
    assert flags.integer("new", 0) == 1
    stream.send(difference(3, 4, record("new", 4)))
    until(lambda: not flags.unreadable)


def test_stream_reports_unreadable_flag_with_upgrade_hint(
    scripted: Scripted, connect: Connect, caplog: pytest.LogCaptureFixture, tmp_path: Path
) -> None:
    with connect(scripted.addr, cache_file=tmp_path / "flags") as first:
        scripted.accept().send(HEAD, snapshot(1, record("new", 1, novelty=True)))
        first.wait_ready(PATIENCE)
    caplog.clear()
    flags = connect(scripted.addr, cache_file=tmp_path / "flags", cache_wait=PATIENCE)  # the end of this wait is logged too
    assert "upgrade" in flags.integer_details("new", 0).error
    assert [message[:16] for message in caplog.messages] == ["cannot read new:"]


def test_stream_go_away_is_not_an_error(scripted: Scripted, connect: Connect) -> None:
    flags = connect(scripted.addr, tenant="t", environment="staging")
    scripted.accept().send(HEAD, snapshot(4), envelope({"goAway": {"retryWithinMs": "1"}}))
    stream = scripted.accept()
    assert (stream.request["revision"], stream.headers["X-Tenant-ID"], stream.headers["X-Hoist-Environment"]) == ("4", "t", "staging")
    assert flags.status.connected


def test_backoff_is_jittered_and_bounded() -> None:
    for failures, limit, longest in [(0, 5, 0.5), (3, 5, 4), (100_000, 5, 5), (100_000, 30, 30)]:
        pauses = [backoff(failures, limit) for _ in range(200)]
        assert 0 <= min(pauses) < longest / 2 < max(pauses) <= longest


@pytest.mark.parametrize(
    ("has_flags", "response", "early_outage", "limit"),
    [
        (True, b"HTTP/1.0 503 -\r\n\r\n", 0, 2.5),
        (True, b"HTTP/1.0 503 -\r\n\r\n", 3600, 2.5),
        (True, b"HTTP/1.0 401 -\r\n\r\n", 0, 30),
        (True, HEAD + envelope({}), 0, 30),
        (False, b"HTTP/1.0 503 -\r\n\r\n", 0, 30),
        (False, b"HTTP/1.0 503 -\r\n\r\n", 3600, 5),
    ],
    ids=["unreachable", "unreachable early", "rejected", "after a frame", "no flags", "no flags early"],
)
def test_backoff_limit_stays_low_for_unreachable_client_with_flags(
    scripted: Scripted, connect: Connect, monkeypatch: pytest.MonkeyPatch, has_flags: bool, response: bytes, early_outage: int, limit: float
) -> None:
    limits: list[float] = []

    def record_limit(_: int, limit: float) -> float:
        limits.append(limit)
        return 0

    monkeypatch.setattr("hoistflags._follower.backoff", record_limit)
    monkeypatch.setattr("hoistflags._follower.EARLY_OUTAGE", early_outage)
    monkeypatch.setattr("hoistflags._search.Search.may_hedge", lambda _: False)
    connect([f"{scripted.addr}/a", f"{scripted.addr}/b"])
    if has_flags:
        scripted.accept().send(HEAD, snapshot(1)).end()
    for _ in range(3):
        scripted.accept().send(response).end()
    scripted.accept()
    assert limits[-1] == limit


def test_listeners_are_isolated_and_close_ends_all_threads(scripted: Scripted, connect: Connect) -> None:
    before, release = set(threading.enumerate()), threading.Event()
    flags = connect(scripted.addr)
    flags.subscribe(lambda _: release.wait())
    flags.subscribe(lambda _: 1 / 0)
    stream = scripted.accept().send(HEAD, snapshot(1))
    flags.wait_ready(PATIENCE)
    heard = Heard(flags)
    stream.send(difference(1, 2, record("f", 2)))
    heard.next("CHANGED")
    release.set()
    flags.close()
    until(lambda: not [thread for thread in set(threading.enumerate()) - before if thread.name.startswith("hoist")])
    assert flags.integer("f", 0) == 2


@pytest.mark.parametrize(("scheme", "path"), [("http", "http://{}/hoist.v1.SyncService/Follow"), ("https", "{}")])
def test_stream_uses_proxy_from_environment_variables(
    scripted: Scripted, connect: Connect, monkeypatch: pytest.MonkeyPatch, scheme: str, path: str
) -> None:
    host = scripted.addr.removeprefix("http://")
    monkeypatch.setenv(f"{scheme}_proxy", f"http://me:secret@{host}")
    monkeypatch.setenv("no_proxy", "")
    monkeypatch.setattr("hoistflags._connect._is_loopback", lambda _: False)
    connect(f"{scheme}://{host}")
    call = scripted.accept()
    assert (call.path, call.headers["Proxy-Authorization"]) == (path.format(host), "Basic bWU6c2VjcmV0")
