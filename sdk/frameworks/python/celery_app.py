"""A forking worker. An HTTP server in its main process submits the cases, and does not count requests."""

import os
import signal
import sqlite3
import sys
import threading
import time
from contextlib import ExitStack, closing
from typing import Any
from wsgiref.simple_server import make_server

from celery import Celery, Task, signals
from celery.backends.filesystem import FilesystemBackend
from celery.exceptions import Ignore

from cases import evaluate, flags


@signals.task_prerun.connect
def begin_job(task: Task, **_: object) -> None:
    task.request.hoist_job = ExitStack()
    task.request.hoist_job.enter_context(flags.count_request())


@signals.task_postrun.connect
def end_job(task: Task, state: str | None, **_: object) -> None:
    with task.request.hoist_job:
        if state not in ("SUCCESS", "IGNORED") or sys.exc_info()[1]:  # set if the result could not be stored
            flags.fail_request()


class LimitedBackend(FilesystemBackend):
    def set(self, key: bytes, value: Any) -> None:
        if len(value) > 100_000:
            raise ValueError("the value is too large")
        super().set(key, value)


app = Celery("shop")
app.conf.update(broker_url="memory://", result_backend=f"celery_app:LimitedBackend+file://{os.environ['RESULTS']}")


@app.task(bind=True)
def run_case(task: Task, name: str) -> object:
    evaluate(name)
    if name == "exception":
        raise RuntimeError("a bug")
    if name == "server-timeout":
        signal.raise_signal(signal.SIGUSR1)  # the signal of the soft time limit
    if name == "retry":
        raise task.retry(countdown=3600)
    if name == "ignored":
        task.update_state(state="SUCCESS")
        raise Ignore
    if name == "commit-failed":
        violate_deferred_constraint()
    if name == "large-result":
        return "x" * 200_000
    return object() if name == "invalid-result" else None


def violate_deferred_constraint() -> None:
    with closing(sqlite3.connect(":memory:")) as database, database:
        database.execute("PRAGMA foreign_keys = ON")
        database.execute("CREATE TABLE orders (id PRIMARY KEY, parent REFERENCES orders DEFERRABLE INITIALLY DEFERRED)")
        database.execute("INSERT INTO orders VALUES (1, 2)")


def submit(environ: dict[str, Any], start_response: Any) -> list[bytes]:
    result = run_case.delay(environ["PATH_INFO"][1:])
    while result.state == "PENDING":
        time.sleep(0.05)
    start_response("200 OK" if result.successful() else "500 Internal Server Error", [])
    return []


@signals.worker_ready.connect
def listen(**_: object) -> None:
    threading.Thread(target=make_server("127.0.0.1", int(os.environ["PORT"]), submit).serve_forever, daemon=True).start()


@signals.worker_process_shutdown.connect
def close_client(**_: object) -> None:
    flags.close()
