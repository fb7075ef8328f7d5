"""The parts of the cases that all frameworks share."""

import logging.config
import os
import signal
import sys
import threading
import time
from collections.abc import Iterator
from urllib.request import urlopen

from hoistflags import Client

STATUSES = {"not-found": 404, "error": 500}

flags = Client(os.environ["HOIST_ADDR"], token=os.environ["HOIST_TOKEN"], application="shop")
flags.wait_ready(60)

logging.config.dictConfig({"version": 1, "handlers": {"stderr": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["stderr"]}})
timer = threading.Timer(3600, print)
timer.daemon = True
timer.start()
if "waitress" in sys.modules:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())


class HandledError(Exception):
    """The error to which an error handler responds with the status 200."""


def evaluate(name: str) -> bool:
    return flags.boolean(name, False, {"targetingKey": "ann"})


def wait_at_gate(name: str) -> None:
    urlopen(f"{os.environ['HOIST_ADDR']}/gate/{name}").close()


def work(name: str) -> None:
    """Do the work of a case that precedes its response."""
    evaluate(name)
    if name.startswith("logged-"):
        logging.getLogger("shop").log(logging.ERROR if name == "logged-error" else logging.WARNING, "message of %s", name)
    if name == "handled-exception":
        raise HandledError
    if name in ("exception", "signalled-exception"):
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
