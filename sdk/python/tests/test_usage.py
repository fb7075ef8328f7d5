"""Usage and status reports."""

import base64
import json
import os
import subprocess
import sys
import threading
from collections import Counter as Totals
from datetime import date
from pathlib import Path
from types import MappingProxyType
from typing import Any

import pytest
from support import HEAD, PATIENCE, Call, Connect, Scripted, difference, envelope, record, until

from hoistflags import Client
from hoistflags._counter import Counter
from hoistflags._identity import identify
from hoistflags._version import VERSION


def accepting(revision: int, contexts: bool = False) -> bytes:
    return envelope({"progress": {"epoch": "e", "revision": str(revision), "acceptsContexts": contexts}})


def confirm(revision: int) -> bytes:
    return envelope({"confirm": {"revision": str(revision)}})


FIRST = envelope({"snapshot": {"epoch": "e", "revision": "1", "last": True, "records": [record("f", True)]}})


def following(scripted: Scripted, connect: Connect, contexts: bool = False, **options: object) -> tuple[Client, Call]:
    flags = connect(scripted.addr, **options)
    stream = scripted.accept().send(HEAD, FIRST, accepting(1, contexts))
    flags.wait_ready(PATIENCE)
    return flags, stream


def totals(parts: list[Any]) -> Totals[str]:
    found: Totals[str] = Totals()
    for part in parts:
        found.update({f"{count['flag']}/{count['variant']}": count["count"] for count in part["counts"]})
        found.update({f"?{count['key']}": count["count"] for count in part.get("unknownKeys", [])})
    return found


def batches(reports: list[dict[str, Any]]) -> list[tuple[int, bool, Totals[str]]]:
    return [(usage["id"]["sequence"], usage["retry"], totals(usage["applications"])) for r in reports if (usage := r.get("usage"))]


def test_usage_survives_an_edit_and_has_no_values(scripted: Scripted, connect: Connect) -> None:
    flags, stream = following(scripted, connect, contexts=True, application="shop")
    flags.boolean("f", False, {"targetingKey": "secret", "age": 3, "tags": {"secret"}, "teams": {"secret": 1}, "none": None})
    stream.send(difference(1, 2, record("f", False)))
    until(lambda: flags.status.revision == 2)
    flags.boolean_details("f", False, {"age": date.today()})
    flags.string("f", "a type mismatch")
    flags.boolean("typo", False)
    flags.close()
    assert batches(scripted.reports) == [(1, False, {"f/v": 2, "f/": 1, "?typo": 1})]
    [last] = [report for report in scripted.reports if "usage" in report]
    assert (last["flags"], last["status"]["closing"], last["status"]["revision"]) == (["f"], True, "2")
    assert last["status"]["client"] == stream.request["client"]
    [usage] = last["usage"]["applications"]
    types = {attribute["name"]: attribute["types"] for attribute in usage["attributes"]}
    assert types == {"targetingKey": ["string"], "age": ["number", "string"], "tags": ["list"], "teams": ["object"]}
    assert (usage["application"], usage["sampledContexts"]) == ("shop", [])
    assert "secret" not in json.dumps(scripted.reports)


def test_status_names_only_a_served_revision(scripted: Scripted, connect: Connect) -> None:
    _, stream = following(scripted, connect)
    until(lambda: len(scripted.reports) >= 1)
    stream.send(difference(1, 3, record("g", True), more=True), confirm(3))
    until(lambda: len(scripted.reports) >= 2)
    scripted.next_report_statuses.append(503)
    stream.send(difference(1, 3, {**record("new", True), "form": 99}))
    until(lambda: len(scripted.reports) >= 3)
    assert [report["status"]["revision"] for report in scripted.failed_reports] == ["3"]
    assert [(r["status"]["revision"], r["status"]["unreadable"]) for r in scripted.reports] == [("1", []), ("1", []), ("3", ["new"])]


def test_nothing_is_sent_without_report_use(scripted: Scripted, connect: Connect) -> None:
    flags = connect(scripted.addr, report_use=False, sample_contexts=True)
    stream = scripted.accept().send(HEAD, FIRST, accepting(1, contexts=True), confirm(2), difference(1, 2))
    until(lambda: flags.status.revision == 2)
    flags.boolean("f", False, {"targetingKey": "ann"})
    flags.close()
    assert "client" not in stream.request
    assert scripted.reports == []


@pytest.mark.parametrize("accepted", [True, False])
def test_contexts_are_sent_only_to_a_server_that_keeps_them(scripted: Scripted, connect: Connect, accepted: bool) -> None:
    flags, _ = following(scripted, connect, contexts=accepted, sample_contexts=True)
    ann = MappingProxyType({"targetingKey": "ann", "day": date(2026, 1, 2)})
    contexts: list[Any] = [{"large": "x" * 3000}, {"nan": float("nan")}, ann, {"targetingKey": "ann"}, {}]
    assert all(flags.boolean("f", False, context) for context in contexts)
    flags.close()
    [usage] = [report["usage"]["applications"][0] for report in scripted.reports if "usage" in report]
    want = [b'{"targetingKey":"ann","day":"2026-01-02T00:00:00Z"}'] if accepted else []
    assert [base64.b64decode(text) for text in usage.get("sampledContexts", [])] == want


FORKING = """
import multiprocessing, os, sys
from hoistflags import Client

def evaluate(times):
    for _ in range(times):
        flags.boolean("f", False)

flags = Client(sys.argv[1])
flags.wait_ready(60)
evaluate(1)
if os.fork() == 0:
    sys.exit(evaluate(10))
os.wait()
worker = multiprocessing.get_context("fork").Process(target=evaluate, args=(100,))
worker.start()
worker.join()
"""


def test_fork_children_report_their_own_counts_and_exit(scripted: Scripted) -> None:
    with subprocess.Popen([sys.executable, "-Wignore", "-c", FORKING, scripted.addr]) as parent:
        scripted.accept().send(HEAD, FIRST, accepting(1))  # the children exit before their own streams deliver anything
        parent.wait(PATIENCE)
    assert parent.returncode == 0
    assert [counts["f/v"] for _, _, counts in batches(scripted.reports)] == [10, 100, 1]
    assert len({report["status"]["client"]["session"] for report in scripted.reports if report["status"]["closing"]}) == 3


def test_counter_is_exact_while_taking() -> None:
    counter, parts = Counter(False), []

    def count() -> None:
        for _ in range(20_000):
            counter.count("f", "v", None)

    threads = [threading.Thread(target=count) for _ in range(4)]
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    try:
        for thread in threads:
            thread.start()
        while any(thread.is_alive() for thread in threads):
            parts.extend(counter.take())
    finally:
        sys.setswitchinterval(interval)
    assert totals(parts + counter.take()) == {"f/v": 80_000}


def test_counter_is_bounded() -> None:
    counter = Counter(True)
    counter.count([], None, None)
    counter.count("x" + "é" * 5000, None, {"\ud800": 1})
    for i in range(1500):
        name = f"{i:0128}"
        counter.count(name + name, None, None)
        counter.count(name, name, {"targetingKey": name, name: "x" * 1700})
    parts: list[Any] = counter.take()
    first, second = parts
    sizes = [len(first[field]) for field in ("counts", "unknownKeys", "attributes", "sampledContexts")]
    assert (sizes, len(second["counts"])) == ([1000, 100, 200, 100], 500)
    assert (first["droppedEvaluations"], first["attributesTruncated"]) == (1402, True)
    assert [unknown["key"] for unknown in first["unknownKeys"][:2]] == ["(not a string)", "x" + "é" * 127]
    assert len(json.dumps(first, ensure_ascii=False).encode()) < 850 << 10


def test_identity_defaults(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "environ", {"HOIST_APPLICATION_VERSION": "1", "HOIST_INSTANCE": "pod\n"})
    monkeypatch.setattr(sys, "argv", [str(Path("shop/__main__.py"))])
    assert list(identify(None, "2", None).values())[:3] == ["shop", "2", "pod"]
    monkeypatch.setenv("OTEL_SERVICE_NAME", "otel")
    assert identify(None, None, None)["application"] == "otel"
    monkeypatch.setenv("HOIST_APPLICATION", "web")
    assert identify(None, None, None)["application"] == "web"
    assert identify(None, None, None)["sdkVersion"] == VERSION  # check.sh compares it with the wheel's
