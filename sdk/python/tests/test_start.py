"""The cache file as a fallback, and waiting until current."""

import asyncio
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support import HEAD, PATIENCE, Connect, Scripted, difference, progress, record, snapshot, until

from hoistflags import Client, NotReadyError

FALLBACK = "from the cache file"


@pytest.fixture
def file(scripted: Scripted, tmp_path: Path) -> Path:
    """A cache file in which f is 5, at revision 5."""
    with Client(scripted.addr, cache_file=tmp_path / "flags") as flags:
        scripted.accept().send(HEAD, snapshot(5, record("f", 5), age=100))
        flags.wait_ready(PATIENCE)
    return tmp_path / "flags"


@pytest.fixture
def refusing() -> Iterator[str]:
    """An address that refuses connections."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{bound.getsockname()[1]}"


@pytest.mark.parametrize("case", ["refused", "cache wait", "deadline", "async deadline"])
def test_start_falls_back_and_logs_it(
    scripted: Scripted, connect: Connect, file: Path, refusing: str, caplog: pytest.LogCaptureFixture, case: str
) -> None:
    wait = 0.01 if case == "cache wait" else 10 * PATIENCE
    flags = connect(refusing if case == "refused" else scripted.addr, cache_file=file, cache_wait=wait)
    if case == "async deadline":
        asyncio.run(flags.ready(0.01))
    elif case == "deadline":
        flags.wait_ready(0.01)
    until(lambda: flags.status.ready)
    assert flags.integer("f", 0) == 5
    assert caplog.text.count(FALLBACK) == 1


def test_close_renews_the_file_after_a_start_without_wait(
    scripted: Scripted, connect: Connect, file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    flags = connect(scripted.addr, cache_file=file, cache_wait=0)
    assert flags.status.ready
    with monkeypatch.context() as patch, ThreadPoolExecutor() as pool:
        patch.setattr("hoistflags._start.RENEW_WAIT", PATIENCE)
        stream = scripted.accept()
        pool.submit(flags.close)
        until(lambda: flags._live.watchers)
        stream.send(HEAD, difference(5, 6, record("f", 6)), progress(6))
    assert connect(scripted.addr, cache_file=file).integer("f", 0) == 6


@pytest.mark.parametrize("wait", [-1, "1", True, float("nan")])
def test_cache_wait_is_validated(connect: Connect, refusing: str, wait: object) -> None:
    with pytest.raises(ValueError, match="invalid cache_wait"):
        connect(refusing, cache_wait=wait)


def test_wait_current_needs_a_new_stream(scripted: Scripted, connect: Connect, caplog: pytest.LogCaptureFixture) -> None:
    flags = connect(scripted.addr)
    scripted.accept().send(HEAD, snapshot(5, record("f", 5)))
    flags.wait_ready(PATIENCE)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(flags.wait_current, PATIENCE)
        second = scripted.accept()
        assert not waiting.done()
        second.send(HEAD, difference(5, 6, record("f", 6)), progress(6))
        waiting.result()
    assert (flags.integer("f", 0), caplog.messages) == (6, [])
    with pytest.raises(NotReadyError, match="not current"):
        asyncio.run(flags.current(0.01))
