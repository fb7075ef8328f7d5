"""Calls to one server or edge: the Connect protocol, with JSON over HTTP/1.1."""

import base64
import json
import os
import socket
import ssl
import struct
import threading
import urllib.request
from collections.abc import Callable, Generator
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from ipaddress import ip_address
from urllib.parse import SplitResult, unquote, urlsplit

from ._dialer import Dialer
from ._json import Fields, get, parse

_ENVELOPE = struct.Struct(">BI")  # flags, length
_END_OF_STREAM = 2
_MAX_MESSAGE = 64 << 20  # servers keep frames below about 1 MiB
_REJECTIONS = {"unimplemented", "internal", "permission_denied", "invalid_argument", "unauthenticated", "not_found"}
_UNKNOWN_AUTHORITY = range(18, 22)  # OpenSSL verification codes for a self-signed certificate or an unknown issuer


class ServerError(Exception):
    """An error response from the server or from a proxy in front of it."""

    def __init__(self, error: Fields) -> None:
        self.code = get(error, "code", str)  # the Connect error code, such as unauthenticated
        super().__init__(f"{self.code}: {get(error, 'message', str)}")


FAILURES = (OSError, HTTPException, ServerError, ValueError)
"""The exceptions that a call can raise."""


def rejection_of(error: Exception) -> str:
    """Return the code of an error that a retry will not cure, and the empty string for an outage."""
    return error.code if isinstance(error, ServerError) and error.code in _REJECTIONS else ""


def describe(error: object) -> str:
    """Return an error as one short line with control characters escaped, because it may contain text from a server."""
    return "".join(c if c.isprintable() else repr(c)[1:-1] for c in str(error)[:400]) or type(error).__name__


class Server:
    """The HTTP client for one server or edge address."""

    def __init__(self, address: str, headers: dict[str, str], tls: ssl.SSLContext | None) -> None:
        self._url = _parse_url("addr", address, ("http", "https"))
        if self._url.username is not None:
            raise ValueError("addr must not contain a user or password; pass the token as token")
        if "://" not in address and not _is_loopback(self._url.hostname or ""):
            raise ValueError(f"addr {address!r} has no scheme: write https://{address}, or http://{address} to send the token unencrypted")
        self.address = self._url.geturl().rstrip("/")
        if tls and self._url.scheme != "https":
            raise ValueError(f"tls is given, but {self.address} would not use it; begin the address with https://")
        self._tls = (tls or ssl.create_default_context()) if self._url.scheme == "https" else None
        self._headers = headers
        self._proxy = _proxy_for(self._url)
        self._dialer = Dialer()

    def post(self, procedure: str, content_type: str, body: bytes, timeout: float) -> HTTPConnection:
        """Send a request on a new connection, which the caller closes."""
        host = (self._proxy or self._url).netloc.rpartition("@")[2]
        connection = HTTPSConnection(host, timeout=timeout, context=self._tls) if self._tls else HTTPConnection(host, timeout=timeout)
        # Only the socket is replaced, so the Host header, the certificate check and the tunnel still use the name.
        connection._create_connection = self._dialer.connect  # type: ignore[attr-defined]
        base, headers = self._url.path.rstrip("/"), {**self._headers, "Content-Type": content_type, "Connect-Protocol-Version": "1"}
        if self._proxy and self._tls:
            connection.port = self._proxy.port or 80
            connection.set_tunnel(self._url.netloc, headers=_proxy_headers(self._proxy))
        elif self._proxy:
            base, headers = self.address, headers | _proxy_headers(self._proxy)
        try:
            connection.request("POST", f"{base}/hoist.v1.{procedure}", body, headers)
        except BaseException as error:
            connection.close()
            if advice := _tls_advice(error):
                raise ConnectionError(advice) from error
            raise
        return connection

    def call(self, procedure: str, request: Fields, timeout: float) -> Fields:
        """Call a unary procedure."""
        connection = self.post(procedure, "application/json", json.dumps(request, ensure_ascii=False).encode(), timeout)
        _awaiting_response.add(raw := connection.sock)
        try:
            with closing(connection), connection.getresponse() as response:
                _check(response, "application/json")
                return parse(response.read(_MAX_MESSAGE))
        finally:
            _awaiting_response.discard(raw)


_awaiting_response: set[socket.socket] = set()


def disown_calls() -> None:
    """Leave the unary calls in flight to the parent after a fork. With gevent, the child could otherwise read their responses."""
    while _awaiting_response:
        _disown(_awaiting_response.pop())


def _disown(connection: socket.socket) -> None:
    with suppress(OSError):  # already closed
        os.close(connection.detach())


class Stream:
    """A server-streaming call."""

    _CONTENT_TYPE = "application/connect+json"

    def __init__(self, server: Server, procedure: str, request: Fields, timeout: float) -> None:
        body = json.dumps(request).encode()
        self._connection = server.post(procedure, self._CONTENT_TYPE, _ENVELOPE.pack(0, len(body)) + body, timeout)
        self._socket: socket.socket = self._connection.sock
        # The descriptor must stay open during interrupt, which could otherwise shut down another socket that reuses its number.
        self._keep_open, self._closing = self._socket.makefile("rb", buffering=0), threading.RLock()

    def messages(self, silence: Callable[[], float]) -> Generator[Fields, None, None]:
        """Yield messages until the stream ends. After the response begins, `silence()` seconds without data raise TimeoutError."""
        with self._connection.getresponse() as response:
            _check(response, self._CONTENT_TYPE)
            while True:
                self._socket.settimeout(silence())
                flags, size = _ENVELOPE.unpack(_read(response, _ENVELOPE.size))
                if flags not in (0, _END_OF_STREAM) or size > _MAX_MESSAGE:
                    raise ValueError("the response is not a hoist stream")
                message = parse(_read(response, size))
                if flags == _END_OF_STREAM:
                    break
                yield message
        if error := get(message, "error", dict):
            raise ServerError(error)

    def close(self) -> None:
        """Close the connection. Only the reading thread may call it."""
        with self._closing:
            self._connection.close()
            self._keep_open.close()

    def interrupt(self) -> None:
        """Wake the reading thread by shutting the connection down."""
        # Use a duplicate of the raw socket, because the reader is using the TLS state. An error means that the stream has already ended.
        with self._closing, suppress(OSError), socket.fromfd(self._socket.fileno(), self._socket.family, socket.SOCK_STREAM) as plain:
            plain.shutdown(socket.SHUT_RDWR)

    def disown(self) -> None:
        """Close a forked child's copy of the socket without sending anything, because the parent still uses the connection."""
        _disown(self._socket)


def _tls_advice(error: BaseException) -> str:
    """Return the remedy for two common TLS misconfigurations, which OpenSSL's messages do not explain."""
    if isinstance(error, ssl.SSLCertVerificationError) and error.verify_code in _UNKNOWN_AUTHORITY:
        return f"{error.verify_message}; pass its CA in the option tls: ssl.create_default_context(cafile='ca.pem')"
    if isinstance(error, ssl.SSLError) and error.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return "the server does not use TLS; check the port, or write http://"
    return ""


def _read(response: HTTPResponse, size: int) -> bytes:
    with suppress(HTTPException):  # treat a truncated chunk like a truncated body
        if len(data := response.read(size)) == size:
            return data
    raise ConnectionError("the connection was closed")


def _check(response: HTTPResponse, content_type: str) -> None:
    found = response.headers.get_content_type()
    if response.status == 200 and found == content_type:
        return
    if response.status != 200 and found == "application/json":
        with suppress(ValueError):  # not a hoist error, so fall back to the HTTP status
            if "code" in (error := parse(response.read(64 << 10))):
                raise ServerError(error)
    code = {400: "internal", 401: "unauthenticated", 403: "permission_denied", 404: "unimplemented"}.get(response.status, "unavailable")
    raise ServerError({"code": code, "message": f"HTTP {response.status} with {found} is not a hoist response; check addr and proxies"})


def _parse_url(name: str, text: str, schemes: tuple[str, ...]) -> SplitResult:
    with suppress(ValueError):
        url = urlsplit(text if "://" in text else f"http://{text}")
        # This also imports the idna codec early. A fork while another thread imports it would leave the import lock held.
        if url.scheme in schemes and (url.hostname or "").encode("idna") and url.port != 0 and not url.query and not url.fragment:
            return url
    raise ValueError(f"{name} {text.rpartition('@')[2]!r} must be a URL such as http://10.0.0.1:7700")


def _proxy_for(url: SplitResult) -> SplitResult | None:
    """Return the proxy that HTTP_PROXY, HTTPS_PROXY and NO_PROXY select. Loopback addresses never use a proxy."""
    proxy = urllib.request.getproxies_environment().get(url.scheme)
    if _is_loopback(url.hostname or "") or not proxy or urllib.request.proxy_bypass(url.netloc):
        return None
    return _parse_url(f"{url.scheme.upper()}_PROXY", proxy, ("http",))


def _is_loopback(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _proxy_headers(proxy: SplitResult) -> dict[str, str]:
    if proxy.username is None:
        return {}
    return {"Proxy-Authorization": "Basic " + base64.b64encode(unquote(f"{proxy.username}:{proxy.password or ''}").encode()).decode()}
