"""Builds a snapshot from the previous one and the records of one change."""

from dataclasses import replace
from typing import TypeAlias

from .._pacing import paced
from .clauses import segment_name
from .definitions import COUNTED, EXPERIMENT, Flag, Segment
from .records import Item, Record
from .snapshot import Backlog, Snapshot

Kind: TypeAlias = type[Flag] | type[Segment] | None
"""The kind of a record. None is a kind of a later release."""

SMALL = 32 << 10
"""The size in bytes of definitions that compile within a few milliseconds."""

# Servers send canonical JSON, so a body without one of these strings does not have the feature.
_VISIBLE = b'"clientVisible"'
_EXPERIMENT = f'"{EXPERIMENT}'.encode()
_COUNTED = f'{COUNTED}"'.encode()
_BACKSLASH = ord("\\")


class Draft:
    """A snapshot under construction. It compiles only small changes, and leaves the rest in a Backlog."""

    def __init__(self, base: Snapshot, *, complete: bool = False, compile_visible: bool = False, checked: bool = False) -> None:
        """Begin a change.

        Args:
            base: the previous snapshot.
            complete: the records replace all definitions. The base then supplies only the last readable versions.
            compile_visible: client-visible flags count as being in use.
            checked: the bodies are known to be readable.
        """
        self._base, self._compile_visible, self._checked = base, compile_visible, checked
        self._backlogs = tuple(backlog for backlog in base.backlogs if not backlog.checked)  # before unreadable, so no result is lost
        kept = Snapshot() if complete else base
        self._flags, self._segments = kept.flags.copy(), kept.segments.copy()
        self._visible, self._experiments, self._counted = kept.visible.copy(), kept.experiments.copy(), kept.counted.copy()
        self._unreadable = set(kept.unreadable)
        self._backlog = Backlog([], [])
        self._size = self._eager_size = 0  # bytes in the backlog

    def put(self, kind: Kind, key: str, body: bytes | None) -> None:
        """Add or replace a definition. It has no body if it needs a newer schema version."""
        if kind is Flag:
            # An earlier version may be served instead of this one, so its features still count.
            visible = key in self._base.visible or (body is not None and _VISIBLE in body)
            if visible:
                self._visible[key] = None
            if key in self._base.experiments or (body is not None and _EXPERIMENT in body):
                self._experiments[key] = None
            if body is not None and _COUNTED in body:
                self._counted[key] = None
            elif self._counted:  # the label of an earlier version is of no use to the rollout
                self._counted.pop(key, None)
            eager = (visible and self._compile_visible) or (body is not None and _is_expensive(body))
            self._flags[key] = self._version(Flag, key, body, self._base.flags.get(key), eager)
        elif kind is Segment:
            self._segments[key] = self._version(Segment, key, body, self._base.segments.get(key), True)
        else:
            self._unreadable.add(_name(kind, key))

    def _version(self, kind: type[Item], key: str, body: bytes | None, old: Record[Item] | None, eager: bool) -> Record[Item]:
        if old and old.body == body and old.readable and not old.edits:
            return old
        previous = old and old.latest()
        if previous and (previous.eager or previous.compiled):  # it is in use
            eager = True
        record = Record(kind, key, body or b"", previous, eager)
        if self._unreadable:
            self._unreadable.discard(record.name)
        if body is None:
            record.readable = False
            self._unreadable.add(record.name)
        elif self._checked:
            record.readable = True
            if not eager:
                return record
        self._backlog.records.append(record)
        self._size += len(record.body)
        if eager:
            self._backlog.eager.append(record)
            self._eager_size += len(record.body)
        return record

    def put_compiled(self, item: Flag | Segment) -> None:
        """Add or replace a definition that is already compiled."""
        if isinstance(item, Segment):
            self._segments[item.key] = Record.of(item)
            return
        self._flags[item.key] = Record.of(item)
        if item.client_visible:
            self._visible[item.key] = None
        if _EXPERIMENT in item.record:
            self._experiments[item.key] = None
        if _COUNTED in item.record:
            self._counted[item.key] = None

    def put_unreadable(self, name: str) -> None:
        """Record that the newest version of a definition is unreadable. The version that was added, if any, is the last readable one."""
        self._unreadable.add(name)
        if "/" not in name:
            record = self._flags[name] = Record(Flag, name, b"", self._flags.get(name))
            record.readable = False
            self._backlog.records.append(record)

    def remove(self, kind: Kind, key: str) -> None:
        """Remove a definition, if it exists."""
        self._unreadable.discard(_name(kind, key))
        if kind is Flag:
            for keyed in (self._flags, self._visible, self._experiments, self._counted):
                keyed.pop(key, None)
        elif kind is Segment:
            self._segments.pop(key, None)

    def finish(self, epoch: str, revision: int, changed_at: int = 0) -> Snapshot:
        """Return the snapshot. The draft must not be used afterwards."""
        backlog = self._backlog
        new = Snapshot(
            epoch, revision, changed_at, self._flags, self._segments, self._visible, self._experiments, self._counted, backlogs=(backlog,)
        )
        for _ in paced(new.check() if self._size <= SMALL else new.prepare() if self._eager_size <= SMALL else ()):
            pass
        backlogs = self._backlogs if backlog.checked else (*self._backlogs, backlog)
        return replace(new, known_unreadable=new.unreadable | self._unreadable, backlogs=backlogs)


def _is_expensive(body: bytes) -> bool:
    r"""Return whether compiling a flag could delay an evaluation: it is large, or may have a pattern with a Unicode class (\p)."""
    return len(body) > SMALL or (_BACKSLASH in body and (rb"\p" in body or rb"\P" in body))


def _name(kind: Kind, key: str) -> str:
    return key if kind is Flag else segment_name(key) if kind is Segment else f"unknown/{key}"
