"""The cache file, which persists one environment across restarts.

Its lines are the format name, the SHA-256 of the rest, a JSON header, and one record per line, with flags before segments.
"""

import hashlib
import io
import json
import math
import os
import re
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from ._background import Stop
from ._evaluator import SCHEMA_VERSION, Draft, Flag, Segment, Snapshot
from ._json import Fields, each, get, parse
from ._live import Live, State, log
from ._pacing import chunks, paced
from ._publisher import checked_with_kills
from ._version import VERSION

if sys.platform != "win32":
    import fcntl

_FORMAT = b"hoist python cache 1\n"
_SAVE_EVERY = 1.0  # minimum seconds between saves
_REFRESH_EVERY = 60.0  # seconds between saves if only the age has changed
_CLOCK_SLACK = 5.0  # seconds that a file's time may be in the future before its age counts as unknown
_CHECK_WAIT = 4.0  # seconds that the final save waits for the check of a large change
_BATCH = 256 << 10  # bytes per write
_KEY = re.compile(rb'\{"key": ?"([^"\\]*)"')  # canonical JSON begins with the key


class Cache:
    """A cache file that several processes, such as a server's workers, may share. It keeps the newest state that any of them saved."""

    def __init__(self, live: Live, path: str | os.PathLike[str], tenant: str, environment: str, token: str) -> None:
        self._live, self.path = live, Path(path).expanduser().absolute()
        token_hash = hashlib.sha256(token.encode()).hexdigest()[:16]
        # Without an explicit environment, the token selects the environment, so the file is bound to the token.
        self._owner = [tenant, environment, "" if environment else token_hash]
        self._token_hash = token_hash if environment and not tenant else ""  # set if the token selects only the tenant
        self.other_token = False  # the restored file was written with another token, which may belong to another tenant
        self._saved = live.checked
        self.renewed = False  # the first save after a server's response has finished

    def restore(self) -> bool:
        """Publish the file's state, and return whether the file was usable. An existing but unusable file causes a warning."""
        try:
            self._saved = self._load()
        except FileNotFoundError:
            return False
        except (OSError, ValueError) as error:
            self._live.warn("cache read", f"the cache file {self.path} is not used: {error}")
            return False
        if self.other_token:
            message = f"the cache file {self.path} was written with another token, and may belong to another tenant; set the option tenant"
            self._live.warn("cache read", message)
        self._live.restore(self._saved)
        return True

    def run(self, stopped: Stop) -> None:
        """Save at the first response, then every second, and when stopped. Saving uses at most a tenth of the elapsed time."""
        while not self._live.wait(lambda: self._live.checked.synced or stopped.is_set(), _SAVE_EVERY):
            self._save(_REFRESH_EVERY)
        if not stopped.is_set():
            self._save(_REFRESH_EVERY)
            self.renewed = True
            self._live.wake()
        pause = _SAVE_EVERY
        while not stopped.wait(pause):
            began = time.monotonic()
            self._save(_REFRESH_EVERY)
            pause = max(_SAVE_EVERY, 10 * (time.monotonic() - began))
        if stopped.forked:
            return
        live, deadline = self._live, time.monotonic() + _CHECK_WAIT
        self._save(0)  # before the wait, so that it has the kills in any case
        if live.received.synced and not live.wait(lambda: live.checked.serial >= live.received.serial, deadline - time.monotonic()):
            log.warning("the cache file %s may lack recent changes: one was too large to check before closing", self.path)
        else:
            self._save(0)

    def _read(self) -> tuple[Fields, Iterator[bytes]]:
        """Return the header and the records."""
        data = self.path.read_bytes()
        lines = io.BytesIO(data)
        if lines.readline() != _FORMAT:
            raise ValueError("this SDK did not write it, or an editor changed it; it is replaced once a server responds")
        stored, digest = lines.readline(), hashlib.sha256()
        for chunk in paced(chunks(data, lines.tell())):
            digest.update(chunk)
        if stored != digest.hexdigest().encode() + b"\n":
            raise ValueError("it is truncated or corrupt; it is replaced once a server responds")
        head = parse(lines.readline())
        if head.get("owner") != self._owner:
            raise ValueError("it belongs to another environment or token; set environment, and use one file per environment")
        return head, (line.removesuffix(b"\n") for line in lines)

    def _load(self) -> State:
        head, bodies = self._read()
        count, edits, unreadable = get(head, "flags", int), get(head, "edits", dict), each(head, "unreadable", str)
        resumable = head.get("form") == SCHEMA_VERSION and not unreadable
        draft = Draft(Snapshot(), checked=head.get("form") == SCHEMA_VERSION and head.get("checkedBy") == VERSION)
        for index, body in enumerate(paced(bodies)):
            try:
                if index < count:
                    draft.put(Flag, found[1].decode() if (found := _KEY.match(body)) else get(parse(body), "key", str), body)
                else:
                    segment = Segment(body)
                    draft.put_compiled(segment.edited(get(edits, segment.key, dict)))
            except ValueError:  # written by a newer release; a server will send a version that this release reads
                resumable = False
        for name in unreadable:
            draft.put_unreadable(name)
        snapshot = draft.finish(get(head, "epoch", str), get(head, "changed", int), get(head, "changedAt", int))
        for _ in paced(snapshot.prepare()):
            pass
        # Without a server, a rotated token cannot be distinguished from a token of another tenant. The file remains a fallback, but
        # resuming from it could mix the flags of two tenants. Files of earlier releases have no hash.
        if (token_hash := get(head, "tokenHash", str)) != self._token_hash:
            resumable, self.other_token = False, bool(token_hash)
        return State(snapshot, get(head, "revision", int), time.monotonic() - _age(head), resumable and not snapshot.unreadable, serial=1)

    def _save(self, refresh_after: float) -> None:
        state, saved = checked_with_kills(self._live), self._saved
        if not state.snapshot.epoch or (state.snapshot is saved.snapshot and state.known_at <= saved.known_at + refresh_after):
            return
        process = os.getpid()
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            with open(f"{self.path}.lock", "wb", buffering=0, opener=_private) as lock:
                if sys.platform != "win32":
                    fcntl.lockf(lock, fcntl.LOCK_EX)  # not flock, which a child would inherit and never release
                if not self._holds_newer_than(state):
                    self._write(state, process)
        except OSError as error:
            self._live.warn("cache write", f"the cache file {self.path} cannot be written: {error}")
        else:
            self._saved = state

    def _holds_newer_than(self, state: State) -> bool:
        try:
            head, _ = self._read()
            # A file from before the last reset may be from an abandoned history, whose revisions are not comparable.
            if head.get("epoch") == state.snapshot.epoch and _age(head) <= time.monotonic() - state.reset_at:
                return get(head, "revision", int) > state.revision or get(head, "changedAt", int) > state.snapshot.changed_at
            return _age(head) < state.age
        except (OSError, ValueError):
            return False

    def _write(self, state: State, process: int) -> None:
        snapshot = state.snapshot
        flags = [readable.body for record in paced(snapshot.flags.values()) if (readable := record.latest())]
        segments = [segment for record in paced(snapshot.segments.values()) if (segment := record.load())]
        head = {
            "owner": self._owner,
            "tokenHash": self._token_hash,
            "form": SCHEMA_VERSION,
            "checkedBy": VERSION,  # this release can load the records without checking them again
            "epoch": snapshot.epoch,
            "revision": state.revision,
            "changed": snapshot.revision,
            "changedAt": snapshot.changed_at,
            "knownAt": max(0.0, time.time() - state.age),
            "flags": len(flags),
            "edits": {segment.key: segment.edits for segment in segments if segment.edits},
            "unreadable": sorted(snapshot.unreadable),
        }
        lines, digest = [json.dumps(head).encode(), *flags, *(segment.record for segment in segments)], hashlib.sha256()
        for chunk in paced(_joined(lines)):
            digest.update(chunk)
        if os.getpid() != process:  # with gevent, a child of a fork continues here, without the lock
            return
        # Unbuffered, because a forked child could flush the buffer a second time.
        with open(f"{self.path}.new", "wb", buffering=0, opener=_private) as file:
            for rest in paced(_joined([_FORMAT + digest.hexdigest().encode(), *lines])):
                while rest and os.getpid() == process:  # a child would share the file offset
                    rest = rest[file.write(rest) :]
            os.fsync(file.fileno())
        if os.getpid() == process:
            os.replace(file.name, self.path)


def _joined(lines: Iterable[bytes]) -> Iterator[memoryview]:
    """Yield the lines, separated by newlines, in chunks."""
    batch: list[bytes] = []
    size = 0
    for line in lines:
        if size >= _BATCH:
            yield from chunks(b"\n".join(batch))
            batch, size = [b""], 0
        batch.append(line)
        size += len(line)
    yield from chunks(b"\n".join(batch))


def _private(path: str, flags: int) -> int:
    return os.open(path, flags | getattr(os, "O_NOFOLLOW", 0), 0o600)  # segments contain user IDs


def _age(head: Fields) -> float:
    age = time.time() - get(head, "knownAt", float)
    return math.inf if age < -_CLOCK_SLACK else max(0.0, age)
