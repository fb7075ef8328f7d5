"""Makes a host name with several addresses behave like a round-robin load balancer.

socket.create_connection would always return to the first address, and a server that is frozen or cut off from its peers still accepts
connections.
"""

import itertools
import os
import selectors
import socket
import time
from contextlib import ExitStack, suppress
from typing import Any

from ._background import chance

_FALLBACK = 0.2  # seconds for which an address that does not respond delays the next one

_Address = tuple[socket.AddressFamily, tuple[Any, ...]]


class Dialer:
    """Begins each connection at the next address of a name. Any thread may use it."""

    def __init__(self) -> None:
        self._turns = itertools.count(chance.getrandbits(32))

    def connect(self, target: tuple[str, int], timeout: float, _source: object = None) -> socket.socket:
        """Return a connected socket, like socket.create_connection."""
        process = os.getpid()
        records = socket.getaddrinfo(*target, type=socket.SOCK_STREAM)
        found: list[_Address] = [(family, address) for family, _, _, _, address in records]
        # The process ID spreads forked workers, which inherit the turn, over the servers.
        connection = _race(_rotate(found, next(self._turns) + process), time.monotonic() + timeout)
        if os.getpid() != process:  # with gevent, the child of a fork continues here, and would repeat the parent's request
            connection.close()
            raise ConnectionError("the connection belongs to the parent process")
        connection.settimeout(timeout)
        return connection


def _rotate(found: list[_Address], turn: int) -> list[_Address]:
    """Rotate IPv4 and IPv6 separately, because often only one of them works. The family that the resolver prefers stays first."""
    ordered = []
    for family in dict.fromkeys(family for family, _ in found):
        same = sorted({address for address in found if address[0] == family})  # a resolver that rotates them could cancel out the turn
        first = turn % len(same)
        ordered += same[first:] + same[:first]
    return ordered


def _race(addresses: list[_Address], deadline: float) -> socket.socket:
    """Return the first connection that succeeds, or else raise the first error."""
    errors: list[OSError] = []
    with selectors.DefaultSelector() as pending, ExitStack() as attempts:
        while addresses or pending.get_map():
            if addresses:
                family, address = addresses.pop(0)
                try:
                    attempt = attempts.enter_context(socket.socket(family, socket.SOCK_STREAM))
                    attempt.settimeout(0)
                    with suppress(BlockingIOError):  # it is in progress
                        attempt.connect(address)
                except OSError as error:
                    errors.append(error)
                    continue
                pending.register(attempt, selectors.EVENT_WRITE, attempt)
            if (remaining := deadline - time.monotonic()) <= 0:
                raise TimeoutError("timed out")
            for ready, _ in pending.select(min(remaining, _FALLBACK) if addresses else remaining):
                pending.unregister(attempt := ready.data)
                if not (code := attempt.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)):
                    return socket.socket(fileno=attempt.detach())  # the other attempts are closed
                errors.append(OSError(code, os.strerror(code)))
    raise errors[0]
