"""Finds the start, the response and the end of a request in WSGI, in ASGI and in a job."""

from asyncio import CancelledError
from collections.abc import Awaitable, Callable, Iterable, Iterator
from typing import Any, TypeAlias, TypeVar

from ._requests import Request, RequestCounter

T = TypeVar("T")

# Frameworks declare incompatible types for the arguments.
WSGIApp: TypeAlias = Callable[[Any, Any], Iterable[bytes]]
ASGIApp: TypeAlias = Callable[[Any, Any, Any], Awaitable[None]]

_ASGI_RESPONSES = {"http.response.start", "websocket.accept", "websocket.close", "websocket.http.response.start"}


def _end_with_error(request: Request, error: BaseException) -> None:
    if not request.abandoned and not isinstance(error, (CancelledError, GeneratorExit)):
        request.fail()
    request.end()


class Job(Request):
    """A request that lasts for a with block."""

    def __enter__(self) -> None:
        self._outer = self.counter.current.get()
        self.counter.current.set(self)

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self.counter.current.set(self._outer)  # reset would raise if a framework runs the end of the block in another context
        if error is None:
            self.end()
        else:
            _end_with_error(self, error)


def is_second_pass(counter: RequestCounter) -> bool:
    """Return whether an outer middleware counts this request. One that has responded is the previous request of the connection."""
    outer = counter.current.get()
    return outer is not None and outer.duration is None and not isinstance(outer, Job)


class WSGIRequest(Request):
    """A WSGI request. If the application's body is lazy, this object also takes its place."""

    _write: Callable[[bytes], object] | None = None  # set by start_response
    _chunks: Iterator[bytes] | None = None

    def serve(self, app: WSGIApp, environ: dict[str, Any], start_response: Callable[..., Callable[[bytes], object]]) -> Iterable[bytes]:
        """Call the application, and return the body for the server."""
        if "HTTP_SEC_WEBSOCKET_KEY" in environ:  # libraries take over the socket, and end such a request with an exception
            self.stop_clock()
            self.abandoned = True
        self._start_response = start_response
        body = self._call(app, environ, self._observe_start)
        if _is_complete(body, environ):
            self.end()
            return body
        if self._write:  # not earlier, because an application may call start_response before it does the work
            self.stop_clock()
        self._body = body
        return self

    def __iter__(self) -> Iterator[bytes]:
        return self

    def __next__(self) -> bytes:
        if self._chunks is None:
            self._chunks = self._call(iter, self._body)
        chunk: bytes | None = self._call(next, self._chunks, None)
        if chunk is None:
            raise StopIteration
        self.stop_clock()
        return chunk

    def close(self) -> None:
        """Close the body and end the request. Servers also call it if the caller has left."""
        if close := getattr(self._body, "close", None):
            self._call(close)
        self.end()

    def _call(self, function: Callable[..., T], *arguments: object) -> T:
        """Run the application's code as a part of this request."""
        current = self.counter.current
        token = current.set(self)
        try:
            return function(*arguments)
        except BaseException as error:
            _end_with_error(self, error)
            raise
        finally:
            current.reset(token)

    def _observe_start(self, status: str, *arguments: object, **named: object) -> Callable[[bytes], object]:
        self._write = self._start_response(status, *arguments, **named)
        if status[:1] == "5":
            self.fail()
        return self._observe_write

    def _observe_write(self, data: bytes) -> object:
        self.stop_clock()
        try:
            return self._write and self._write(data)
        except OSError:
            self.abandoned = True
            raise


def _is_complete(body: object, environ: dict[str, Any]) -> bool:
    """Return whether a body is a list, a buffered response of Django, or a file. Servers must see these for Content-Length and sendfile."""
    return (
        hasattr(body, "__len__")
        or getattr(body, "streaming", True) is False
        or type(body) is environ.get("wsgi.file_wrapper")
        or hasattr(body, "fileno")
    )


class ASGIRequest(Request):
    """An HTTP request or a WebSocket in ASGI."""

    _complete = False  # the whole response was sent

    async def serve(self, app: ASGIApp, scope: Any, receive: Callable[[], Awaitable[Any]], send: Callable[[Any], Awaitable[None]]) -> None:
        """Call the application."""
        self._receive, self._send = receive, send
        current = self.counter.current
        outer = current.get()
        current.set(self)
        try:
            await app(scope, self._observe_receive, self._observe_send)
        except BaseException as error:
            _end_with_error(self, error)
            raise
        finally:
            if current.get() is self:  # the garbage collector closes a coroutine in another context
                current.set(outer)
        if self.duration is None and not self.abandoned:  # the server responds with status 500
            self.fail()
        self.end()

    async def _observe_receive(self) -> Any:
        message = await self._receive()
        if message["type"].endswith(".disconnect") and not self._complete:
            self.abandoned = True
        return message

    async def _observe_send(self, message: Any) -> None:
        if (kind := message["type"]) in _ASGI_RESPONSES:
            self.stop_clock()
            if 500 <= message.get("status", 0) <= 599 and not self.abandoned:
                self.fail()
        elif kind == "http.response.body":
            self._complete = not message.get("more_body")
        try:
            await self._send(message)
        except OSError:
            self.abandoned = True
            raise
