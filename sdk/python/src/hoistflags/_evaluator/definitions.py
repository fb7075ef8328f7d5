"""Immutable flags and segments, compiled from the JSON that servers send. An unreadable definition raises ValueError."""

from bisect import bisect_right
from collections.abc import Mapping
from copy import copy
from dataclasses import dataclass
from types import MappingProxyType
from typing import Literal, TypeAlias

from .._json import Fields, each, get, only, parse
from .._pacing import paced
from .clauses import Clause, references
from .hashes import UNITS, salted, unit_start
from .members import parse_segment
from .values import TARGETING_KEY, Context, Scalar, selector

SCHEMA_VERSION = 13
"""The newest schema version of definitions that this package reads. Servers withhold definitions that need a newer version."""

Reason: TypeAlias = Literal["STATIC", "DEFAULT", "TARGETING_MATCH", "SPLIT", "DISABLED", "PREREQUISITE_FAILED", "ERROR"]
ErrorCode: TypeAlias = Literal[
    "FLAG_NOT_FOUND", "TARGETING_KEY_MISSING", "INVALID_CONTEXT", "TYPE_MISMATCH", "PROVIDER_NOT_READY", "GENERAL"
]

_UNUSED = {"name", "description", "owner", "tags", "annotations", "temporary", "expires", "type"}
_FLAG = {
    "key",
    "kind",
    "metadata",
    "archived",
    "clientVisible",
    "value",
    "enabled",
    "variants",
    "off",
    "prerequisites",
    "rules",
    "default",
} | _UNUSED
_SEGMENT = {"key", "name", "description", "annotations", "by", "include", "exclude", "rules"}
_RULE = {"id", "description", "if", "then"}
_SERVE = {"variant", "split", "label"}
_SPLIT = {"by", "salt", "hash", "missing", "weights", "ranges"}

EXPERIMENT = "experiment/"  # the label prefix of results that an experiment decided
COUNTED = "+requests"  # the label suffix of results under which requests are counted
NO_METADATA: Mapping[str, Scalar] = MappingProxyType({})


@dataclass(slots=True)
class Result:
    """An evaluation result. It is created when the flag is compiled and shared by all evaluations that return it."""

    reason: Reason
    value: object = None  # None: the caller's default
    variant: str = ""
    rule_id: str = ""
    label: str = ""
    error_code: ErrorCode | None = None
    error: str = ""


def _clauses(rule: Fields) -> tuple[Clause, ...]:
    only(rule, _RULE)
    return tuple(map(Clause, each(rule, "if", dict)))


class _Variants:
    """Builds the results for the variants of one flag."""

    def __init__(self, flag: Fields) -> None:
        self.flag_key = get(flag, "key", str)
        self._values = {get(variant, "key", str): variant.get("value") for variant in each(flag, "variants", dict)}

    def result(self, variant: str, reason: Reason, rule_id: str = "", label: str = "") -> Result:
        if variant and variant not in self._values:
            raise ValueError(f"unknown variant {variant!r:.40}")
        return Result(reason, self._values.get(variant), variant, rule_id, label)

    def serve(self, serve: Fields, reason: Reason, rule_id: str = "") -> "Result | Split":
        only(serve, _SERVE)
        variant, split, label = get(serve, "variant", str), get(serve, "split", dict), get(serve, "label", str)
        if bool(variant) == bool(split):
            raise ValueError(f"{f'rule {rule_id!r}' if rule_id else 'default'} must serve either a variant or a split")
        return Split(split, self, rule_id, label) if split else self.result(variant, reason, rule_id, label)


class Split:
    """Assigns users to variants by the hash of an attribute."""

    __slots__ = ("_hash", "_missing", "_results", "_starts", "by", "first_variant", "label")

    def __init__(self, fields: Fields, variants: _Variants, rule_id: str, label: str) -> None:
        only(fields, _SPLIT)
        self.by, self.label = selector(get(fields, "by", str) or TARGETING_KEY), label
        self._hash = salted(get(fields, "hash", str), get(fields, "salt", str) or f"{variants.flag_key}/{rule_id or 'default'}")
        weights = each(fields, "weights", dict)
        self.first_variant = get(weights[0], "variant", str) if weights else ""  # the candidate of a rollout
        missing = get(fields, "missing", str)
        self._missing = variants.result(missing, "TARGETING_MATCH" if rule_id else "DEFAULT", rule_id, label) if missing else None
        pieces = _pieces(fields)
        if not pieces or pieces[0][0] != 0:
            raise ValueError("the ranges of a split do not begin at 0")
        self._starts = tuple(start for start, _ in pieces)
        self._results = tuple(variants.result(variant, "SPLIT", rule_id, label) if variant else None for _, variant in pieces)

    def place(self, context: Context) -> Result | None:
        """Return the result for a context, or None if it has no key or its bucket falls through to the next rule."""
        at = self._hash(self.by.find(context))
        return self._missing if at is None else self._results[bisect_right(self._starts, at) - 1]

    def lacking(self) -> Result:
        """Return the error for a context without a key."""
        code: ErrorCode = "TARGETING_KEY_MISSING" if self.by.name == TARGETING_KEY and not self.by.steps else "INVALID_CONTEXT"
        problem = "empty; in a dict, targeting_key is not that key" if code == "TARGETING_KEY_MISSING" else "not a str, int or bool"
        return Result("ERROR", error_code=code, error=f"a split needs {self.by.reference!r}, which is missing or {problem}")


def _pieces(split: Fields) -> list[tuple[int, str]]:
    """Return each range's first hash and variant, sorted. Without stored ranges, use the layout that a server would first assign."""
    if ranges := each(split, "ranges", dict):
        return sorted((get(r, "from", int), get(r, "variant", str)) for r in ranges if get(r, "from", int) != get(r, "to", int))
    pieces, unit = [], 0
    for share in each(split, "weights", dict):
        if weight := get(share, "weight", int):
            pieces.append((unit_start(unit), get(share, "variant", str)))
            unit += weight
    if unit != UNITS:
        raise ValueError(f"weights add up to {unit}, not {UNITS}; they count thousandths of a percent")
    return pieces


class Flag:
    """A compiled flag."""

    __slots__ = (
        "archived",
        "client_visible",
        "constant",
        "default",
        "enabled",
        "key",
        "killed",
        "metadata",
        "prerequisites",
        "record",
        "references",
        "rules",
        "unmet",
    )

    def __init__(self, record: bytes) -> None:
        fields = parse(record)
        only(fields, _FLAG)
        self.record, self.key, self.archived = record, get(fields, "key", str), get(fields, "archived", bool)
        self.client_visible = get(fields, "clientVisible", bool) and not self.archived
        metadata = get(fields, "metadata", dict)
        self.metadata: Mapping[str, Scalar] = MappingProxyType(metadata) if metadata else NO_METADATA
        self.enabled = False  # whether it can satisfy a prerequisite: enabled and not killed
        self.killed = False
        self.prerequisites: tuple[tuple[str, list[str]], ...] = ()
        self.unmet: Result | None = None  # served when a prerequisite is not met
        self.rules: tuple[tuple[tuple[Clause, ...], Result | Split], ...] = ()
        self.default = self._compile(fields)
        self.references = self._references()
        # The result for every context, if it does not depend on the context.
        self.constant = self.default if isinstance(self.default, Result) and not self.rules and not self.prerequisites else None

    def _compile(self, fields: Fields) -> Result | Split:
        kind = get(fields, "kind", str)
        if kind == "config":
            return Result("STATIC", fields.get("value"))
        if kind not in ("", "flag"):
            raise ValueError(f"unknown kind {kind!r:.40}")
        variants, off, default = _Variants(fields), get(fields, "off", str), get(fields, "default", dict)
        if not get(fields, "enabled", bool):
            return variants.result(off, "DISABLED")
        self.killed = default.get("label") == "kill"
        self.enabled = not self.killed
        self.prerequisites = tuple((get(p, "flag", str), each(p, "variants", str)) for p in each(fields, "prerequisites", dict))
        if self.prerequisites:
            self.unmet = variants.result(off, "PREREQUISITE_FAILED")
        self.rules = tuple(
            (_clauses(rule), variants.serve(get(rule, "then", dict), "TARGETING_MATCH", get(rule, "id", str)))
            for rule in each(fields, "rules", dict)
        )
        return variants.serve(default, "DEFAULT" if self.rules or self.prerequisites else "STATIC")

    def _references(self) -> tuple[str, ...]:
        return *(key for key, _ in self.prerequisites), *references(clause for clauses, _ in self.rules for clause in clauses)

    def find_split(self, label: str) -> Split | None:
        """Return the first split with this label."""
        for _, serve in self.rules:
            if serve.label == label and isinstance(serve, Split):
                return serve
        return self.default if self.default.label == label and isinstance(self.default, Split) else None

    def splits(self) -> list[Split]:
        """Return the splits of its rules and of its default."""
        return [serve for _, serve in (*self.rules, ((), self.default)) if isinstance(serve, Split)]


class Segment:
    """A compiled segment: an include list, an exclude list, and rules of which one must match."""

    __slots__ = ("by", "edits", "exclude", "include", "included", "key", "record", "references", "rules")

    def __init__(self, record: bytes) -> None:
        fields, self.include, self.exclude = parse_segment(record)
        only(fields, _SEGMENT)
        self.record, self.key = record, get(fields, "key", str)
        self.by = selector(get(fields, "by", str) or TARGETING_KEY)
        self.rules = tuple(map(_clauses, each(fields, "rules", dict)))
        self.references = tuple(references(clause for clauses in self.rules for clause in clauses))
        # The include list may have a million keys that change one at a time, so edits since the record are kept in an overlay.
        self.edits: dict[str, bool] = {}
        self.included = sum(map(len, self.include))  # the size of the include list, with the edits applied

    def includes(self, key: str) -> bool:
        """Return whether a key is on the include list."""
        if key in self.edits:
            return self.edits[key]
        for part in self.include:  # noqa: SIM110 - a generator would slow down every evaluation
            if key in part:
                return True
        return False

    def edited(self, listed: Mapping[str, bool]) -> "Segment":
        """Return a copy with keys added to the include list (True) or removed from it (False)."""
        after = copy(self)
        after.edits = self.edits.copy()
        for key, wanted in paced(listed.items()):
            after.included += wanted - self.includes(key)
            if wanted == any(key in part for part in self.include):
                after.edits.pop(key, None)
            else:
                after.edits[key] = wanted
        return after
