"""Request counts, in real frameworks and servers, and the closing status by which a server tells an exit from a crash."""

import asyncio
import io
import logging
import os
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from http.client import HTTPException
from itertools import islice
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from wsgiref.util import FileWrapper

import pytest
from support import HEAD, PATIENCE, ROOT, STAFF, Connect, Hoist, Scripted, difference, envelope, fetch, record, until

from hoistflags import Client
from hoistflags.hoisttest import Flags

SPLIT = {"missing": "off", "weights": [{"variant": "on", "weight": 100_000}]}
VARIANTS = [{"key": "on", "value": True}, {"key": "off", "value": False}]


def rollout_frames(label: str) -> bytes:
    flag = record("f", True, variants=VARIANTS, default={"label": label, "split": SPLIT})
    position = {"epoch": "e", "revision": "1"}
    frames = [{"snapshot": {**position, "last": True, "records": [flag]}}, {"progress": position}]
    return HEAD + b"".join(map(envelope, frames))


@pytest.fixture
def server(scripted: Scripted) -> Scripted:
    """Serves a rollout to every client."""
    scripted.first_frames = rollout_frames("rollout/f+requests")
    return scripted


@pytest.fixture
def flags(server: Scripted, connect: Connect) -> Client:
    client = connect(server.addr)
    client.wait_ready(PATIENCE)
    return client


@pytest.fixture
def skipped(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """The seconds by which the clock of requests is advanced."""
    seconds: list[float] = []
    monkeypatch.setattr("hoistflags._requests.monotonic", lambda: time.monotonic() + sum(seconds))
    return seconds


def take_totals(server: Scripted, flags: Client | None = None) -> dict[str, int]:
    """Remove the reported counts, and return their totals. A request is slow here if it took over 12.8 s."""
    if flags:
        flags.flush(PATIENCE)
    totals: Counter[str] = Counter()
    for entry in (entry for report in server.reports for entry in report.pop("requests", [])):
        totals.update(without_key=entry["withoutKey"])
        for group in entry["groups"]:
            durations = group["durations"]
            totals.update(prompt=sum(durations[:10]), slow=sum(durations[10:]), hanging=group["hanging"], failed=group["failed"])
            totals.update({name: group[name] for name in ("abandoned", "clientErrors", "redirects")})
    return dict(+totals)


def count_crashes(server: Scripted) -> int:
    """Return how many sessions subscribed, and have no closing status."""
    closed = {report["status"]["client"]["session"] for report in server.reports if report.get("status", {}).get("closing")}
    return len({call.request["client"]["session"] for call in server.streams.queue} - closed)


@contextmanager
def serve(server: Scripted, command: str, home: Path) -> Iterator[str]:
    """Run a web server, and stop it with SIGTERM."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        bind = "--bind=fd://" if command.startswith("gunicorn") else "--fd="
        arguments = [sys.executable, "-m", *command.split(), f"{bind}{listener.fileno()}"]
        environment = os.environ | {"HOIST_ADDR": server.addr, "HOME": str(home)}
        with subprocess.Popen(arguments, cwd=Path(__file__).parent, env=environment, pass_fds=[listener.fileno()]) as process:
            try:
                yield f"http://127.0.0.1:{listener.getsockname()[1]}"
            finally:
                process.terminate()


def get(url: str) -> str:
    try:
        return fetch(url)
    except HTTPError as error:
        with error:
            return str(error.code)
    except (HTTPException, ConnectionError):
        return "broken"


@pytest.mark.parametrize(
    "command",
    [
        "gunicorn --max-requests=4 web_apps:django()",
        "gunicorn --max-requests=2 --preload web_apps:django()",
        "gunicorn --threads=2 web_apps:flask()",
        "gunicorn --worker-class=gevent web_apps:flask()",
        "uvicorn --factory web_apps:fastapi",
    ],
)
def test_middleware_counts_in_frameworks_and_every_worker_closes(server: Scripted, command: str, tmp_path: Path) -> None:
    want = {"ok": "True", "openfeature": "True", "raise": "500", "mark": "True", "stream/ok": "streamed True", "stream/raise": "broken"}
    if "fastapi" in command:
        want |= {"async/ok": "True", "async/raise": "500"}
    with serve(server, command, tmp_path) as url:
        assert {path: get(f"{url}/{path}") for path in want} == want
    assert take_totals(server) == {"prompt": len(want), "failed": len(want) // 2}
    assert count_crashes(server) == 0


def test_middleware_reports_a_worker_timeout_and_the_master_hides_no_crash(server: Scripted, tmp_path: Path) -> None:
    with serve(server, "gunicorn --preload web_apps:django()", tmp_path) as url:
        until(lambda: server.streams.qsize() >= 2)
        assert get(f"{url}/SIGKILL") == "broken"
        assert get(f"{url}/SIGABRT") == "500"  # the signal of gunicorn's timeout, which raises SystemExit
        assert get(f"{url}/ok") == "True"
    assert (take_totals(server), count_crashes(server)) == ({"prompt": 2, "failed": 1}, 1)


@pytest.mark.parametrize(("ending", "crashes"), [("sys.exit()", 0), ("raise KeyboardInterrupt", 0), ("1 / 0", 1), ("with flags: 1 / 0", 1)])
def test_exit_sends_no_closing_status_after_an_exception(server: Scripted, ending: str, crashes: int) -> None:
    start = f"import sys, hoistflags; flags = hoistflags.Client({server.addr!r}); flags.wait_current(60)"
    code = f"{start}\nwith flags.count_request(): flags.boolean('f', False, {STAFF})\n{ending}"
    subprocess.run([sys.executable, "-c", code], timeout=PATIENCE, check=False)
    assert (take_totals(server), count_crashes(server)) == ({"prompt": 1}, crashes)


DJANGO_JOB = """
import os, hoistflags
from django.conf import settings
from django.db import IntegrityError, connection, transaction

settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
connection.cursor().execute("CREATE TABLE orders (id PRIMARY KEY, parent REFERENCES orders DEFERRABLE INITIALLY DEFERRED)")
flags = hoistflags.Client(os.environ["HOIST_ADDR"])
flags.wait_current(60)
for parent in (2, 1):
    try:
        with flags.count_request(), transaction.atomic():
            flags.boolean("f", False, {"targetingKey": "ann"})
            connection.cursor().execute("INSERT INTO orders VALUES (1, %s)", [parent])
            print("written")
    except IntegrityError:
        print("retried")
"""


def test_count_request_encloses_a_commit_and_counts_each_attempt(server: Scripted) -> None:
    assert "`with flags.count_request(), transaction.atomic():`" in (ROOT / "docs/guides/sdk-python.md").read_text()
    environment = os.environ | {"HOIST_ADDR": server.addr}
    output = subprocess.check_output([sys.executable, "-c", DJANGO_JOB], env=environment, text=True, timeout=PATIENCE)
    assert (output.split(), take_totals(server)) == (["written", "retried", "written"], {"prompt": 2, "failed": 1})


def test_wsgi_middleware_returns_lists_and_files_unchanged(server: Scripted, flags: Client, skipped: list[float]) -> None:
    def app(environ: Any, start_response: Any) -> Any:
        start_response("200 OK", [])
        flags.boolean("f", False, STAFF)
        skipped.append(13)
        return environ["body"]

    twice = flags.wsgi_middleware(flags.wsgi_middleware(app))
    for body in ([b"text"], FileWrapper(io.BytesIO())):
        assert twice({"body": body, "wsgi.file_wrapper": FileWrapper}, lambda *_: print) is body
        assert take_totals(server, flags) == {"slow": 1}


def test_wsgi_middleware_closes_an_abandoned_stream(server: Scripted, flags: Client, skipped: list[float]) -> None:
    def app(_: Any, start_response: Any) -> Iterator[bytes]:
        start_response("200 OK", [])
        try:
            yield b"%d" % flags.boolean("f", False, STAFF)
        finally:
            skipped.append(13)

    body: Any = flags.wsgi_middleware(app)({}, lambda *_: print)
    assert (next(body), skipped) == (b"1", [])
    body.close()
    assert (take_totals(server, flags), skipped) == ({"prompt": 1}, [13])


def test_wsgi_middleware_only_calls_the_application_after_the_rollout(server: Scripted, flags: Client) -> None:
    server.accept().send(difference(1, 2, record("f", True)))
    until(lambda: flags.status.revision == 2)
    body = iter([b"text"])
    for client in (flags, Flags()):
        assert client.wsgi_middleware(lambda *_: body)({}, print) is body
    until(lambda: any(report.get("status", {}).get("countsRequests") for report in server.reports))


@pytest.mark.parametrize(
    ("steps", "want"),
    [
        pytest.param("wait receive raise", {"slow": 1, "abandoned": 1}, id="caller left"),
        pytest.param("wait timeout", {"slow": 1, "abandoned": 1}, id="cancelled"),
        pytest.param("cancel", {"prompt": 1, "failed" if sys.version_info >= (3, 11) else "abandoned": 1}, id="awaited a cancelled task"),
        pytest.param("", {"prompt": 1, "failed": 1}, id="no response"),
        pytest.param("http.response.start", {"prompt": 1, "failed": 1}, id="unfinished response"),
        pytest.param("http.response.start http.response.pathsend", {"prompt": 1}, id="file"),
        pytest.param("http.response.start receive", {"prompt": 1}, id="caller left a stream"),
        pytest.param("http.response.start http.response.body trailers", {"prompt": 1, "failed": 1}, id="gRPC error"),
        pytest.param("websocket.accept wait receive raise", {"prompt": 1}, id="WebSocket"),
        pytest.param("websocket.close", {"prompt": 1, "clientErrors": 1}, id="rejected WebSocket"),
        pytest.param("http.response.start wait http.response.body receive raise", {"prompt": 1, "failed": 1}, id="background task"),
    ],
)
def test_asgi_middleware_endings(server: Scripted, flags: Client, skipped: list[float], steps: str, want: dict[str, int]) -> None:
    kind = "websocket" if "websocket" in steps else "http"

    async def app(_: Any, receive: Any, send: Any) -> None:
        flags.boolean("f", False, STAFF)
        for step in steps.split():
            if step in ("raise", "cancel"):
                raise RuntimeError if step == "raise" else asyncio.CancelledError
            if step == "wait":
                skipped.append(13)
            elif step == "timeout" and (task := asyncio.current_task()):
                task.cancel()
                await asyncio.Event().wait()
            elif step == "trailers":
                await send({"type": "http.response.trailers", "headers": [(b"grpc-status", b"13")]})
            else:
                await (receive() if step == "receive" else send({"type": step}))

    async def disconnect(*_: object) -> object:
        return {"type": f"{kind}.disconnect"}

    request: Any = flags.asgi_middleware(app)({"type": kind}, disconnect, disconnect)
    with pytest.raises((RuntimeError, asyncio.CancelledError)) if steps.endswith(("raise", "cancel", "timeout")) else nullcontext():
        asyncio.run(request)
    assert take_totals(server, flags) == want


@pytest.mark.parametrize(("parts", "leaves"), [(1, False), (1, True), (3, False), (3, True)])
def test_asgi_middleware_reads_ahead_without_losing_a_message(server: Scripted, flags: Client, parts: int, leaves: bool) -> None:
    body = [{"type": "http.request", "body": b"%d" % n, "more_body": n < parts - 1} for n in range(parts)]
    unread, started, drained = list(body), asyncio.Event(), asyncio.Event()

    async def receive() -> object:
        started.set()
        if unread:
            return unread.pop(0)
        drained.set()
        return {"type": "http.disconnect"} if leaves else await asyncio.Event().wait()

    async def app(_: Any, receive: Any, send: Any) -> None:
        flags.boolean("f", False, STAFF)
        await started.wait()
        assert len(unread) == parts - 1
        assert [await receive() for _ in body] == body
        await drained.wait()
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body"})

    async def run() -> None:
        await asyncio.wait_for(flags.asgi_middleware(app)({"type": "http"}, receive, asyncio.Queue[object]().put), PATIENCE)
        await asyncio.sleep(0)
        assert len(asyncio.all_tasks()) == 1

    asyncio.run(run())
    assert take_totals(server, flags) == ({"prompt": 1, "abandoned": 1} if leaves else {"prompt": 1})


@pytest.mark.parametrize(
    ("status", "header", "chunks", "reads", "want"),
    [
        pytest.param("304 Not Modified", ("a", "é"), [], 1, {}, id="not modified"),
        pytest.param("200 OK", ("a", "€"), [b"a"], 1, {"failed": 1}, id="invalid header"),
        pytest.param("200 OK", ("grpc-status", "5"), [], 1, {"clientErrors": 1}, id="gRPC error"),
        pytest.param("", None, [b"a"], 1, {"failed": 1}, id="no start_response"),
        pytest.param("200 OK", ("a", "b"), [b"a"], 0, {"abandoned": 1}, id="never sent"),
        pytest.param("200 OK", ("a", "b"), [b"a", None, b"b"], 2, {"failed": 1}, id="the server stops at None"),
        pytest.param("200 OK", ("a", "b"), [b"a", None, b"b"], 4, {}, id="the server skips None"),
    ],
)
def test_wsgi_middleware_endings(
    server: Scripted, flags: Client, status: str, header: object, chunks: list[Any], reads: int, want: dict[str, int]
) -> None:
    def app(_: Any, start_response: Any) -> Iterator[bytes]:
        flags.boolean("f", False, STAFF)
        if status:
            start_response(status, [header])
        return iter(chunks)

    body: Any = flags.wsgi_middleware(app)({}, lambda *_: print)
    assert list(islice(body, reads)) == chunks[:reads]
    body.close()
    assert take_totals(server, flags) == {"prompt": 1, **want}


def respond(flags: Client, status: int, work: Callable[[], object], path: str = "/") -> None:
    """Pass one request through the WSGI middleware."""

    def app(_: Any, start_response: Any) -> list[bytes]:
        work()
        start_response(f"{status} Status", [])
        return []

    flags.wsgi_middleware(app)({"REQUEST_METHOD": "GET", "PATH_INFO": path}, lambda *_: print)


def test_middleware_counts_other_and_keyless_requests(server: Scripted, flags: Client) -> None:
    for status in (200, 500, 503):
        respond(flags, status, lambda: None)
    respond(flags, 500, lambda: flags.boolean("f", False))
    flags.flush(PATIENCE)
    entries = [entry for report in server.reports for entry in report.get("requests", [])]
    assert [sum(entry[name] for entry in entries) for name in ("otherRequests", "otherFailed", "withoutKey")] == [4, 2, 1]
    assert [group["failed"] for entry in entries for group in entry["keyless"]] == [1]
    assert all(entry["classified"] and entry["variant"] and not entry["groups"] for entry in entries)


def test_middleware_logs_three_requests_of_a_kind(flags: Client, caplog: pytest.LogCaptureFixture) -> None:
    for _ in range(5):
        respond(flags, 403, lambda: flags.boolean("f", False, STAFF), '/"\n' + "a" * 200)
    want = f'unhealthy request for flag f: kind=4xx variant=on method=GET path="/\\"\\n{"a" * 97}" status=403'
    assert [line.split(" duration=")[0] for line in caplog.messages] == [want] * 3
    caplog.clear()
    logging.getLogger("hoistflags.requests").setLevel(logging.ERROR)
    try:
        respond(flags, 500, lambda: flags.boolean("f", False, STAFF))
        for _ in range(2):
            flags.boolean("f", False, STAFF)
    finally:
        logging.getLogger("hoistflags.requests").setLevel(logging.NOTSET)
    assert [line.split(",")[0] for line in caplog.messages] == ["flag f was evaluated outside a request"]


def test_middleware_does_not_warn_about_a_request_from_before_the_rollout(
    server: Scripted, flags: Client, caplog: pytest.LogCaptureFixture
) -> None:
    stream = server.accept()
    stream.send(difference(1, 2, record("f", True)))
    until(lambda: flags.status.revision == 2)

    def start_rollout() -> None:
        stream.send(difference(2, 3, record("f", True, variants=VARIANTS, default={"label": "rollout/2+requests", "split": SPLIT})))
        until(lambda: flags.status.revision == 3)
        flags.boolean("f", False, STAFF)

    respond(flags, 200, start_rollout)
    assert "outside a request" not in caplog.text
    flags.boolean("f", False, STAFF)
    assert "outside a request" in caplog.text


def test_count_request_evaluations_also_count_for_the_http_request(server: Scripted, flags: Client) -> None:
    def run_job() -> None:
        with flags.count_request():
            flags.boolean("f", False, STAFF)

    respond(flags, 500, run_job)
    assert take_totals(server, flags) == {"prompt": 2, "failed": 1}


def test_flush_marks_the_status_idle_until_the_next_request(server: Scripted, flags: Client) -> None:
    def is_idle() -> bool:
        statuses = [report["status"] for report in server.reports if "status" in report]
        return bool(max(statuses, key=lambda status: status["sequence"]).get("idle"))

    until(lambda: server.reports)
    for has_rollout in (True, True, False):
        if not has_rollout:
            server.accept().send(difference(1, 2, record("f", True)))
            until(lambda: flags.status.revision == 2)
        with flags.count_request():
            until(lambda: not is_idle())
            flags.flush(PATIENCE)
            assert not is_idle()
        flags.flush(PATIENCE)
        assert is_idle()


def test_count_request_nested_hanging_and_keyless_jobs(server: Scripted, flags: Client, skipped: list[float]) -> None:
    with flags.count_request():
        flags.boolean("f", False)
        with flags.count_request():
            flags.boolean("f", False)
        assert take_totals(server, flags) == {"without_key": 1}
        flags.boolean("f", False, STAFF)
        with flags.count_request():
            flags.boolean("f", False, STAFF)  # too old by the next report
        skipped.append(31)
        assert take_totals(server, flags) == {"hanging": 1}
        flags.fail_request()
        flags.fail_request()
    assert take_totals(server, flags) == {"failed": 1}


def test_count_request_status_is_accepted_by_a_server(hoist: Hoist, connect: Connect, caplog: pytest.LogCaptureFixture) -> None:
    flags = connect(hoist.addr, token=hoist.token)
    with flags.count_request():
        flags.wait_current(PATIENCE)
    hoist.run("flag kill new-checkout --wait-for clients")
    flags.close()
    assert not caplog.messages


def test_asgi_middleware_returns_a_known_disconnect_before_an_empty_body(flags: Client) -> None:
    unread, left = [{"type": "http.request"}], asyncio.Event()

    async def receive() -> object:
        if unread:
            return unread.pop()
        left.set()
        return {"type": "http.disconnect"}

    async def app(_: Any, receive: Any, __: Any) -> None:
        await left.wait()
        assert await receive() == {"type": "http.disconnect"}

    asyncio.run(asyncio.wait_for(flags.asgi_middleware(app)({"type": "http"}, receive, None), PATIENCE))
