"""An in-memory client for application tests, which needs no server.

flags = Flags().set("new-checkout", True)
shop = Shop(flags)
flags.set("new-checkout", False)  # seen by the next evaluation
"""

import json
import math
import threading
from collections.abc import Mapping
from typing import NamedTuple

from ._client import Client
from ._evaluator import Context, Draft, Flag, Segment
from ._getters import Exposure
from ._live import Live, State

__all__ = ["Flags", "Tracked"]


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
        self._changing = threading.Lock()
        self._setup(Live(stale_after=math.inf), None, "serve", [self.exposures.append])
        self._change()

    def set(self, key: str, value: bool | str | float | Mapping[str, object]) -> "Flags":
        """Make a flag serve one value to all users. It is client-visible, and its variant is named "set"."""
        if not isinstance(value, (bool, str, int, float, Mapping)):
            raise TypeError(f"flag {key!r}: invalid value {value!r}: expected a bool, a str, a number or a dict")
        variants = [{"key": "set", "value": value}]
        return self.define({"key": key, "enabled": True, "clientVisible": True, "variants": variants, "default": {"variant": "set"}})

    def define(self, definition: str | Mapping[str, object]) -> "Flags":
        """Set any flag definition, as a dict or JSON in the format of flag files."""
        return self._change(put=Flag(_record(definition)))

    def define_segment(self, definition: str | Mapping[str, object]) -> "Flags":
        """Like define, for a segment."""
        return self._change(put=Segment(_record(definition)))

    def remove(self, key: str) -> "Flags":
        """Remove a flag."""
        return self._change(remove=key)

    def _change(self, put: Flag | Segment | None = None, remove: str = "") -> "Flags":
        if put and not put.key:
            raise ValueError("the definition has no key")
        with self._changing:
            before = self._live.state.snapshot
            draft = Draft(before)
            draft.remove(Flag, remove)
            if put:
                draft.put_compiled(put)
            after = draft.finish("test", before.revision + 1)
            self._live.restore(State(after, after.revision, known_at=math.inf, connected=True))
        return self

    def _track(self, event: str, context: Context, value: float) -> None:
        self.tracked.append(Tracked(event, dict(context), value))


def _record(definition: str | Mapping[str, object]) -> bytes:
    """Encode a definition as a server would, so 3.0 becomes 3."""

    def number(text: str) -> float:
        return int(value) if (value := float(text)).is_integer() else value

    text = definition if isinstance(definition, str) else json.dumps(definition, default=dict)
    return json.dumps(json.loads(text.removeprefix("\ufeff"), parse_float=number), allow_nan=False).encode()
