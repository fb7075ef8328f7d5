"""The two kinds of requests: HTTP requests, which _wsgi.py and _asgi.py observe, and jobs."""

import sys
from asyncio import CancelledError
from collections.abc import Callable, Mapping
from contextlib import suppress
from types import MappingProxyType
from typing import Any

from ._requests import Request

CHECK_CALLER_AFTER = 0.05  # seconds; faster requests do not pay for finding out whether their caller has left

# The HTTP equivalents of the gRPC status codes.
_GRPC_STATUSES = dict(enumerate((200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401)))


def connect_exception_signals(receiver: Callable[..., None]) -> None:
    """Subscribe to the unhandled exceptions of Django and Flask, which reach no middleware. Both keep one weak reference per receiver."""
    for name in ("django.core.signals", "flask.signals"):
        if signals := sys.modules.get(name):
            with suppress(RuntimeError):  # Flask before 2.3 has no signals unless blinker is installed
                signals.got_request_exception.connect(receiver)


class HTTPRequest(Request):
    """A request that passes a middleware."""

    is_http = True
    errors_expected = False  # the application has learned that the caller has left, so an exception is no failure
    exception_signalled = False
    _environ: Mapping[str, Any] = MappingProxyType({})  # in ASGI, the scope

    def end(self) -> None:
        """Count the request. Flask-RESTful and Flask-RESTX also signal the exceptions to which they respond with 4xx."""
        if self.exception_signalled and not 400 <= self.status <= 499:
            self.fail()
        super().end()

    def observe_grpc_status(self, value: object) -> None:
        """Record the value of the header or trailer grpc-status."""
        text = value.decode("latin-1") if isinstance(value, bytes) else str(value)
        if text != "0":
            self.status = _GRPC_STATUSES.get(int(text), 500) if text.isdecimal() else 500
            if self.status >= 500:
                self.fail()


class Job(Request):
    """A request that lasts for a with block."""

    def __enter__(self) -> None:
        self._previous = previous = self.counter.current.get()
        if previous:
            self.outer = previous if previous.is_http else previous.outer
        self.counter.current.set(self)

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self.counter.current.set(self._previous)  # reset would raise if a framework runs the end of the block in another context
        self.responded = not isinstance(error, (CancelledError, GeneratorExit))
        if error is not None and self.responded:
            self.fail()
        self.end()
