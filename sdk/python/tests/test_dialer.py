"""Connections to a name with several addresses."""

import socket
from collections.abc import Iterator
from contextlib import ExitStack

import pytest
from support import PATIENCE

from hoistflags._dialer import Dialer

Address = tuple[str, int]


@pytest.fixture
def sockets() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


def listen(sockets: ExitStack, backlog: int = 16) -> Address:
    return "127.0.0.1", sockets.enter_context(socket.create_server(("127.0.0.1", 0), backlog=backlog)).getsockname()[1]


def refuse(sockets: ExitStack) -> Address:
    bound = sockets.enter_context(socket.socket())
    bound.bind(("127.0.0.1", 0))
    return "127.0.0.1", bound.getsockname()[1]


def drop_packets(sockets: ExitStack) -> Address:
    """Linux ignores further connections once the backlog is full."""
    address = listen(sockets, backlog=0)
    sockets.enter_context(socket.create_connection(address))
    return address


def resolve_to(monkeypatch: pytest.MonkeyPatch, addresses: list[Address]) -> None:
    def rotate(*_: object, **__: object) -> list[tuple[object, ...]]:
        addresses.insert(0, addresses.pop())
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", address) for address in addresses]

    monkeypatch.setattr(socket, "getaddrinfo", rotate)


def dial(times: int) -> list[Address]:
    dialer = Dialer()
    with ExitStack() as stack:
        return [stack.enter_context(dialer.connect(("flags.test", 7700), PATIENCE)).getpeername() for _ in range(times)]


def test_dialer_takes_turns_even_if_the_resolver_rotates(sockets: ExitStack, monkeypatch: pytest.MonkeyPatch) -> None:
    addresses = [listen(sockets) for _ in range(3)]
    resolve_to(monkeypatch, addresses)
    assert sorted(dial(3)) == sorted(addresses)


def test_dialer_passes_addresses_that_refuse_or_drop_packets(sockets: ExitStack, monkeypatch: pytest.MonkeyPatch) -> None:
    healthy = listen(sockets)
    resolve_to(monkeypatch, [drop_packets(sockets), refuse(sockets), healthy])
    assert dial(3) == [healthy] * 3


def test_dialer_reports_refusal_and_timeout(sockets: ExitStack, monkeypatch: pytest.MonkeyPatch) -> None:
    silent = drop_packets(sockets)
    resolve_to(monkeypatch, [refuse(sockets), refuse(sockets)])
    with pytest.raises(ConnectionRefusedError):
        dial(1)
    resolve_to(monkeypatch, [silent])
    with pytest.raises(TimeoutError):
        Dialer().connect(("flags.test", 7700), 0.05)
