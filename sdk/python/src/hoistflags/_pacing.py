"""Splits long work into slices, so that it does not keep the interpreter from the application."""

import time
from collections.abc import Iterable, Iterator
from typing import TypeVar

T = TypeVar("T")

_SLICE = 0.002  # seconds; without a sleep, another thread waits 5 ms for the GIL after each of its system calls
_PAUSE = 0.00005  # seconds; above 0, so that gevent also polls its sockets and timers
_CHUNK = 256 << 10  # bytes


def paced(items: Iterable[T]) -> Iterator[T]:
    """Yield the items, and let other threads and greenlets run whenever the loop has used up a time slice."""
    clock = time.monotonic
    due = clock() + _SLICE
    for item in items:
        yield item
        if clock() >= due:
            time.sleep(_PAUSE)
            due = clock() + _SLICE


def chunks(data: bytes, start: int = 0) -> Iterator[memoryview]:
    """Yield the data from an offset in short pieces, without copying it."""
    view = memoryview(data)
    return (view[at : at + _CHUNK] for at in range(start, len(data), _CHUNK))
