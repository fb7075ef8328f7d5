"""Parses segments. A single call of json.loads for a million keys would hold the GIL for a long time, so lists are read in slices."""

import json
import re
from collections.abc import Iterator
from typing import TypeAlias

from .._json import Fields, each, parse
from .._pacing import paced

Members: TypeAlias = list[dict[str, None]]
"""A set of keys, in disjoint parts. Unlike with a set, the garbage collector does not visit a dict's keys, and they are freed faster."""

_LISTS = ("include", "exclude")
_SLICE = 32 << 10  # characters
_PART = 340_000  # keys; CPython resizes a dict at 349,525, which holds the GIL for about 25 ms
_DECODER = json.JSONDecoder()
_PUNCTUATION = re.compile(r"[ \t\r\n]*([{}:,]?)[ \t\r\n]*")
_BETWEEN_STRINGS = re.compile(r'", ?(?=")')


def parse_segment(record: bytes) -> tuple[Fields, Members, Members]:
    """Return a segment's fields, include list and exclude list."""
    fields, lists = (parse(record), {}) if len(record) <= _SLICE else _Reader(record.decode()).read()
    include, exclude = (lists.get(name) or [dict.fromkeys(each(fields, name, str))] for name in _LISTS)
    return fields, [*filter(None, include)], [*filter(None, exclude)]


class _Reader:
    """Reads the top-level object of a segment. The json module decodes all names and values."""

    def __init__(self, text: str) -> None:
        self._text, self._at = text, 0

    def read(self) -> tuple[Fields, dict[str, Members]]:
        """Return the lists of members separately from the other fields."""
        fields: Fields = {}
        lists: dict[str, Members] = {}
        self._expect("{")
        while True:
            name = self._value()
            self._expect(":")
            if not isinstance(name, str) or name in fields or name in lists:
                raise ValueError(f"invalid or repeated field name {name!r:.40}")
            if name in _LISTS and self._text.startswith("[", self._at):
                lists[name] = self._members(name)
            else:
                fields[name] = self._value()
            if self._expect(",", "}") == "}":
                break
        if self._at != len(self._text):
            raise ValueError(f"unexpected data at character {self._at}")
        return fields, lists

    def _members(self, name: str) -> Members:
        parts: Members = [{}]
        for listed in paced(self._slices()):
            if len(parts[-1]) >= _PART:
                parts.append({})
            keys = dict.fromkeys(each({name: listed}, name, str))
            for full in parts[:-1]:
                keys = {key: None for key in keys if key not in full}
            parts[-1].update(keys)
        return parts

    def _expect(self, *signs: str) -> str:
        found = _PUNCTUATION.match(self._text, self._at)
        if not found or found[1] not in signs:
            raise ValueError(f"expected {' or '.join(signs)} at character {self._at}")
        self._at = found.end()
        return found[1]

    def _value(self) -> object:
        value, self._at = _DECODER.raw_decode(self._text, self._at)
        return value

    def _slices(self) -> Iterator[object]:
        """Yield the list at the current position as several lists, and move past it."""
        text, start, size = self._text, self._at + 1, _SLICE
        while True:
            cut = _BETWEEN_STRINGS.search(text, start + size)
            piece = f"[{text[start : cut.start() + 1]}]" if cut else f"[{text[start:]}"
            try:
                keys, end = _DECODER.raw_decode(piece)
            except ValueError:
                if not cut:
                    raise
                size += size // 8 + 1  # the cut may have been inside a key
                continue
            yield keys
            if not cut or end < len(piece):  # the list's own bracket closed it
                self._at = start + end - 1
                return
            start, size = cut.end(), _SLICE
