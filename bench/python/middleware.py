"""The throughput of services with the middleware over without, by CPU time per request: make bench-middleware-python.

The services are the shops of the SDK's tests. In each process, requests with and without the middleware take turns.
"""

import logging
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from statistics import median
from typing import Any
from unittest import mock

from support import Scripted
from test_requests import rollout_frames, serve, take_totals

ROUNDS, REQUESTS = 40, 25
SERVICES = {
    "Django, gunicorn": ("gunicorn middleware:wsgi('django')", "/ok"),
    "Flask, gunicorn": ("gunicorn middleware:wsgi('flask')", "/ok"),
    "FastAPI, uvicorn": ("uvicorn --factory middleware:asgi", "/async/ok"),
}


def build_apps(framework: str, middleware: str) -> tuple[Any, Any]:
    """Return a shop without and with the middleware."""
    import web_apps

    logging.getLogger("hoistflags").setLevel(logging.ERROR)  # the fake server sends no progress marks, so the client reconnects
    with mock.patch.object(web_apps.flags, middleware, lambda app: app):
        plain = getattr(web_apps, framework)()
    return plain, getattr(web_apps.flags, middleware)(plain)


def wsgi(framework: str) -> Callable[..., Any]:
    apps = build_apps(framework, "wsgi_middleware")

    def application(environ: Any, start_response: Any) -> Any:
        if query := environ["QUERY_STRING"]:
            return apps[int(query)](environ, start_response)
        start_response("200 OK", [])
        return [b"%f" % time.process_time()]

    return application


def asgi() -> Callable[..., Any]:
    apps = build_apps("fastapi", "asgi_middleware")

    async def application(scope: Any, receive: Any, send: Any) -> None:
        if query := scope.get("query_string", b"0"):
            await apps[int(query)](scope, receive, send)
        else:
            await send({"type": "http.response.start", "status": 200})
            await send({"type": "http.response.body", "body": b"%f" % time.process_time()})

    return application


def measure_round(url: str, path: str) -> float:
    """Return the service's CPU time per request in microseconds. Each request has a new connection, as behind nginx by default."""

    def get(target: str) -> bytes:
        with closing(HTTPConnection(url.removeprefix("http://"))) as connection:
            connection.request("GET", target)
            return connection.getresponse().read()

    before = float(get("/"))
    if {get(path) for _ in range(REQUESTS)} != {b"True"}:
        sys.exit(f"unexpected response for {path}")
    return (float(get("/")) - before) / REQUESTS * 1e6


def compare(command: str, path: str, counted: bool) -> tuple[float, float]:
    """Return the time without the middleware, and the ratio of throughputs."""
    with Scripted() as server, tempfile.TemporaryDirectory() as home:
        server.first_frames = rollout_frames("rollout/f+requests" if counted else "rollout/f")
        with serve(server, f"{command} --log-level=warning", Path(home)) as url:
            rounds = [[measure_round(url, f"{path}?{app}") for app in (0, 1)] for _ in range(ROUNDS)]
        server.shutdown()
    if (totals := take_totals(server)) != ({"prompt": ROUNDS * REQUESTS} if counted else {}):
        sys.exit(f"unexpected counts: {totals}")
    return median(plain for plain, _ in rounds), median(plain / wrapped for plain, wrapped in rounds)


if __name__ == "__main__":
    print(f"| Python {sys.version.split()[0]} | µs without the middleware | without a rollout | during a rollout |\n|---|--:|--:|--:|")
    for name, service in SERVICES.items():
        (microseconds, idle), (_, rollout) = compare(*service, counted=False), compare(*service, counted=True)
        print(f"| {name} | {microseconds:.0f} | {idle:.2f} | {rollout:.2f} |", flush=True)
