"""Processes that fork after the client was created."""

import os
import socket
import sys
from pathlib import Path
from subprocess import PIPE, CalledProcessError, Popen

import pytest
from support import PATIENCE, ROOT, Hoist, fetch, until


@pytest.mark.parametrize("runner", [[], ["-m", "gevent.monkey"]], ids=["threads", "gevent"])
def test_fork_children_resubscribe_and_repeat_no_event(hoist: Hoist, runner: list[str]) -> None:
    hoist.start_experiment()
    command = [sys.executable, "-Wignore:This process", *runner, "forking.py", hoist.addr, hoist.token, str(hoist.home / "flags")]
    with Popen(command, cwd=Path(__file__).parent, stdout=PIPE, stderr=PIPE, text=True) as parent:
        assert parent.stdout
        parent.stdout.readline()
        hoist.run("flag kill new-checkout")
        assert parent.communicate(timeout=2 * PATIENCE) == ("", "")
    assert parent.returncode == 0
    assert hoist.metric("hoist_events_total") == 2 + 4
    assert "forking on" not in hoist.run("clients")  # every process reported its exit
    assert "new-checkout: 3 evaluations" in hoist.run("flag usage new-checkout")
    assert "button: 1 evaluation" in hoist.run("flag usage button")


@pytest.mark.parametrize("options", ["--preload", "--preload --threads=2 --max-requests=5"])
def test_fork_example_runs_under_gunicorn(hoist: Hoist, options: str) -> None:
    environment = os.environ | {"HOIST_ADDR": hoist.addr, "HOIST_TOKEN": hoist.token, "HOME": str(hoist.home)}
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        command = [sys.executable, "-Bm", "gunicorn", "--workers=2", f"--bind=fd://{listener.fileno()}", *options.split(), "server:app"]
        gunicorn = Popen(command, cwd=ROOT / "examples/python-service", env=environment, pass_fds=[listener.fileno()])
    try:
        until(lambda: hoist.metric("hoist_streams") == 3)  # the master and both workers, before any request
        assert fetch(url) == "ann: the new checkout\n"
        hoist.run("flag kill new-checkout")
        until(lambda: {fetch(url) for _ in range(12)} == {"ann: the old checkout\n"})
        fetch(f"{url}/buy", data=b"")
    finally:
        gunicorn.terminate()
        gunicorn.wait(PATIENCE)
    assert hoist.metric("hoist_events_total") == 1


def start_children(hoist: Hoist, ending: str) -> Popen[str]:
    command = [sys.executable, "-Wignore", "children.py", hoist.addr, hoist.token, ending]
    parent = Popen(command, cwd=Path(__file__).parent, stdin=PIPE, stdout=PIPE, stderr=PIPE, text=True)
    assert parent.stdout
    assert parent.stdout.readline() == "done\n"
    return parent


def test_fork_ended_children_block_no_wait(hoist: Hoist) -> None:
    counted = 0
    workers = {"pool-join": 6, "pool-spawn-join": 6, "thread": 1, "thread-spawn": 1}
    for ending, count in {**workers, "close": 1, "flush": 1, "subprocess": 0, "exit": 0, "pool": None}.items():
        with start_children(hoist, ending) as parent:
            hoist.run(f"flag create after-{ending} --wait-for clients --timeout 40s")
            log = parent.communicate(timeout=PATIENCE)[1]
        assert "job on" not in hoist.run("clients"), ending
        if count is not None:  # a terminated worker may or may not have sent its report
            counted += count
            assert f"payments-v2: {counted} evaluations" in hoist.run("flag usage payments-v2"), ending
            assert ("its last counts are lost" in log) == (ending == "exit"), log


def test_fork_suspended_child_blocks_a_wait_until_it_ends(hoist: Hoist) -> None:
    with start_children(hoist, "suspend") as parent:
        with pytest.raises(CalledProcessError, match="exit status 7"):
            hoist.run("flag kill payments-v2 --wait-for clients --timeout 4s")
        parent.communicate(timeout=PATIENCE)
    assert "job on" not in hoist.run("clients")
