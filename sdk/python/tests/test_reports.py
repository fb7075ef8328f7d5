"""Event and usage reports, and the context data that they must omit."""

import pytest
from support import HEAD, PATIENCE, STAFF, Connect, Hoist, Scripted, record, snapshot

from hoistflags._connect import Server
from hoistflags._json import Fields, each


def test_flush_returns_under_steady_traffic(scripted: Scripted, connect: Connect, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("hoistflags._reporter._SEND_EVERY", PATIENCE)
    flags, call = connect(scripted.addr, report_use=False), Server.call

    def call_while_tracking(server: Server, procedure: str, request: Fields, timeout: float) -> Fields:
        if len(scripted.reports) < 5:
            flags.track("purchase", STAFF)
        return call(server, procedure, request, timeout)

    flags.track("purchase", STAFF)
    with monkeypatch.context() as patch:
        patch.setattr(Server, "call", call_while_tracking)
        assert flags.flush(PATIENCE)
    assert len(scripted.reports) == 1
    flags.close()


def test_events_are_bounded(
    scripted: Scripted, connect: Connect, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("hoistflags._reporter._MAX_EVENTS", 10)
    monkeypatch.setattr("hoistflags._reporter._SEND_EVERY", PATIENCE)
    flags = connect(scripted.addr)
    flags.track("long", {"targetingKey": "x" * 1_000_000})
    for _ in range(12):
        flags.track("purchase", STAFF)
    flags.close()
    assert [event["event"] for event in scripted.reports[0]["outcomes"]] == ["purchase"] * 10
    assert "3 experiment events were dropped" in caplog.text


@pytest.mark.parametrize(("report_use", "want"), [(True, ["f"]), (False, [])])
def test_usage_is_reported_by_key(scripted: Scripted, connect: Connect, report_use: bool, want: object) -> None:
    flags = connect(scripted.addr, report_use=report_use)
    assert scripted.accept().send(HEAD, snapshot(1, record("f", True), record("unused", True))).request["reportsUse"] is report_use
    flags.wait_ready(PATIENCE)
    for key in ("f", "f", "unknown"):
        flags.boolean(key, False, STAFF)
    flags.close()
    assert [key for report in scripted.reports for key in report.get("flags", [])] == want


@pytest.mark.parametrize(
    ("allowed", "want"), [([], None), (["spend", "beta", "tags", "email"], {"spend": "12.5", "beta": "false"})], ids=["default", "opt-in"]
)
def test_exposures_carry_only_allowed_and_declared_attributes(
    hoist: Hoist, connect: Connect, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, allowed: list[str], want: object
) -> None:
    hoist.start_experiment(covariate="spend", breakdown=["beta", "tags", "plan"])
    call, sent = Server.call, []

    def spy(server: Server, procedure: str, request: Fields, timeout: float) -> Fields:
        sent.extend(each(request, "exposures", dict))
        return call(server, procedure, request, timeout)

    monkeypatch.setattr(Server, "call", spy)
    flags = connect(hoist.addr, token=hoist.token, exposure_attributes=allowed)
    flags.wait_ready(PATIENCE)
    flags.string("button", "", {"targetingKey": "ann", "spend": 12.5, "beta": False, "tags": ["a"], "plan": "pro", "email": "a@b.example"})
    assert flags.flush(PATIENCE)
    assert [exposure.get("attributes") for exposure in sent] == [want]
    assert hoist.metric("hoist_events_total", '"counted"') == 1
    assert not caplog.messages


def test_exposure_attributes_rejects_a_string(connect: Connect) -> None:
    with pytest.raises(ValueError, match="invalid exposure_attributes"):
        connect("127.0.0.1:1", exposure_attributes="spend")


def test_units_rejects_a_string(connect: Connect) -> None:
    with pytest.raises(ValueError, match="invalid units"):
        connect("127.0.0.1:1", units="account")
