"""uWSGI, which by default forks its workers without Python's fork hooks."""

import os
import signal
import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from subprocess import CalledProcessError, Popen

import pytest
from support import PATIENCE, ROOT, Hoist, fetch, until

pytest.importorskip("pyuwsgi")

WARNING = "uWSGI skips Python's fork hooks"


@contextmanager
def serve(hoist: Hoist, options: str) -> Iterator[str]:
    """Run the example service, and write its log to uwsgi.log."""
    environment = os.environ | {"HOIST_ADDR": hoist.addr, "HOIST_TOKEN": hoist.token, "HOIST_APPLICATION": "shop", "HOME": str(hoist.home)}
    with socket.create_server(("127.0.0.1", 0)) as listener, (hoist.home / "uwsgi.log").open("w") as log:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        command = [sys.executable, "-Bc", "import sys, pyuwsgi; pyuwsgi.run(*sys.argv[1:])", f"--http-socket=fd://{listener.fileno()}"]
        command += ["--module=server:app", "--enable-threads", *options.split()]
        folder = ROOT / "examples/python-service"
        uwsgi = Popen(command, cwd=folder, env=environment, pass_fds=[listener.fileno()], stderr=log, start_new_session=True)
    try:
        yield url
    finally:
        os.killpg(uwsgi.pid, signal.SIGKILL)  # without a master, no process would stop the other workers
        uwsgi.wait(PATIENCE)


def count_clients(hoist: Hoist) -> int:
    return hoist.run("clients").count("shop on")


@pytest.mark.parametrize("options", ["--master", "--master --set=py-call-uwsgi-fork-hooks=false", ""])
def test_uwsgi_default_forking_confirms_no_kill(hoist: Hoist, options: str) -> None:
    with serve(hoist, f"--processes=2 {options}"):
        until(lambda: count_clients(hoist) == 1)
        with pytest.raises(CalledProcessError, match="exit status 7"):
            hoist.run("flag kill new-checkout --wait-for clients --timeout 3s")
    assert WARNING in (hoist.home / "uwsgi.log").read_text()


@pytest.mark.parametrize(
    ("options", "clients"),
    [("--master --processes=2 --lazy-apps", 2), ("--master --processes=2 --py-call-uwsgi-fork-hooks", 3), ("--processes=1", 1)],
)
def test_uwsgi_workers_serve_a_confirmed_kill(hoist: Hoist, options: str, clients: int) -> None:
    with serve(hoist, options) as url:
        until(lambda: count_clients(hoist) == clients)
        assert fetch(url) == "ann: the new checkout\n"
        hoist.run("flag kill new-checkout --wait-for clients --timeout 40s")
        assert {fetch(url) for _ in range(12)} == {"ann: the old checkout\n"}
    assert WARNING not in (hoist.home / "uwsgi.log").read_text()
