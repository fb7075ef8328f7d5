"""Finds the start, the response and the end of a request in ASGI."""

import asyncio
import sys
from collections.abc import Awaitable, Callable
from contextvars import Context, copy_context
from time import monotonic
from typing import Any, ClassVar, TypeAlias

from ._middleware import CHECK_CALLER_AFTER, HTTPRequest

ASGIApp: TypeAlias = Callable[[Any, Any, Any], Awaitable[None]]  # frameworks declare incompatible types for the arguments

# The messages that can start a response, with the status that they imply.
_RESPONSES = {"http.response.start": 200, "websocket.accept": 101, "websocket.close": 403, "websocket.http.response.start": 200}
_BODIES = {"http.response.body", "http.response.pathsend", "http.response.zerocopysend"}


class _CheckTimer:
    """Checks the callers of one event loop's recent requests. They share a timer, because most end before it fires."""

    pending: ClassVar["_CheckTimer | None"] = None

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.requests: dict[ASGIRequest, Context] = {}
        loop.call_later(CHECK_CALLER_AFTER, self._fire)

    def _fire(self) -> None:
        _CheckTimer.pending = None
        while self.requests:
            request, context = self.requests.popitem()
            context.run(request.check_caller)


class ASGIRequest(HTTPRequest):
    """An HTTP request or a WebSocket in ASGI.

    Servers report that the caller has left only through receive, which most handlers never call. While a response is late, this class
    therefore reads ahead by at most two messages, and keeps them for the application.
    """

    _complete = False  # the whole response was sent
    _caller_left = False
    _more_body: bool | None = None  # None before the first message
    _receivers = 0  # the application's running calls of receive
    _timer: _CheckTimer | None = None
    _reads: tuple["asyncio.Task[Any]", ...] = ()  # the messages that are read ahead, in order

    async def serve(self, app: ASGIApp, scope: Any, receive: Callable[[], Awaitable[Any]], send: Callable[[Any], Awaitable[None]]) -> None:
        """Call the application."""
        self._environ, self._receive, self._send = scope, receive, send
        if is_http := scope["type"] == "http":
            self._schedule_check()
        current = self.counter.current
        outer = current.get()
        current.set(self)
        try:
            await app(scope, self._observe_receive, self._observe_send)
            if not (self.errors_expected or (self._complete if is_http else self.responded)):
                self.fail()  # the server responds with status 500, or breaks the connection
        except BaseException as error:
            if not self.errors_expected and not _is_cancellation(error):
                self.fail()
            raise
        finally:
            if current.get() is self:  # the garbage collector closes a coroutine in another context
                current.set(outer)
            self.end()
            if self._timer:
                self._timer.requests.pop(self, None)
            for read in self._reads:
                read.cancel()

    def describe(self) -> tuple[object, object]:
        """Return the method, and the framework's route or else the path."""
        scope = self._environ
        route = scope.get("route")
        pattern = None if hasattr(route, "routes") else getattr(route, "path", None)  # a mount has only a prefix
        return scope.get("method"), f"{scope.get('root_path', '')}{pattern}" if pattern else scope.get("path")

    def _schedule_check(self) -> None:
        try:
            loop = asyncio.get_running_loop()
        except RuntimeError:  # the server does not use asyncio
            return
        if not (timer := _CheckTimer.pending) or timer.loop is not loop:
            timer = _CheckTimer.pending = _CheckTimer(loop)
        self._timer, timer.requests[self] = timer, copy_context()

    def check_caller(self) -> None:
        """Start to read ahead if the response is late, or try again later."""
        if self.duration is not None or self._caller_left:
            return
        # The first read would make the server send 100 Continue, which is the application's decision.
        awaits_continue = self._more_body is None and any(name == b"expect" for name, _ in self._environ.get("headers", ()))
        if self._receivers or self._reads or awaits_continue or monotonic() - self.started_at < CHECK_CALLER_AFTER:
            self._schedule_check()
        else:
            self._reads = (asyncio.create_task(self._read_ahead()),)

    async def _read_ahead(self) -> Any:
        had_body = self._more_body is False
        message = await self._read()
        if self._more_body:  # an upload is never buffered, so the application must take this message first
            self._schedule_check()
        elif not had_body and not self._caller_left:
            self._reads += (asyncio.create_task(self._read()),)
        return message

    async def _read(self) -> Any:
        message = await self._receive()
        if message["type"].endswith(".disconnect"):
            self._caller_left |= not self._complete
        else:
            self._more_body = bool(message.get("more_body"))
        return message

    async def _observe_receive(self) -> Any:
        self._receivers += 1
        try:
            while self._reads and not self._reads[0].done():
                await asyncio.wait(self._reads[:1])  # unlike a plain await, it loses no message if the application is cancelled
            if self._caller_left and len(self._reads) > 1 and not self._reads[0].result().get("body"):
                self._reads = self._reads[1:]  # a handler that checks only once must get the disconnect
            reads, self._reads = self._reads, self._reads[1:]
            message = reads[0].result() if reads and not reads[0].cancelled() else await self._read()
        finally:
            self._receivers -= 1
        if self._caller_left and message["type"].endswith(".disconnect"):
            self.errors_expected = True
        return message

    async def _observe_send(self, message: Any) -> None:
        responded = self.responded
        if (kind := message["type"]) in _BODIES:
            self._complete = not message.get("more_body")
        else:
            self._observe_headers(kind, message)
        try:
            await self._send(message)
        except OSError:
            self.responded, self.errors_expected = responded, True
            raise

    def _observe_headers(self, kind: str, message: Any) -> None:
        if self.errors_expected:
            return
        if kind in _RESPONSES and not self.status:
            self.stop_clock()
            self.responded, self.status = not self._caller_left, message.get("status", _RESPONSES[kind])
            if 500 <= self.status <= 599:
                self.fail()
        if isinstance(headers := message.get("headers"), (list, tuple)):  # an iterator must be left to the server
            for name, value in headers:
                if name == b"grpc-status":
                    self.observe_grpc_status(value)


def _is_cancellation(error: BaseException) -> bool:
    """Return whether the request itself was cancelled. Awaiting another task that was cancelled raises the same error, but is a failure."""
    if sys.version_info >= (3, 11) and isinstance(error, asyncio.CancelledError) and (task := asyncio.current_task()):
        return task.cancelling() > 0
    return isinstance(error, (asyncio.CancelledError, GeneratorExit))
