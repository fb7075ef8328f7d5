"""Test support: real servers, a scripted fake server, and polling helpers."""

import base64
import json
import os
import queue
import re
import struct
import subprocess
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, TypeAlias

from hoistflags import Client, Event

ROOT = Path(__file__).parents[3]
BINARY = os.environ.get("HOIST_BINARY") or ROOT / "bin/hoist"
PATIENCE = 60  # seconds; only a failing test waits this long
STAFF = {"targetingKey": "ann", "email": "ann@shop.example"}

Connect: TypeAlias = Callable[..., Client]


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "it never happened"
        time.sleep(0.01)


def fetch(url: str, token: str = "", data: bytes | None = None) -> str:
    request = urllib.request.Request(url, data, {"Authorization": f"Bearer {token}", "Content-Type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE) as response:
        return str(response.read().decode())


class Heard:
    """Collects a client's events."""

    def __init__(self, client: Client) -> None:
        self._events: queue.Queue[Event] = queue.Queue()
        client.subscribe(self._events.put)

    def next(self, kind: str) -> Event:
        while (event := self._events.get(timeout=PATIENCE)).kind != kind:
            pass
        return event


class Process:
    """A hoist server or edge process, which exits with the test at the latest."""

    def __init__(self, home: Path, *arguments: str) -> None:
        self.home, self._environment = home, {"HOME": str(home)}
        command = [BINARY, *arguments, "--http", "127.0.0.1:0", "--stop-with-stdin"]
        with tempfile.NamedTemporaryFile(dir=home, suffix=".log", delete=False) as log:
            self._process = subprocess.Popen(command, cwd=home, env=self._environment, stdin=subprocess.PIPE, stdout=log, stderr=log)
        self._log = Path(log.name)
        self.host = self._printed(r'(?m)(?:"http":"|^(?:https?://)?)(127\.0\.0\.1:\d+)')
        self.addr = f"http://{self.host}"

    def _printed(self, pattern: str) -> str:
        until(lambda: re.search(pattern, self._log.read_text()) or self._process.poll() is not None)
        assert self._process.returncode is None, self._log.read_text()
        return str(re.findall(pattern, self._log.read_text())[0])

    def close(self) -> None:
        with self._process:
            self._process.kill()


class Hoist(Process):
    """A server with the flags of the example shop."""

    def __init__(self, home: Path) -> None:
        super().__init__(home, "server", "--bootstrap-expect=1", "--peer=127.0.0.1:0", "--gossip=127.0.0.1:0", "--disk-ballast=0")
        self._printed("leads the cluster")
        self._environment["HOIST_ADDR"] = self.addr
        self.admin = self._environment["HOIST_TOKEN"] = self.run("token bootstrap")
        self.token = self.run("token create --kind server -e dev")
        self.run("apply", ROOT / "examples/shop")

    def run(self, command: str, *paths: Path) -> str:
        return subprocess.check_output([BINARY, *command.split(), *paths], cwd=self.home, env=self._environment, text=True).strip()

    def edge(self, *arguments: str) -> Process:
        return Process(self.home, "edge", "--upstream", self.addr, "--token", self.run("token create --kind edge"), *arguments)

    def metric(self, name: str, *labels: str) -> float:
        lines = fetch(f"{self.addr}/metrics", self.admin).splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(name + "{") and all(label in line for label in labels))

    def start_experiment(self, **fields: object) -> None:
        self.run("flag create button --type string --variant red=red --variant blue=blue --default red --enabled")
        self.run("metric put sales --event purchase")
        arms = [{"variant": "red", "weight": 50}, {"variant": "blue", "weight": 50}]
        experiment = {"key": "colour", "flag": "button", "arms": arms, "metric": "sales", **fields}
        fetch(f"{self.addr}/hoist.v1.ExperimentService/Put", self.admin, json.dumps({"experiment": experiment}).encode())
        self.run("experiment start colour")


HEAD = b"HTTP/1.0 200 OK\r\nContent-Type: application/connect+json\r\n\r\n"


def envelope(message: object, flags: int = 0) -> bytes:
    body = message if isinstance(message, bytes) else json.dumps(message).encode()
    return struct.pack(">BI", flags, len(body)) + body


def record(key: str, value: object, **more: object) -> dict[str, object]:
    definition = {"key": key, "enabled": True, "variants": [{"key": "v", "value": value}], "default": {"variant": "v"}, **more}
    return {"kind": "RECORD_KIND_FLAG", "key": key, "body": base64.b64encode(json.dumps(definition).encode()).decode()}


def progress(revision: int, epoch: str = "e", age: int = 0) -> bytes:
    """Return a mark whose stream never becomes late, so that the client opens no stream that a test does not expect."""
    return envelope({"progress": {"epoch": epoch, "revision": str(revision), "ageMs": str(age * 1000), "lateAfterMs": "86400000"}})


def snapshot(revision: int, *records: object, epoch: str = "e", age: int = 0) -> bytes:
    return envelope({"snapshot": {"epoch": epoch, "revision": str(revision), "last": True, "records": records}}) + progress(
        revision, epoch, age
    )


def difference(start: int, end: int, *records: object, **more: object) -> bytes:
    return envelope({"difference": {"epoch": "e", "from": str(start), "to": str(end), "upserts": records, **more}})


class Call:
    """One request to a Scripted server. The test supplies the response."""

    def __init__(self, path: str, headers: dict[str, str], request: dict[str, Any]) -> None:
        self.path, self.headers, self.request = path, headers, request
        self.answer: queue.Queue[bytes] = queue.Queue()

    def send(self, *pieces: bytes) -> "Call":
        self.answer.put(b"".join(pieces))
        return self

    def end(self) -> None:
        self.answer.put(b"")


class Scripted(ThreadingHTTPServer):
    """A fake server for behaviour that a real server cannot produce on demand: lag, gaps and malformed responses."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.addr = f"http://127.0.0.1:{self.server_port}"
        self.streams: queue.Queue[Call] = queue.Queue()
        self.reports: list[dict[str, Any]] = []  # the accepted reports
        self.failed_reports: list[dict[str, Any]] = []
        self.first_frames = b""  # sent on every stream, before the test accepts it
        self.report_status = 200
        self.next_report_statuses: list[int] = []  # each overrides report_status for one request
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def accept(self) -> Call:
        return self.streams.get(timeout=PATIENCE)


class _Handler(BaseHTTPRequestHandler):
    server: Scripted

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.path.endswith("/Follow"):
            self._hand_over(json.loads(body[5:]))
            return
        status = self.server.report_status
        with suppress(IndexError):
            status = self.server.next_report_statuses.pop(0)
        (self.server.reports if status == 200 else self.server.failed_reports).append(json.loads(body))
        self.wfile.write(b"HTTP/1.0 %d -\r\nContent-Type: application/json\r\n\r\n%s" % (status, b'{"accepted": true}'))

    def do_CONNECT(self) -> None:
        self._hand_over({})

    def _hand_over(self, request: dict[str, Any]) -> None:
        call = Call(self.path, dict(self.headers), request)
        self.server.streams.put(call)
        with suppress(OSError, queue.Empty):  # the client disconnected or the test ended
            self.wfile.write(self.server.first_frames)
            while piece := call.answer.get(timeout=PATIENCE):
                self.wfile.write(piece)
