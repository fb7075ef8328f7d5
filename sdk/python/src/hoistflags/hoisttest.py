"""An in-memory client for application tests, which needs no server.

flags = Flags().load("flags.json").set("new-checkout", True)
shop = Shop(flags)
flags.set("new-checkout", False)  # seen by the next evaluation
"""

import json
import math
import os
import threading
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, TypeVar

from ._client import Client
from ._evaluator import Context, Draft, Flag, Segment
from ._evaluator.values import type_name
from ._getters import Exposure
from ._live import Live, State
from ._offline import read_offline_file

__all__ = ["Flags", "Tracked"]

T = TypeVar("T", Flag, Segment)

_REMEDY = "expected a definition as in the file of hoist export --format sdk --from FOLDER, which load() reads"


class Tracked(NamedTuple):
    """The arguments of one call of track."""

    event: str
    context: Context
    value: float


class Flags(Client):
    """A real Client whose flags the test sets. It is always ready and never stale, and instances share no state."""

    def __init__(self) -> None:
        self.exposures: list[Exposure] = []  # all evaluations, oldest first
        self.tracked: list[Tracked] = []  # all calls of track, oldest first
        self._loaded: dict[str, dict[str, Any]] = {}  # the definitions of the flags from files, by key
        self._changing = threading.Lock()
        self._setup(Live(stale_after=math.inf), None, "serve", [self.exposures.append])
        self._change()

    def load(self, path: str | os.PathLike[str]) -> "Flags":
        """Add the flags and segments of a file from `hoist export --format sdk`. An unusable file raises ValueError."""
        snapshot = read_offline_file(path, "").snapshot
        self._loaded.update({key: json.loads(record.body) for key, record in snapshot.flags.items()})
        return self._change(*snapshot.load(snapshot.flags), *filter(None, (record.load() for record in snapshot.segments.values())))

    def set(self, key: str, value: bool | str | float | Mapping[str, object]) -> "Flags":
        """Make a flag serve one value to all users. It is client-visible, and its variant is named "set".

        A flag from load keeps its type, its visibility, and the name of the variant with that value, which prerequisites refer to.
        """
        if not isinstance(value, (bool, str, int, float, Mapping)):
            raise TypeError(f"flag {key!r}: invalid value {value!r}: expected a bool, a str, a number or a dict")
        loaded = self._loaded.get(key, {"clientVisible": True})
        if loaded.get("type") not in (None, type_name(value)):
            raise TypeError(f"flag {key!r}: invalid value {value!r}: expected the type {loaded['type']}, as in the loaded file")
        name = next((variant["key"] for variant in loaded.get("variants", ()) if variant.get("value") == value), "set")
        serving = {"enabled": True, "variants": [{"key": name, "value": value}], "default": {"variant": name}}
        return self.define({"key": key, "clientVisible": loaded.get("clientVisible", False), **serving})

    def define(self, definition: str | Mapping[str, object]) -> "Flags":
        """Set a flag, as a dict or JSON in the format of the file that load reads. That is not the format of flag files."""
        return self._change(_compile(Flag, definition))

    def define_segment(self, definition: str | Mapping[str, object]) -> "Flags":
        """Like define, for a segment."""
        return self._change(_compile(Segment, definition))

    def remove(self, key: str) -> "Flags":
        """Remove a flag."""
        return self._change(remove=key)

    def _change(self, *definitions: Flag | Segment, remove: str = "") -> "Flags":
        if not all(definition.key for definition in definitions):
            raise ValueError("the definition has no key")
        with self._changing:
            before = self._live.state.snapshot
            draft = Draft(before)
            draft.remove(Flag, remove)
            for definition in definitions:
                draft.put_compiled(definition)
            after = draft.finish("test", before.revision + 1)
            self._live.restore(State(after, after.revision, known_at=math.inf, connected=True))
        return self

    def _track(self, event: str, context: Context, value: float) -> None:
        self.tracked.append(Tracked(event, dict(context), value))


def _compile(kind: Callable[[bytes], T], definition: str | Mapping[str, object]) -> T:
    try:
        return kind(_record(definition))
    except ValueError as error:
        raise ValueError(f"{error}; {_REMEDY}") from None


def _record(definition: str | Mapping[str, object]) -> bytes:
    """Encode a definition as a server would, so 3.0 becomes 3."""

    def number(text: str) -> float:
        return int(value) if (value := float(text)).is_integer() else value

    text = definition if isinstance(definition, str) else json.dumps(definition, default=dict)
    return json.dumps(json.loads(text.removeprefix("\ufeff"), parse_float=number), allow_nan=False).encode()
