"""A forking worker. An HTTP server in its main process submits the cases, and does not count requests."""

import os
import signal
import threading
from typing import Any
from wsgiref.simple_server import make_server

from celery import Celery, Task, signals

from cases import evaluate, flags


class CountedTask(Task):
    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        with flags.count_request():
            return super().__call__(*args, **kwargs)


app = Celery("shop", task_cls=CountedTask)
app.conf.update(broker_url="memory://", result_backend=f"file://{os.environ['RESULTS']}")


@app.task(bind=True)
def run_case(task: Task, name: str) -> None:
    evaluate(name)
    assert task.request.id  # the task class keeps Celery's own context
    if name == "exception":
        raise RuntimeError("a bug")
    if name == "server-timeout":
        signal.raise_signal(signal.SIGUSR1)  # the signal of the soft time limit


def submit(environ: dict[str, Any], start_response: Any) -> list[bytes]:
    result = run_case.delay(environ["PATH_INFO"][1:])
    result.get(propagate=False, disable_sync_subtasks=False)
    start_response("200 OK" if result.successful() else "500 Internal Server Error", [])
    return []


@signals.worker_ready.connect
def listen(**_: object) -> None:
    threading.Thread(target=make_server("127.0.0.1", int(os.environ["PORT"]), submit).serve_forever, daemon=True).start()


@signals.worker_process_shutdown.connect
def close_client(**_: object) -> None:
    flags.close()
