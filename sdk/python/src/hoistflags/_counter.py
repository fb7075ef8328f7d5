"""Counts evaluations for usage reports, exactly, in bounded memory and without a lock."""

import base64
import itertools
import json
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from typing import TypeAlias

from ._evaluator import TARGETING_KEY, Context, scalar, utf8
from ._evaluator.values import as_list, as_mapping, long_integer, type_name
from ._json import Fields

# The limits are those of ApplicationUsage in sync.proto, except that JSON fits fewer counts into a request.
_MAX_VARIANTS = 100_000
_COUNTS_PER_BATCH = 1000
_MAX_UNKNOWN_KEYS = 100
_MAX_KEY_BYTES = 256
_MAX_ATTRIBUTES = 200
_MAX_ATTRIBUTE_BYTES = 128
_MAX_CONTEXTS = 100
_MAX_CONTEXT_BYTES = 2048
_SAMPLE_ATTEMPTS = 2000  # the evaluations per report that may pay for sampling; a context that is too large counts as a hundred
# The first contexts of each variant are inspected, and then a sample. The interval is a prime, to avoid call sites that alternate.
_INSPECT_FIRST = 32
_INSPECT_EVERY = 127

_Key: TypeAlias = tuple[str, str] | str | None  # a flag and its variant, an unknown key, or None for what exceeded a limit


class Counter:
    """Any thread may count, and one at a time may take. Each count is an itertools.count, because `next` is atomic and `+=` is not."""

    def __init__(self, sample_contexts: bool, on_new_cell: Callable[[], None] | None = None) -> None:
        self._sample_contexts, self._on_new_cell = sample_contexts, on_new_cell
        self._current = _Interval(sample_contexts)
        self._late: deque[_Interval] = deque()  # intervals that a thread counted in after take had replaced them

    def count(self, key: object, variant: str | None, context: Context | None) -> None:
        """Count an evaluation. variant is empty if none was served, and None if the key names no flag. It never raises."""
        interval = self._current
        name: _Key = "(not a string)" if not isinstance(key, str) else key if variant is None else (key, variant)
        number = next(interval.cells.get(name) or self._add_cell(interval, name))
        if context is not None:
            if number <= _INSPECT_FIRST or number % _INSPECT_EVERY == 0:
                interval.inspect(context)
            if interval.attempts > 0 and variant is not None:
                interval.sample(context)
        if interval is not self._current:
            self._late.append(interval)

    def _add_cell(self, interval: "_Interval", name: _Key) -> Iterator[int]:
        if self._on_new_cell:
            self._on_new_cell()
        return interval.add_cell(name)

    def take(self) -> list[Fields]:
        """Return what was counted since the last call, as ApplicationUsage messages that each fit into a report."""
        intervals = [self._current]
        self._current = _Interval(self._sample_contexts)
        intervals += [self._late.popleft() for _ in range(len(self._late))]
        return [part for interval in intervals for part in interval.take()]


class _Interval:
    """The evaluations between two reports. Threads that race can exceed a limit by one entry each."""

    def __init__(self, sample_contexts: bool) -> None:
        self.cells: dict[_Key, Iterator[int]] = {None: itertools.count(1)}
        self.attempts = _SAMPLE_ATTEMPTS if sample_contexts else 0
        self._taken: dict[_Key, int] = {}  # the value of each cell at the last take
        self._unknown: set[str] = set()
        self._attributes: dict[str, set[str]] = {}  # top-level attributes only, because the keys of nested objects can be data
        self._truncated = False
        self._contexts: dict[object, bytes] = {}  # of the first distinct users; the choice must not depend on the variant served

    def add_cell(self, name: _Key) -> Iterator[int]:
        """Return the cell for a name that has none."""
        if isinstance(name, str):
            name = clip(name, _MAX_KEY_BYTES)
            if name not in self._unknown and len(self._unknown) >= _MAX_UNKNOWN_KEYS:
                return self.cells[None]
            self._unknown.add(name)
        elif len(self.cells) > _MAX_VARIANTS:
            return self.cells[None]
        return self.cells.setdefault(name, itertools.count(1))

    def inspect(self, context: Context) -> None:
        """Record the names and types of a context's attributes."""
        try:
            for name, value in context.items() if isinstance(context, Mapping) else ():
                if not isinstance(name, str) or not (kind := type_name(value)):
                    continue
                if name in self._attributes or (len(self._attributes) < _MAX_ATTRIBUTES and clip(name, _MAX_ATTRIBUTE_BYTES) == name):
                    self._attributes.setdefault(name, set()).add(kind)
                else:
                    self._truncated = True
        except Exception:  # noqa: BLE001 - a context can be any mapping, and must not fail an evaluation that did not need it
            self._truncated = True

    def sample(self, context: Context) -> None:
        """Keep a context for the impact preview."""
        self.attempts -= 1
        try:
            key = context.get(TARGETING_KEY)
            if not context or key in self._contexts or not isinstance(key, str | None):
                return
            text = utf8(json.dumps(context, default=_plain, allow_nan=False, ensure_ascii=False, separators=(",", ":")))
        except Exception:  # noqa: BLE001 - it has no JSON form, so the preview could not evaluate it
            text = b""
        if not text or len(text) > _MAX_CONTEXT_BYTES:
            self.attempts -= 100
        elif len(self._contexts) < _MAX_CONTEXTS:
            self._contexts[key or text] = text
        else:
            self.attempts = 0

    def take(self) -> list[Fields]:
        """Return what was counted since the last call."""
        new: dict[_Key, int] = {}
        for name, cell in self.cells.copy().items():
            value = next(cell)  # reading a cell increments it
            new[name], self._taken[name] = value - 1 - self._taken.get(name, 0), value
        if not any(new.values()):
            return []
        counts = [{"flag": name[0], "variant": name[1], "count": n} for name, n in new.items() if n and isinstance(name, tuple)]
        first: Fields = {
            "counts": counts[:_COUNTS_PER_BATCH],
            "unknownKeys": [{"key": name, "count": n} for name, n in new.items() if n and isinstance(name, str)],
            "droppedEvaluations": new[None],
            "attributes": [{"name": name, "types": sorted(types.copy())} for name, types in self._attributes.copy().items()],
            "attributesTruncated": self._truncated,
            "sampledContexts": [base64.b64encode(text).decode() for text in self._contexts.copy().values()],
        }
        rest: list[Fields] = [
            {"counts": counts[i : i + _COUNTS_PER_BATCH]} for i in range(_COUNTS_PER_BATCH, len(counts), _COUNTS_PER_BATCH)
        ]
        return [first, *rest]


def _plain(value: object) -> object:
    """Convert a value that json does not know, as the evaluator does."""
    if (members := as_mapping(value)) is not None:
        return dict(members)
    if (elements := as_list(value)) is not None:
        return list(elements)
    return int(digits) if (digits := long_integer(value)) else scalar(value)


def clip(text: str, limit: int) -> str:
    """Return the text as valid UTF-8 of at most limit bytes."""
    return utf8(text[:limit])[:limit].decode(errors="ignore")
