"""Definitions as servers send them. They are compiled on demand."""

import logging
from collections.abc import Collection
from typing import Generic, TypeVar

from .clauses import segment_name
from .definitions import Flag, Segment

Item = TypeVar("Item", Flag, Segment)

log = logging.getLogger("hoistflags")

_FEW_NAMES = 64  # searching a body for more names takes about as long as compiling it


class Record(Generic[Item]):
    """One version of a flag or segment.

    Any thread may call any method without a lock: compilation is deterministic, so a race only repeats work.
    """

    __slots__ = ("_references", "body", "compiled", "eager", "key", "kind", "previous", "readable")

    def __init__(self, kind: type[Item], key: str, body: bytes, previous: "Record[Item] | None" = None, eager: bool = False) -> None:
        self.kind: type[Item] = kind
        self.key, self.body = key, body
        self.previous: Record[Item] | None = previous  # served instead if this version is unreadable; dropped once it proves readable
        self.eager = eager  # it must be compiled before it is served
        self.readable: bool | None = None  # None until it is checked
        self.compiled: Item | None = None  # kept only if it is eager or was evaluated, because the garbage collector must traverse it
        self._references: tuple[str, ...] | None = None

    @classmethod
    def of(cls, item: Item) -> "Record[Item]":
        """Return the record of a compiled definition."""
        record = cls(type(item), item.key, item.record)
        record.compiled, record.readable = item, True
        return record

    @property
    def name(self) -> str:
        """The name in the namespace that flags and segments share."""
        return self.key if self.kind is Flag else segment_name(self.key)

    @property
    def edits(self) -> dict[str, bool]:
        """The member edits that were applied after the body; see Segment.edits."""
        return self.compiled.edits if isinstance(self.compiled, Segment) else {}

    def load(self) -> Item | None:
        """Return the definition to serve: this version, or else the last readable one. It stays compiled."""
        record: Record[Item] | None = self
        while record:
            previous = record.previous  # read first, because another thread may check the record meanwhile
            if item := record.compiled or record.peek():
                record.compiled = item
                return item
            record = previous
        return None

    def peek(self) -> Item | None:
        """Return this version without keeping it compiled, or None if it is unreadable."""
        if self.compiled or self.readable is False:
            return self.compiled
        try:
            return self.kind(self.body)
        except Exception:
            if self.readable:  # the cause is not the definition, so an older version must not replace it
                raise
            return None

    def check(self) -> bool:
        """Return whether this version is readable. If it is not, also find the last readable version."""
        record: Record[Item] | None = self
        while record and not record._check_version():
            record = record.previous
        if record is self:
            return True
        self.previous = record
        return False

    def _check_version(self) -> bool:
        if self.readable is None or (self.readable and self.eager and not self.compiled):
            try:
                item = self.compiled or self.kind(self.body)
            except Exception as error:  # noqa: BLE001 - whatever a server sends, the other records must still be served
                log.debug("%r cannot be read: %s", self.name, error)
                self.readable = False
            else:
                if self.eager:
                    self.compiled = item
                self.readable, self.previous = True, None
        return bool(self.readable)

    def latest(self) -> "Record[Item] | None":
        """Return the newest version that is not known to be unreadable."""
        record: Record[Item] | None = self
        while record and record.readable is False:
            record = record.previous
        return record

    def refers_to(self, names: Collection[str]) -> bool:
        """Return whether a version that may be served references one of the names. Most bodies are ruled out without compiling them."""
        record: Record[Item] | None = self
        while record:
            previous = record.previous
            if record._references is None and record._may_refer_to(names):
                item = record.peek()
                record._references = item.references if item else ()
            if record._references and any(name in names for name in record._references):
                return True
            record = previous
        return False

    def _may_refer_to(self, names: Collection[str]) -> bool:
        if self.compiled:
            return True
        if b'"segment"' not in self.body and b'"prerequisite' not in self.body:
            self._references = ()
            return False
        return len(names) > _FEW_NAMES or any(f'"{name.rpartition("/")[2]}"'.encode() in self.body for name in names)
