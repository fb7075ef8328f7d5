"""Two streams together with threads, forks and large changes. The contract tests cover the protocol."""

import subprocess
import sys
import threading
from dataclasses import replace

import pytest
from support import HEAD, PATIENCE, Call, Connect, Scripted, difference, envelope, record, until

from hoistflags._assembly import Assembly
from hoistflags._evaluator import Draft
from hoistflags._json import Fields
from hoistflags._live import Live


def mark(upstream: int, revision: int = 1) -> bytes:
    return envelope({"progress": {"epoch": "e", "revision": str(revision), "lateAfterMs": "86400000", "upstream": upstream}})


def serve_two_streams(scripted: Scripted) -> tuple[Call, Call]:
    """Serve f = 1 on the first stream, and f = 2 only on the second."""
    part = envelope({"snapshot": {"epoch": "e", "revision": "1", "last": True, "records": [record("f", 1)]}})
    first = scripted.accept().send(HEAD, part, mark(1))
    while not (second := scripted.accept()).request.get("second"):  # a hedged attempt
        second.end()
    return first, second.send(HEAD, mark(2), difference(1, 2, record("f", 2)))


def test_two_streams_close_ends_all_threads(scripted: Scripted, connect: Connect) -> None:
    before = set(threading.enumerate())
    flags = connect(scripted.addr)
    serve_two_streams(scripted)
    until(lambda: flags.integer("f", 0) == 2)
    flags.close()
    until(lambda: not [thread for thread in set(threading.enumerate()) - before if thread.name.startswith("hoist")])


def test_two_streams_incomplete_change_does_not_block_the_other(scripted: Scripted, connect: Connect) -> None:
    flags = connect(scripted.addr)
    first, second = serve_two_streams(scripted)
    first.send(difference(1, 3, record("f", 3), more=True))
    second.send(difference(2, 4, record("f", 4)))
    until(lambda: flags.integer("f", 0) == 4)
    first.send(difference(1, 3), difference(3, 5, record("g", 5)))
    until(lambda: flags.status.revision == 5)
    assert (flags.integer("f", 0), flags.integer("g", 0)) == (4, 5)


def test_two_streams_second_confirms_requested_revision(scripted: Scripted, connect: Connect) -> None:
    flags = connect(scripted.addr)
    first, second = serve_two_streams(scripted)
    first.send(envelope({"confirm": {"revision": "4"}}), difference(1, 3))
    until(lambda: flags.status.revision == 3)
    second.send(difference(2, 4))
    until(lambda: any(report["status"]["revision"] == "4" for report in scripted.reports.copy()))


def test_assembly_does_not_decode_change_of_other_stream(monkeypatch: pytest.MonkeyPatch) -> None:
    live = Live(15)
    live.received = replace(live.received, snapshot=Draft(live.received.snapshot).finish("e", 1), revision=1)
    behind = Assembly(live, resumes=True)
    monkeypatch.delattr(Draft, "put")
    part: Fields = {"epoch": "e", "from": "1", "to": "2", "upserts": [record("f", 2)]}
    behind.difference(part | {"more": True})
    live.received = replace(live.received, revision=2)
    behind.catch_up()
    behind.difference(part)
    assert (behind.complete, behind.revision, behind.snapshot) == (True, 2, live.received.snapshot)


FORK = """
import os, sys, time
from hoistflags import Client

def wait_for(value):
    while flags.integer("f", 0) != value:
        time.sleep(0.01)

flags = Client(sys.argv[1], report_use=False)
wait_for(2)
if os.fork() == 0:
    wait_for(3)
    sys.exit()
assert os.wait()[1] == 0
assert flags.integer("f", 0) == 2
print("child ended", flush=True)
wait_for(4)
assert flags.integer("g", 0) == 4
"""


@pytest.mark.parametrize("prelude", ["", "import gevent.monkey; gevent.monkey.patch_all()"], ids=["threads", "gevent"])
def test_two_streams_stay_with_parent_after_fork(scripted: Scripted, prelude: str) -> None:
    with subprocess.Popen([sys.executable, "-Wignore", "-c", prelude + FORK, scripted.addr], stdout=subprocess.PIPE, text=True) as parent:
        try:
            first, second = serve_two_streams(scripted)
            scripted.accept().send(HEAD, difference(2, 3, record("f", 3)), mark(0, 3))
            assert parent.stdout
            assert parent.stdout.readline() == "child ended\n"
            first.send(difference(1, 4, record("f", 2), record("g", 4)))
            second.send(difference(2, 5, record("f", 4), record("g", 4)))
            assert parent.wait(PATIENCE) == 0
        finally:
            parent.kill()
