"""Finds the start, the response and the end of a request in WSGI."""

import select
import socket
from collections.abc import Callable, Iterable, Iterator, Mapping
from time import monotonic
from typing import Any, TypeAlias, TypeVar

from ._middleware import CHECK_CALLER_AFTER, HTTPRequest

T = TypeVar("T")

WSGIApp: TypeAlias = Callable[[Any, Any], Iterable[bytes]]  # frameworks declare incompatible types for the arguments

_END: Any = object()
_PEER_CLOSED = getattr(select, "POLLRDHUP", 0)  # only Linux has it
_STATUSES = {str(status): status for status in range(100, 1000)}


class WSGIRequest(HTTPRequest):
    """A WSGI request. If the application's body is lazy, this object also takes its place."""

    _write: Callable[[bytes], object] | None = None  # set by start_response
    _chunks: Iterator[bytes] | None = None
    _invalid_chunk = False  # the last chunk was not bytes
    _route: object = None

    def serve(self, app: WSGIApp, environ: dict[str, Any], start_response: Callable[..., Callable[[bytes], object]]) -> Iterable[bytes]:
        """Call the application, and return the body for the server."""
        if "HTTP_SEC_WEBSOCKET_KEY" in environ:  # libraries take over the socket, and end such a request with an exception
            self.stop_clock()
            self.responded = self.errors_expected = True
        self._environ, self._start_response = environ, start_response
        body = self._call(app, environ, self._observe_start)
        if _is_complete(body, environ):
            if isinstance(body, (list, tuple, str)) and any(chunk and isinstance(chunk, str) for chunk in body):  # servers reject it
                self.fail()
            self._observe_headers()
            self.end()
            return body
        if self._write:  # not earlier, because an application may call start_response before it does the work
            self.stop_clock()
        self._body = body
        return self

    def describe(self) -> tuple[object, object]:
        """Return the method, and Flask's route or else the path."""
        path = self._route or self._environ.get("PATH_INFO", "")
        return self._environ.get("REQUEST_METHOD"), f"{self._environ.get('SCRIPT_NAME', '')}{path}"

    def __iter__(self) -> Iterator[bytes]:
        return self

    def __next__(self) -> bytes:
        chunk = self._call(self._read_chunk)
        if not self.responded and (chunk or self._write):
            self._observe_headers()
        self._invalid_chunk = chunk is not _END and not isinstance(chunk, bytes)
        if chunk is _END:
            raise StopIteration
        return chunk

    def close(self) -> None:
        """Close the body and end the request. Servers also call it if the caller has left."""
        if self._invalid_chunk:  # the server has stopped at it
            self.fail()
        if close := getattr(self._body, "close", None):
            self._call(close)
        self.end()

    def _read_chunk(self) -> bytes:
        if self._chunks is None:
            self._chunks = iter(self._body)
        return next(self._chunks, _END)

    def _call(self, function: Callable[..., T], *arguments: object) -> T:
        """Run the application's code as a part of this request."""
        current = self.counter.current
        token = current.set(self)
        try:
            return function(*arguments)
        except BaseException:
            if not self.errors_expected:
                self.fail()
            self.end()
            raise
        finally:
            current.reset(token)

    def _observe_start(self, status: str, *arguments: object, **named: object) -> Callable[[bytes], object]:
        self._write = self._start_response(status, *arguments, **named)
        self._route = getattr(self._environ.get("werkzeug.request"), "url_rule", None)  # Flask removes its request before it returns
        self.status = _STATUSES.get(status[:3], 0)
        if status[:1] == "5":
            self.fail()
        for name, value in arguments[0] if arguments and isinstance(arguments[0], list) else ():
            if name == "grpc-status":
                self.observe_grpc_status(value)
            elif isinstance(value, str) and not value.isascii() and max(value) > "\xff":  # some servers reject it only as they send it
                self.fail()
        return self._observe_write

    def _observe_headers(self) -> None:
        """Record that the server is about to send the headers."""
        if self.responded:
            return
        self.stop_clock()
        if not self._write and not self.status:  # without start_response, the server has no valid response
            self.fail()
        self.responded = monotonic() - self.started_at < CHECK_CALLER_AFTER or not _has_caller_left(self._environ)

    def _observe_write(self, data: bytes) -> object:
        responded = self.responded
        self._observe_headers()
        try:
            return self._write and self._write(data)
        except OSError:
            self.responded, self.errors_expected = responded, True
            raise


def _is_complete(body: object, environ: dict[str, Any]) -> bool:
    """Return whether a body is a list, a buffered response of Django, or a file. Servers must see these for Content-Length and sendfile."""
    return (
        hasattr(body, "__len__")
        or getattr(body, "streaming", True) is False
        or type(body) is environ.get("wsgi.file_wrapper")
        or hasattr(body, "fileno")
    )


def _has_caller_left(environ: Mapping[str, Any]) -> bool:
    """Return whether the connection is known to be closed, without blocking or consuming data. WSGI has no standard for this."""
    if is_disconnected := environ.get("waitress.client_disconnected"):
        return bool(is_disconnected())
    connection = environ.get("gunicorn.socket") or environ.get("werkzeug.socket")
    if not connection or not hasattr(select, "poll"):
        return False
    try:
        poll = select.poll()
        poll.register(connection, select.POLLIN | _PEER_CLOSED)
        return any(events & _PEER_CLOSED or not connection.recv(1, socket.MSG_PEEK) for _, events in poll.poll(0))
    except (OSError, ValueError) as error:  # a TLS socket cannot peek
        return isinstance(error, ConnectionError)
