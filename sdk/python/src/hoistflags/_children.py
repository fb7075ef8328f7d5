"""Lets a parent report the exit of a forked child that ran no exit handler, as after os._exit or Pool.terminate.

A server cannot tell such an exit from a lost connection, so it would keep waiting for the child. The parent has proof: the process is gone.
The parent does not report a child that died with unreported requests, because the server must see that as a crash.
"""

import mmap
import os
import threading
import time

_MAX_RECORDS = 2000  # each takes a page of memory, and they accumulate while no server responds
_START_WAIT = 60.0  # seconds; a record that no child has written by then belongs to a failed fork, or to a subprocess


class ProcessRecord:
    """Memory that a child writes and its parent reads. Unlike a pipe, it survives a child that closes all its files."""

    _HAS_COUNTS, _HAS_REQUESTS, _PID, _SESSION = 0, 1, slice(4, 8), slice(8, 40)

    def __init__(self) -> None:
        self._memory = mmap.mmap(-1, self._SESSION.stop)

    @property
    def pid(self) -> int:
        """The child's process ID, or 0 before its first session."""
        return int.from_bytes(self._memory[self._PID], "little")

    @property
    def session(self) -> str:
        """The session under which servers may list the child. It is empty once the child has reported its exit, or crashed."""
        return self._memory[self._SESSION].decode().rstrip("\0")

    @property
    def has_counts(self) -> bool:
        """Whether the child has evaluated a flag since its last report."""
        return bool(self._memory[self._HAS_COUNTS])

    @property
    def has_requests(self) -> bool:
        """Whether the child has running or unreported requests that a rollout compares."""
        return bool(self._memory[self._HAS_REQUESTS])

    def set_has_requests(self, value: bool) -> None:
        """Record whether the calling process has such requests."""
        self._memory[self._HAS_REQUESTS] = value

    def set_session(self, session: str) -> None:
        """Record the calling process and its session."""
        self._memory[self._PID] = os.getpid().to_bytes(4, "little")
        self._memory[self._SESSION] = session.encode().ljust(32, b"\0")

    def set_has_counts(self, value: bool = True) -> None:
        """Record whether the calling process has counts to report."""
        self._memory[self._HAS_COUNTS] = value


class Children:
    """The forked children of one client in one process. It takes no lock, because any thread may fork."""

    def __init__(self) -> None:
        self._records: dict[ProcessRecord, float] = {}  # each with the time of its fork
        self._forking = threading.local()

    def prepare_fork(self) -> None:
        """Create the record for the child of the calling thread."""
        self._forking.record = None  # the child must not inherit the record of its sibling
        if len(self._records) < _MAX_RECORDS:
            record = self._forking.record = ProcessRecord()
            self._records[record] = time.monotonic()

    def inherited_record(self) -> ProcessRecord | None:
        """Return, in a new child, the record that its parent reads."""
        return getattr(self._forking, "record", None)

    def find_ended(self) -> list[ProcessRecord]:
        """Return the records whose processes no longer exist."""
        now = time.monotonic()
        return [record for record, at in self._records.copy().items() if (_is_gone(record.pid) if record.pid else now - at > _START_WAIT)]

    def forget(self, record: ProcessRecord) -> None:
        """Stop watching a child."""
        self._records.pop(record, None)


def _is_gone(pid: int) -> bool:
    try:
        os.kill(pid, 0)  # sends no signal
    except OSError as error:
        return isinstance(error, ProcessLookupError)  # a PermissionError is for a child that has changed its user
    return False
