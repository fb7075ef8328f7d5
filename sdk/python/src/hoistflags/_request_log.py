"""Logs the first unhealthy requests of each rollout, so that an operator can find the cause of a rollback."""

import json
import logging
from bisect import bisect_left
from collections import deque
from collections.abc import Container
from contextlib import suppress
from typing import TYPE_CHECKING

from ._live import EnabledLogger, log
from ._request_counts import ABANDONED, BUCKET_LIMITS, CLIENT_ERROR, FAILED, HANGING, REDIRECT, Rollout

if TYPE_CHECKING:
    from ._requests import Request

FIRST_SLOW_BUCKET = 4  # over 200 ms
KINDS = {HANGING: "hanging", FAILED: "failed", ABANDONED: "abandoned", CLIENT_ERROR: "4xx", REDIRECT: "redirect"}
_LINES_PER_KIND = 3
_MAX_LENGTH = 100  # characters of a caller's text

_path_log = EnabledLogger(logging.getLogger("hoistflags.requests"))  # separate, so that an application can silence the lines with paths


class RequestLog:
    """Lines are queued under the counter's lock and written outside it, because a log handler may block or evaluate a flag."""

    def __init__(self) -> None:
        self.pending: deque[str] = deque()
        self.evaluated_flags: set[str] = set()  # those that were evaluated under a counted label; only these appear in the log
        self._levels: dict[tuple[Rollout, str], int] = {}  # by kind: the number of lines, or the bucket of the last slow request
        self._evaluated_outside: dict[str, object] = {}

    def queue_unhealthy(self, kind: str, rollout: Rollout, variant: str, request: "Request") -> None:
        """Queue a line, unless the rollout has enough of this kind. The caller holds the lock."""
        previous, duration = self._levels.get((rollout, kind), 0), request.stop_clock()
        level = bisect_left(BUCKET_LIMITS, duration) if kind == "slow" else min(previous + 1, _LINES_PER_KIND)
        if level <= previous or rollout[0] not in self.evaluated_flags:
            return
        self._levels[rollout, kind] = level
        method, path = (json.dumps(str(text)[:_MAX_LENGTH]) if text else "" for text in request.describe())
        fields = {"kind": kind, "variant": variant, "method": method[1:-1], "path": path, "status": request.status}
        pairs = " ".join(f"{name}={value}" for name, value in fields.items() if value)
        self.pending.append(f"unhealthy request for flag {rollout[0]}: {pairs} duration={duration * 1000:.0f}ms")

    def write_pending(self) -> None:
        """Write the queued lines."""
        with suppress(IndexError):  # another thread took the last line
            while self.pending:
                _path_log.warning("%s", self.pending.popleft())

    def warn_outside_request(self, flag: str) -> None:
        """Warn once for each flag."""
        if self._evaluated_outside.setdefault(flag, first := object()) is first:
            log.warning(
                "flag %s was evaluated outside a request, so its rollout cannot check the result; make hoist's middleware the outermost, "
                "wrap jobs in count_request, and pass work to threads through contextvars.copy_context().run",
                flag,
            )

    def retain(self, rollouts: Container[Rollout]) -> None:
        """Forget all other rollouts. The caller holds the lock."""
        self._levels = {key: level for key, level in self._levels.copy().items() if key[0] in rollouts}
