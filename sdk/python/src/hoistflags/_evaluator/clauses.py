"""Compiled rule clauses."""

from collections.abc import Iterable, Iterator

from .._json import Fields, each, get, only
from .hashes import buckets_long_ids
from .operators import matcher_of
from .values import TARGETING_KEY, as_list, long_integer, scalar, selector

_MEMBERS = {"attribute", "operator", "values", "negate", "ifMissing", "coerce", "ignoreCase", "salt", "hash", "as", "scalar", "clauses"}
_WITHOUT_ATTRIBUTE = {"segment", "any", "all"}
_WITHOUT_MATCHER = {"exists", "prerequisite", "type", "some"} | _WITHOUT_ATTRIBUTE
_MAX_DEPTH = 8


class Clause:
    """One compiled clause."""

    __slots__ = ("_coerce", "_scalar", "_sized", "_takes_long_ids", "by", "clauses", "if_missing", "keys", "matcher", "negate", "operator")

    def __init__(self, fields: Fields, depth: int = 0) -> None:
        only(fields, _MEMBERS)
        if depth > _MAX_DEPTH:
            raise ValueError(f"clauses nest at most {_MAX_DEPTH} levels")
        self.operator = get(fields, "operator", str)
        self.matcher = None if self.operator in _WITHOUT_MATCHER else matcher_of(fields)
        self.keys = () if self.matcher else tuple(each(fields, "values", str))  # segment keys, variant keys or type names
        self.clauses = tuple(Clause(inner, depth + 1) for inner in each(fields, "clauses", dict))  # nested in any, all, some
        self.by = selector(TARGETING_KEY if self.operator in _WITHOUT_ATTRIBUTE else get(fields, "attribute", str))
        self.negate, self.if_missing = get(fields, "negate", bool), get(fields, "ifMissing", bool)
        self._scalar, self._sized = get(fields, "scalar", bool), fields.get("as") == "size"
        self._coerce = get(fields, "coerce", bool)
        self._takes_long_ids = self._coerce or (self.operator == "share" and buckets_long_ids(get(fields, "hash", str)))

    def compare(self, attribute: object) -> bool | None:
        """Apply the matcher. A list matches if any element does. Return None if neither the value nor any element is usable."""
        assert self.matcher
        if attribute is None:
            return None
        if (elements := as_list(attribute)) is None:
            if (value := scalar(attribute)) is None and self._takes_long_ids:
                value = long_integer(attribute) or None
            return None if value is None or self._sized else self.matcher(value)
        if self._sized:
            return self.matcher(float(len(elements)))
        found = None
        for element in () if self._scalar else elements:
            if (value := scalar(element)) is None and self._coerce:
                value = long_integer(element) or None
            if value is not None and (fits := self.matcher(value)) is not None:
                if fits:
                    return True
                found = False
        return found


def segment_name(key: str) -> str:
    """Return a segment's name in the namespace shared with flags, whose keys cannot contain a slash."""
    return f"segment/{key}"


def references(clauses: Iterable[Clause]) -> Iterator[str]:
    """Yield the names of the flags and segments that the clauses reference."""
    for clause in clauses:
        if clause.operator == "segment":
            yield from map(segment_name, clause.keys)
        elif clause.operator == "prerequisite":
            yield clause.by.reference
        yield from references(clause.clauses)
