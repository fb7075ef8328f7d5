"""All definitions of an environment at one revision."""

import heapq
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import chain
from typing import TypeAlias

from .._pacing import paced
from .clauses import segment_name
from .definitions import Flag, Segment
from .records import Item, Record

AnyRecord: TypeAlias = Record[Flag] | Record[Segment]

_SORT_AT_ONCE = 5000  # keys


@dataclass(slots=True, eq=False)
class Backlog:
    """The records of one change that are still to be checked. Later snapshots share it until that is done."""

    records: list[AnyRecord]
    eager: list[AnyRecord]  # those that must be compiled before the change is served
    failed: list[AnyRecord] = field(default_factory=list)  # those that proved unreadable
    prepared: bool = False
    checked: bool = False


@dataclass(frozen=True, slots=True, eq=False)
class Snapshot:
    """An environment's definitions. What it serves never changes, so threads read it without a lock."""

    epoch: str = ""  # changes when the cluster is restored from a backup; empty before the first snapshot
    revision: int = 0  # the revision of the last change
    changed_at: int = 0  # leader time of its last change, unix ms; with the revision it identifies the content
    flags: dict[str, Record[Flag]] = field(default_factory=dict)
    segments: dict[str, Record[Segment]] = field(default_factory=dict)
    visible: dict[str, None] = field(default_factory=dict)  # the keys of flags that may be client-visible
    experiments: dict[str, None] = field(default_factory=dict)  # the keys of flags that may have an experiment
    counted: dict[str, None] = field(default_factory=dict)  # the keys of flags that may have a counted label
    known_unreadable: frozenset[str] = frozenset()  # without those that the backlogs find
    backlogs: tuple[Backlog, ...] = ()

    @property
    def size(self) -> int:
        """The number of flags and segments."""
        return len(self.flags) + len(self.segments)

    @property
    def prepared(self) -> bool:
        """Whether all eager records are compiled."""
        return all(backlog.prepared for backlog in self.backlogs)

    @property
    def checked(self) -> bool:
        """Whether unreadable is complete."""
        return all(backlog.checked for backlog in self.backlogs)

    @property
    def unreadable(self) -> frozenset[str]:
        """The names that only a newer release can read, as far as they are checked. Their last readable definitions are served."""
        found = [record.name for backlog in self.backlogs for record in backlog.failed if self._has(record)]
        return self.known_unreadable.union(found) if found else self.known_unreadable

    def prepare(self) -> Iterator[None]:
        """Compile the eager records, and yield after each. Like check, it skips replaced versions."""
        for backlog in self.backlogs:
            yield from self._check(backlog, backlog.eager)
            backlog.prepared = True

    def check(self) -> Iterator[None]:
        """Check all records, and yield after each.

        It skips versions that this snapshot has replaced. Afterwards, `checked` is therefore meaningless for earlier snapshots.
        """
        for backlog in self.backlogs:
            yield from self._check(backlog, backlog.records)
            backlog.prepared = backlog.checked = True

    def _check(self, backlog: Backlog, records: list[AnyRecord]) -> Iterator[None]:
        for record in records:
            if self._has(record) and not record.check():
                backlog.failed.append(record)
            yield

    def _has(self, record: AnyRecord) -> bool:
        return (self.flags if record.kind is Flag else self.segments).get(record.key) is record

    def load(self, keys: Iterable[str]) -> list[Flag]:
        """Return the compiled flags with these keys, without those that have no readable version."""
        return [flag for key in keys if (flag := self.flags[key].compiled or self.flags[key].load())]

    def touched_since(self, before: "Snapshot") -> tuple[str, ...]:
        """Return the sorted keys of flags that may evaluate differently: changed flags, and those that depend on a change."""
        if self.epoch != before.epoch:
            return _sorted(list(dict.fromkeys(paced(chain(before.flags, self.flags)))))
        keys = _changed(before.flags, self.flags)
        touched = keys | dict.fromkeys(map(segment_name, _changed(before.segments, self.segments)))
        latest = touched
        while latest:
            records: Iterable[AnyRecord] = chain(self.flags.values(), self.segments.values())
            latest = {record.name: None for record in paced(records) if record.name not in touched and record.refers_to(latest)}
            touched.update(latest)
        return _sorted([name for name in paced(touched) if name in keys or name in self.flags])


def _changed(old: dict[str, Record[Item]], new: dict[str, Record[Item]]) -> dict[str, None]:
    """Return the keys of the records that were added, removed or changed."""
    changed = {key: None for key, record in paced(new.items()) if old.get(key) is not record and _differ(old.get(key), record)}
    changed.update((key, None) for key, record in paced(old.items()) if key not in new and record.latest())
    return changed


def _differ(old: Record[Item] | None, new: Record[Item]) -> bool:
    before, after = old and old.latest(), new.latest()
    if not before or not after:
        return before is not after
    return before.body != after.body or before.edits != after.edits


def _sorted(keys: list[str]) -> tuple[str, ...]:
    """Sort in slices. One call of sorted would hold the GIL throughout."""
    runs = [sorted(keys[at : at + _SORT_AT_ONCE]) for at in paced(range(0, len(keys), _SORT_AT_ONCE))]
    return tuple(paced(heapq.merge(*runs)))
