"""The parts of the cases that all frameworks share."""

import os
import signal
import time
from collections.abc import Iterator
from urllib.request import urlopen

from hoistflags import Client

STATUSES = {"not-found": 404, "error": 500}

flags = Client(os.environ["HOIST_ADDR"], token=os.environ["HOIST_TOKEN"])
flags.wait_ready(60)


def evaluate(name: str) -> bool:
    return flags.boolean(name, False, {"targetingKey": "ann"})


def wait_at_gate(name: str) -> None:
    urlopen(f"{os.environ['HOIST_ADDR']}/gate/{name}").close()


def work(name: str) -> None:
    """Do the work of a case that precedes its response."""
    evaluate(name)
    if name == "exception":
        raise RuntimeError("a bug")
    if name == "server-timeout":
        signal.raise_signal(signal.SIGABRT)  # the signal of gunicorn's timeout
    if name == "caller-timeout":
        wait_at_gate(name)
    if name in ("caller-timeout", "late"):
        time.sleep(1)  # the SDK checks the connection only if the response is late, and most handlers never look for a disconnect


def stream_lines(name: str) -> Iterator[str]:
    yield "first\n"
    wait_at_gate(name)
    if name == "stream-broken":
        raise RuntimeError("a bug")
    yield "last\n"
    while name == "stream-left":
        yield "more\n"
