"""Getters, Python-specific types, invalid input, and hoisttest."""

import hashlib
import json
import math
import ssl
import time
from collections import UserDict
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from http import HTTPStatus
from ipaddress import ip_address
from typing import Any
from uuid import UUID

import pytest
from support import HEAD, PATIENCE, STAFF, Connect, Heard, Scripted, record, snapshot

from hoistflags import Client, Exposure, serialize_client_flags
from hoistflags._evaluator.values import lower
from hoistflags.hoisttest import Flags, Tracked

BOOLEAN = {"key": "f", "enabled": True, "variants": [{"key": "on", "value": True}, {"key": "off", "value": False}]}


class Plan(Enum):
    PRO = "pro"


class Broken(UserDict[str, object]):
    def __getitem__(self, key: str) -> object:
        raise RuntimeError("no database")


def holds(operator: str, value: object, attribute: object, **options: bool) -> bool:
    rule = {"id": "r", "if": [{"attribute": "a", "operator": operator, "values": [value], **options}], "then": {"variant": "on"}}
    details = Flags().define({**BOOLEAN, "rules": [rule], "default": {"variant": "off"}}).boolean_details("f", False, {"a": attribute})
    assert not details.error
    return details.value


@pytest.mark.parametrize(
    ("operator", "value", "attribute", "want"),
    [
        ("in", 1, True, False),
        ("in", True, 1, False),
        ("in", "pro", Plan.PRO, True),
        ("in", 200, HTTPStatus.OK, True),
        ("in", "b", {"a", "b"}, True),
        ("in", str(UUID(int=1)), UUID(int=1), True),
        ("gt", 9, Decimal("9.99"), True),
        ("gt", 0, 2**53, False),
        ("gt", 0, math.inf, False),
        ("gt", 0, object(), False),
        ("cidr", "10.0.0.0/8", ip_address("10.1.2.3"), True),
        ("after", "2026-01-01T00:00:00Z", date(2026, 1, 2), True),
        ("after", "2026-01-01T00:00:00Z", datetime.fromisoformat("2026-01-01T00:00:01"), True),
        ("before", "2026-01-01T00:00:00Z", datetime(2026, 1, 1, 1, tzinfo=timezone(timedelta(hours=2))), True),
        # Python's re would give another result here, or never finish.
        ("matches", r"^(a+)+$", "a" * 500 + "!", False),
        ("matches", r"^\d$", "\u0663", False),
        ("matches", r"a$", "a\n", False),
        # Here the RE2 library alone would differ from Go.
        ("matches", r"\B", "aéa", False),
        ("matches", r"(?i)\P{ASCII}", "k", False),
        ("matches", r"\Q(a", "(a", True),
        ("matches", r"^\p{greek}\p{Uppercase_Letter}[^\P{ASCII}]\p{Cn}$", "λÄx\u0378", True),
        ("matches", "^\ufffd$", "\ud83d", True),
    ],
    ids=lambda value: ascii(value)[:20],
)
def test_values_and_patterns(operator: str, value: object, attribute: object, want: bool) -> None:
    assert holds(operator, value, attribute) is want


def test_lower_matches_go_for_every_character() -> None:
    """The digest is that of strings.ToLower of the same text."""
    letters = "".join(chr(c) for c in range(0x20000) if not 0xD800 <= c < 0xE000)
    assert hashlib.sha256(lower(letters).encode()).hexdigest() == "6b76f6b39ae2fab2a833c9e6afc866898e17a3e17e0a3e1a6939c75400173e40"


@pytest.mark.parametrize(
    ("key", "context", "code", "words"),
    [
        ("f", "user-1", "INVALID_CONTEXT", "must be a mapping"),
        ("f", [], "INVALID_CONTEXT", "not list"),
        ("f", {"targetingKey": True}, "INVALID_CONTEXT", "targetingKey must be a str"),
        ("f", {"targetingKey": 7.5}, "INVALID_CONTEXT", "targetingKey must be a str"),
        ("f", {"targeting_key": "ann"}, "TARGETING_KEY_MISSING", "needs 'targetingKey'"),
        ("f", None, "TARGETING_KEY_MISSING", "needs 'targetingKey'"),
        ("f", Broken(targetingKey="ann"), "INVALID_CONTEXT", "no database"),
        ("one", STAFF, "TYPE_MISMATCH", "serves int, not bool"),
        ("a\nb", STAFF, "FLAG_NOT_FOUND", r"'a\nb'"),
        ({}, STAFF, "FLAG_NOT_FOUND", "<dict>"),
    ],
)
def test_getters_invalid_input_returns_default_and_warns_once(
    caplog: pytest.LogCaptureFixture, key: Any, context: Any, code: str, words: str
) -> None:
    with Flags().set("one", 1).define({**BOOLEAN, "default": {"split": {"weights": [{"variant": "on", "weight": 100_000}]}}}) as flags:
        heard = Heard(flags)
        assert flags.boolean(key, False, context) is False
        details = flags.boolean_details(key, False, context)
        assert (details.value, details.reason, details.error_code) == (False, "ERROR", code)
        assert [heard.next("WARNING").error] == caplog.messages
        assert words in caplog.text


def test_warnings_about_caller_input_are_capped_and_do_not_hide_others(
    scripted: Scripted, connect: Connect, caplog: pytest.LogCaptureFixture
) -> None:
    flags = connect(scripted.addr, report_use=False)
    scripted.accept().send(HEAD, snapshot(1))
    flags.wait_ready(PATIENCE)
    for n in range(1100):
        flags.boolean(f"flag-{n}", False)
        flags.track(f"event-{n}", STAFF, math.nan)
    assert len(caplog.messages) == 1000
    scripted.report_status = 403
    flags.track("purchase", STAFF)
    flags.flush(PATIENCE)
    assert "were rejected" in caplog.text


def test_warnings_repeat_after_an_hour(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    with Flags() as flags:
        heard = Heard(flags)
        flags.boolean("f", False)
        heard.next("WARNING")
        monotonic = time.monotonic
        monkeypatch.setattr("time.monotonic", lambda: monotonic() + 3601)
        flags.boolean("f", False)
        flags.boolean("f", False)
        assert len(caplog.messages) == 2
        assert heard.next("WARNING").flags == ("f",)


async def coroutine(_: object) -> None:
    """An async callback, which the client would never await."""


@pytest.mark.parametrize("listener", [coroutine, "CHANGED"])
def test_subscribe_rejects_invalid_listener(listener: Any) -> None:
    with Flags() as flags, pytest.raises(ValueError, match="^listener .*async for"):
        flags.subscribe(listener)


def test_getters_check_types() -> None:
    flags = Flags().set("yes", True).set("three", 3.0).set("half", 0.5)
    assert repr([flags.integer(key, -1) for key in ("yes", "three", "half")]) == "[-1, 3, -1]"
    assert repr([flags.number(key, -1) for key in ("yes", "three", "half")]) == "[-1, 3.0, 0.5]"


def test_object_returns_a_copy() -> None:
    flags = Flags().set("limits", {"hosts": ["a"]})
    flags.object("limits", {"hosts": [""]})["hosts"].append("b")
    assert flags.object("limits", None) == {"hosts": ["a"]}


def test_hook_failure_does_not_affect_evaluation(scripted: Scripted, connect: Connect, caplog: pytest.LogCaptureFixture) -> None:
    shown: list[Exposure] = []
    flags = connect(scripted.addr, hooks=[lambda _: 1 / 0, shown.append])
    scripted.accept().send(HEAD, snapshot(1, record("f", 1)))
    flags.wait_ready(PATIENCE)
    assert flags.integer("f", 0, STAFF) == flags.integer("f", 0) == 1
    assert [(exposure.variant, exposure.context) for exposure in shown] == [("v", STAFF), ("v", {})]
    assert len(caplog.messages) == 1


@pytest.mark.parametrize(
    ("option", "value"),
    [
        ("addr", ""),
        ("addr", None),
        ("addr", "ftp://{}"),
        ("addr", "{},flags.invalid:7700"),
        ("addr", "{}x"),
        ("addr", "http://me:secret@{}"),
        ("token", "secret\nmore"),
        ("token", b"secret"),
        ("stale_after", 1),
        ("stale_after", "15s"),
        ("when_stale", "stale"),
        ("hooks", print),
        ("hooks", [coroutine]),
        ("cache_file", True),
        ("report_use", "false"),
        ("sample_contexts", "false"),
        ("application", "a\x1b[2J"),
        ("application_version", 2),
        ("instance", "x" * 129),
        ("tls", "ca.pem"),
        ("tls", ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)),
    ],
)
def test_options_error_names_invalid_option(scripted: Scripted, option: str, value: Any) -> None:
    host = scripted.addr.removeprefix("http://")
    options: dict[str, Any] = {"addr": host, option: value.format(host) if isinstance(value, str) else value}
    with pytest.raises(ValueError, match=f"^{option} ") as error:
        Client(**options)
    assert "secret" not in str(error.value)


def test_hoisttest_values_are_client_visible() -> None:
    bootstrap = Flags().set("banner", "sale").client_flags()
    assert bootstrap is not None
    assert [(flag["key"], flag["value"]) for flag in bootstrap["flags"]] == [("banner", "sale")]


def test_hoisttest_records_exposures_and_outcomes(caplog: pytest.LogCaptureFixture) -> None:
    flags = Flags().set("f", True)
    flags.boolean("f", False)
    flags.remove("f").boolean("f", False)
    flags.track("purchase", STAFF, 20)
    flags.track("refund", STAFF, math.nan)
    assert [(exposure.value, exposure.stale) for exposure in flags.exposures] == [(True, False), (False, False)]
    assert flags.tracked == [Tracked("purchase", STAFF, 20)]
    assert "'refund' is not reported" in caplog.text
    with pytest.raises(ValueError, match="unknown field 'enable'"):
        flags.define('{"key": "f", "enable": true}')


@pytest.mark.parametrize("suffix", ["", "_details"])
@pytest.mark.parametrize(("getter", "value"), [("boolean", False), ("string", "a"), ("integer", 1), ("number", 1), ("object", {"max": 7})])
def test_getters_warn_about_a_default_of_the_wrong_type(
    scripted: Scripted, connect: Connect, caplog: pytest.LogCaptureFixture, getter: str, suffix: str, value: object
) -> None:
    flags = connect(scripted.addr)
    scripted.accept().send(HEAD, snapshot(1, record("f", value), record("g", value)))
    flags.wait_ready(PATIENCE)
    get = getattr(flags, getter + suffix)
    assert get("f", value, STAFF) is not None
    assert get("f", None, STAFF) is not None
    assert "the default for" not in caplog.text
    for _ in range(2):
        get("f", STAFF, value)  # LaunchDarkly's order
        get("g", STAFF)  # Unleash's order
    assert caplog.text.count("(key, default, context)") == 2
    assert STAFF["email"] not in caplog.text


def test_hoisttest_define_names_the_command_that_converts_flag_files() -> None:
    with pytest.raises(ValueError, match="hoist export --format sdk --from"):
        Flags().define({"key": "f", "type": "boolean", "enabled": True, "default": "off"})


def test_serialized_client_flags_cannot_end_a_script_element() -> None:
    bootstrap = Flags().set("banner", "</script><!--").client_flags()
    text = serialize_client_flags(bootstrap)
    assert "script" in text
    assert "<" not in text
    assert json.loads(text) == bootstrap
    assert serialize_client_flags(None) == "null"
