from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from support import Connect, Hoist, Scripted

from hoistflags import Client


@pytest.fixture
def hoist(tmp_path: Path) -> Iterator[Hoist]:
    with closing(Hoist(tmp_path)) as server:
        yield server


@pytest.fixture
def scripted(monkeypatch: pytest.MonkeyPatch) -> Iterator[Scripted]:
    monkeypatch.setattr("hoistflags._lateness.FIRST_PAUSE", 0.01)
    monkeypatch.setattr("hoistflags._start.RENEW_WAIT", 0)  # this server often stays silent
    with Scripted() as server:
        yield server
        server.shutdown()


@pytest.fixture
def connect() -> Iterator[Connect]:
    """Makes clients that are closed after the test."""
    with ExitStack() as stack:
        yield lambda addr, **options: stack.enter_context(Client(addr, **options))
