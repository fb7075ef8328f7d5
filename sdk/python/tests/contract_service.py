"""The test service for the contract tests; see sdk/spec/contract.md. It never closes the client at exit, because the SDK does."""

import json
import os
import re
import sys
from collections.abc import Generator
from contextvars import Context
from importlib import import_module
from typing import Any

from hoistflags import Client, Event
from hoistflags.hoisttest import Flags


def emit(line: dict[str, Any]) -> None:
    # One unbuffered write, so that threads cannot interleave, and none holds a lock when the interpreter exits.
    os.write(1, json.dumps(line).encode() + b"\n")


def emit_event(event: Event) -> None:
    if event.kind != "WARNING":
        emit({"event": event.kind, "flags": event.flags})


def start(options: dict[str, Any]) -> Client:
    arguments = {
        re.sub("[A-Z]", r"_\g<0>", name.removesuffix("Ms")).lower(): value / 1000 if name.endswith("Ms") else value
        for name, value in options.items()
        if name != "startTimeoutMs"
    }
    client = Flags().load(options["testFile"]) if "testFile" in options else Client(**arguments)
    client.subscribe(emit_event)
    return client


def run_job(client: Client, evaluations: list[dict[str, Any]]) -> Generator[str, str, None]:
    """Evaluate inside a request, wait for its outcome, and yield its result."""
    with client.count_request():
        for evaluation in evaluations:
            handle(client, {**evaluation, "op": "evaluate" if evaluation.get("flag") else "clientFlags"})
        outcome = yield "evaluated"
        if outcome == "throw":
            raise ValueError("job failed")
        if outcome == "fail":
            client.fail_request()
    yield "done"


jobs: dict[str, tuple[Context, Generator[str, str, None]]] = {}  # by ID; each has its own context, like a task


def handle(client: Client, request: dict[str, Any]) -> dict[str, Any]:
    context = request.get("context")
    match request["op"]:
        case "ready":
            client.wait_ready(request["timeoutMs"] / 1000)
        case "evaluate":
            details = getattr(client, request["type"] + "_details")(request["flag"], request["default"], context)
            same = {name: getattr(details, name) for name in ("value", "variant", "reason", "label", "stale")}
            return {**same, "ruleId": details.rule_id, "errorCode": details.error_code}
        case "clientFlags":
            return {"result": client.client_flags(context)}
        case "status":
            status = client.status
            return {"epoch": status.epoch, "revision": status.revision, "connected": status.connected, "unreadable": client.unreadable}
        case "waitCurrent":
            client.wait_current(request["timeoutMs"] / 1000)
        case "track":
            client.track(request["event"], request["context"], request["value"])
        case "beginRequest":
            task, job = jobs[request["id"]] = Context(), run_job(client, request.get("evaluations") or [])
            task.run(next, job)
        case "endRequest":
            task, job = jobs.pop(request["id"])
            return {"value": task.run(job.send, request["outcome"])}
        case "flush":
            return {"accepted": client.flush()}
        case "set" if isinstance(client, Flags):
            client.set(request["flag"], request["serve"])
        case "cycleProvider":
            provider = import_module("hoistflags.openfeature").HoistProvider(client)  # the other scenarios run without OpenFeature
            provider.initialize(None)
            provider.shutdown()
        case "close":
            client.close()
        case op:
            raise ValueError(f"unknown op {op!r}")
    return {}


def main() -> None:
    client = None
    for line in sys.stdin.buffer:
        request = json.loads(line)
        try:
            if client is None:
                client = start(request["options"])
                emit({})
            else:
                emit(handle(client, request))
        except (OSError, TypeError, ValueError) as error:
            emit({"error": str(error)})


if __name__ == "__main__":
    main()
