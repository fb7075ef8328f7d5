"""One evaluation: prerequisites, then rules, then the default."""

from .clauses import Clause
from .definitions import Flag, Result, Segment
from .records import Record
from .snapshot import Snapshot
from .values import Context, as_list, key_text, type_name

# Servers reject cycles and deep chains. Beyond these limits, a prerequisite is unmet and a context is not a segment member.
_MAX_FLAG_DEPTH = 8
_MAX_SEGMENT_DEPTH = 4
_MAX_VISITS = 20_000


class Evaluation:
    """The state of one evaluation across the flags and segments that it references.

    `depth` is the prerequisite nesting depth of the current flag, and `level` the segment nesting depth of a clause.
    """

    __slots__ = ("_context", "_snapshot", "_visits", "prerequisites", "unsupported")

    def __init__(self, snapshot: Snapshot, context: Context) -> None:
        self._snapshot, self._context, self._visits = snapshot, context, 0
        self.prerequisites: tuple[tuple[Flag, Result], ...] = ()  # evaluated prerequisites whose result has a label
        self.unsupported: tuple[str, str] | None = None  # the name and type of an attribute that has no JSON equivalent

    def flag(self, flag: Flag, depth: int = 0) -> Result:
        """Return what a flag serves."""
        if flag.unmet and not self._prerequisites_met(flag, depth):
            return flag.unmet
        for clauses, serve in flag.rules:
            if self._match(clauses, depth, 0) and (result := serve if isinstance(serve, Result) else serve.place(self._context)):
                return result
        serve = flag.default
        return serve if isinstance(serve, Result) else serve.place(self._context) or serve.lacking()

    def _prerequisites_met(self, flag: Flag, depth: int) -> bool:
        return all((result := self._other_flag(key, depth)) and result.variant in variants for key, variants in flag.prerequisites)

    def _other_flag(self, key: str, depth: int) -> Result | None:
        record = self._snapshot.flags.get(key)
        flag = (record.compiled or record.load()) if record else None
        if flag is None or not flag.enabled or flag.archived or depth >= _MAX_FLAG_DEPTH or not self._visit():
            return None
        result = self.flag(flag, depth + 1)
        if result.label and (flag, result) not in self.prerequisites:
            self.prerequisites += ((flag, result),)
        return result

    def _visit(self) -> bool:
        self._visits += 1
        return self._visits <= _MAX_VISITS

    def _match(self, clauses: tuple[Clause, ...], depth: int, level: int) -> bool:
        for clause in clauses:
            if matcher := clause.matcher:
                value = clause.by.find(self._context)
                found = matcher(value) if type(value) is str else clause.compare(value)
                if found is None and value is not None:
                    self._check_type(clause.by.reference, value)
            else:
                found = self._relation(clause, depth, level)
            # negate does not apply to a missing or unusable attribute.
            if not (clause.if_missing if found is None else found is not clause.negate):
                return False
        return True

    def _check_type(self, name: str, value: object) -> None:
        for element in as_list(value) or (value,):
            if element is not None and not type_name(element):
                self.unsupported = name, type(element).__name__

    def _relation(self, clause: Clause, depth: int, level: int) -> bool | None:
        if clause.operator == "segment":
            return any(self._is_member(self._snapshot.segments.get(key), depth, level) for key in clause.keys)
        if clause.operator == "prerequisite":
            result = self._other_flag(clause.by.reference, depth)
            return None if result is None or result.value is None else result.variant in clause.keys
        if clause.operator == "all":
            return self._match(clause.clauses, depth, level)
        if clause.operator == "any":
            return any(self._match((inner,), depth, level) for inner in clause.clauses)
        return self._inspect(clause, clause.by.find(self._context), depth, level)

    def _inspect(self, clause: Clause, value: object, depth: int, level: int) -> bool | None:
        if clause.operator == "exists":
            return value is not None
        if clause.operator == "type":
            return name in clause.keys if (name := type_name(value)) else None
        if (items := as_list(value)) is None:
            return None
        # Clauses inside `some` see one list element, as the attribute `item`.
        return any(Evaluation(self._snapshot, {"item": item})._match(clause.clauses, depth, level) for item in items if item is not None)

    def _is_member(self, record: Record[Segment] | None, depth: int, level: int) -> bool:
        segment = (record.compiled or record.load()) if record else None
        if segment is None or level >= _MAX_SEGMENT_DEPTH or not self._visit():
            return False
        if key := key_text(value := segment.by.find(self._context)):
            if segment.includes(key):
                return True
            for part in segment.exclude:
                if key in part:
                    return False
        elif value is not None:
            self._check_type(segment.by.reference, value)
        return any(self._match(clauses, depth, level + 1) for clauses in segment.rules)
