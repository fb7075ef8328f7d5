"""uWSGI, which by default forks its workers without Python's fork hooks."""

import os
import signal
import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from subprocess import Popen
from types import SimpleNamespace

import pytest
from support import PATIENCE, ROOT, Hoist, fetch, until

from hoistflags import Client

pytest.importorskip("pyuwsgi")

APPLICATION = """
import asyncio, os, threading, uwsgi
from hoistflags import Client
from hoistflags.openfeature import HoistProvider

flags = Client(os.environ["HOIST_ADDR"], token=os.environ["HOIST_TOKEN"])
events, ann = [], {{"targetingKey": "ann", "email": "ann@shop.example"}}
flags.subscribe(lambda event: events.append(event.kind))
{start}
at_fork = f"{{threading.active_count()}} thread, {{flags.boolean('new-checkout', False, ann)}}"

def app(request, start_response):
    start_response("200 OK", [])
    path = request["PATH_INFO"]
    return [str(at_fork if path == "/master" else events if path == "/events" else flags.boolean("new-checkout", True, ann)).encode()]
"""


@contextmanager
def serve(hoist: Hoist, options: str, module: str = "server") -> Iterator[str]:
    """Run the example service or a module in the home directory, and write its log to uwsgi.log."""
    environment = os.environ | {"HOIST_ADDR": hoist.addr, "HOIST_TOKEN": hoist.token, "HOIST_APPLICATION": "shop", "HOME": str(hoist.home)}
    with socket.create_server(("127.0.0.1", 0)) as listener, (hoist.home / "uwsgi.log").open("w") as log:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        command = [sys.executable, "-Bc", "import sys, pyuwsgi; pyuwsgi.run(*sys.argv[1:])", f"--http-socket=fd://{listener.fileno()}"]
        command += [f"--module={module}:app", f"--pythonpath={hoist.home}", "--enable-threads", *options.split()]
        folder = ROOT / "examples/python-service"
        uwsgi = Popen(command, cwd=folder, env=environment, pass_fds=[listener.fileno()], stderr=log, start_new_session=True)
    try:
        yield url
    finally:
        os.killpg(uwsgi.pid, signal.SIGKILL)  # without a master, no process would stop the other workers
        uwsgi.wait(PATIENCE)


def count_clients(hoist: Hoist) -> int:
    return hoist.run("clients").count("shop on")


@pytest.mark.parametrize(
    ("options", "clients"),
    [
        ("--master --processes=2", 2),
        ("--master --processes=2 --threads=2 --set=py-call-uwsgi-fork-hooks=false", 2),
        ("--processes=2", 2),
        ("--master --processes=2 --lazy-apps", 2),
        ("--master --processes=2 --py-call-uwsgi-fork-hooks", 3),
        ("--processes=1", 1),
    ],
)
def test_uwsgi_workers_serve_a_confirmed_kill(hoist: Hoist, options: str, clients: int) -> None:
    with serve(hoist, options) as url:
        until(lambda: count_clients(hoist) == clients)
        assert fetch(url) == "ann: the new checkout\n"
        hoist.run("flag kill new-checkout --wait-for clients --timeout 40s")
        assert {fetch(url) for _ in range(12)} == {"ann: the old checkout\n"}


@pytest.mark.parametrize(
    "start", ["flags.wait_ready(60)", "asyncio.run(flags.ready(60))", "flags.wait_current(60)", "HoistProvider(flags).initialize(None)"]
)
def test_uwsgi_master_loads_flags_and_forks_without_threads(hoist: Hoist, start: str) -> None:
    (hoist.home / "shop.py").write_text(APPLICATION.format(start=start))
    with serve(hoist, "--master --processes=1", "shop") as url:
        assert fetch(f"{url}/master") == "1 thread, True"
        until(lambda: "READY" in fetch(f"{url}/events"))
        hoist.run("flag kill new-checkout --wait-for clients --timeout 40s")
        assert fetch(url) == "False"
        until(lambda: "CHANGED" in fetch(f"{url}/events"))


def test_uwsgi_worker_subscribes_at_first_evaluation_if_its_hook_was_replaced(hoist: Hoist) -> None:
    (hoist.home / "shop.py").write_text(APPLICATION.format(start="flags.wait_ready(60); uwsgi.post_fork_hook = lambda: None"))
    with serve(hoist, "--master --processes=1", "shop") as url:
        assert fetch(f"{url}/events") == "[]"
        hoist.run("flag kill new-checkout")
        until(lambda: fetch(url) == "False")
        assert count_clients(hoist) == 1


def test_uwsgi_without_threads_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "uwsgi", SimpleNamespace(has_threads=0))
    with pytest.raises(RuntimeError, match="--enable-threads"):
        Client("127.0.0.1:1")
