"""Conversion of Python values in a context to JSON scalars and strings."""

import math
import re
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from datetime import date, datetime, timezone
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from ipaddress import IPv4Address, IPv6Address
from numbers import Integral, Real
from typing import Any, TypeAlias
from uuid import UUID

Context: TypeAlias = Mapping[str, object]
"""An evaluation context: attributes by name, with the user's ID under "targetingKey"."""

Scalar: TypeAlias = str | bool | float

TARGETING_KEY = "targetingKey"
LISTS = (list, tuple, set, frozenset)
MAX_SAFE_INTEGER = 2**53 - 1
_ID_LIMIT = 10**20  # a long ID has at most 20 digits


class Selector:
    """A reference to an attribute: a plain name, or a JSON pointer."""

    __slots__ = ("name", "reference", "steps")

    def __init__(self, reference: str) -> None:
        if not reference:
            raise ValueError("a clause names no attribute")
        path = [step.replace("~1", "/").replace("~0", "~") for step in reference[1:].split("/")] if reference[0] == "/" else [reference]
        self.reference, self.name, self.steps = reference, path[0], tuple(path[1:])

    def find(self, context: Context) -> object:
        """Return the attribute, or None."""
        value = context.get(self.name)
        for step in self.steps:
            value = members.get(step) if (members := as_mapping(value)) else None
        return value


selector = lru_cache(maxsize=1024)(Selector)  # thousands of flags reference the same few attributes


def as_mapping(value: object) -> Context | None:
    """Return a mapping, or the fields of a dataclass or pydantic model. Return None for any other value."""
    if isinstance(value, Mapping):
        return value
    if isinstance(value, type):
        return None
    if is_dataclass(value):
        return {field.name: getattr(value, field.name, None) for field in fields(value)}
    model: Any = value
    if not hasattr(value, "__pydantic_fields_set__") and not hasattr(value, "__fields_set__"):
        return None
    return dict(model) | {name: getattr(value, name) for name in getattr(type(value), "model_computed_fields", ())}


def as_list(value: object) -> "list[object] | tuple[object, ...] | set[object] | frozenset[object] | None":
    """Return a collection, or the elements of a numpy array. Return None for any other value."""
    if isinstance(value, LISTS):
        return value
    array: Any = value
    return list(array) if _is_numpy(value) and getattr(value, "ndim", 0) > 0 else None


def _is_numpy(value: object) -> bool:
    return type(value).__module__ == "numpy"


def long_integer(value: object) -> str:
    """Return the decimal text of an ID that is too large to compare, or an empty string for any other value."""
    if type(value) is not int:
        value = _as_json(value)
    return str(value) if type(value) is int and MAX_SAFE_INTEGER < abs(value) < _ID_LIMIT else ""


def scalar(value: object) -> Scalar | None:
    """Return a value as operators compare it, or None if they cannot. Every number becomes a float."""
    if type(value) is str or type(value) is bool:
        return value
    if type(value) is int:
        # Never round: a large ID would then equal another user's ID.
        return float(value) if abs(value) <= MAX_SAFE_INTEGER else None
    if type(value) is float:
        return value if math.isfinite(value) else None
    return None if value is None else scalar(_as_json(value))


def _as_json(value: object) -> object:
    """Convert other common Python types to their JSON equivalent."""
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, (UUID, IPv4Address, IPv6Address)):
        return str(value)
    if isinstance(value, datetime):
        # Assume UTC. The local zone would make the result depend on the machine.
        return (value if value.tzinfo else value.replace(tzinfo=timezone.utc)).isoformat()
    if isinstance(value, date):
        return f"{value.isoformat()}T00:00:00Z"
    if isinstance(value, Decimal):
        return int(value) if value.as_tuple().exponent == 0 else parse_number(str(value))
    if _is_numpy(value) and getattr(value, "ndim", None) == 0:
        found: Any = value
        return _as_json_item((found.astype("datetime64[us]") if found.dtype.kind == "M" else found).item())
    if isinstance(value, Integral):
        return int(value)
    return float(value) if isinstance(value, Real) else None


def _as_json_item(item: object) -> object:
    """Convert the Python value of a numpy scalar. A long double has none, and remains a numpy scalar."""
    return item if isinstance(item, bool) else None if _is_numpy(item) else _as_json(item)


def type_name(value: object) -> str | None:
    """Return the JSON type of a value, as the operator `type` calls it."""
    for kind, name in ((bool, "boolean"), (str, "string"), ((int, float), "number"), (LISTS, "list"), (Mapping, "object")):
        if isinstance(value, kind):
            return name
    if value is None:
        return None
    return "object" if as_mapping(value) is not None else "list" if as_list(value) is not None else type_name(_as_json(value))


def is_whole(number: float) -> bool:
    """Return whether a number is an integer that a float represents exactly."""
    return number.is_integer() and abs(number) <= MAX_SAFE_INTEGER


def as_text(value: Scalar) -> str:
    """Return the string that `coerce` compares. Fractions are formatted like Go's 'g' format."""
    if isinstance(value, str):
        return value
    if isinstance(value, bool):
        return "true" if value else "false"
    if is_whole(value):
        return str(int(value))
    if not 1e6 <= abs(value) < 1e16:  # between these Go writes an exponent, and Python does not
        return repr(value)
    before, after = repr(abs(value)).split(".")
    digits = f"{before[0]}.{before[1:]}{after}".rstrip("0")
    return f"{'-' if value < 0 else ''}{digits}e+{len(before) - 1:02}"


def key_text(value: object) -> str:
    """Return a value as a key for splits and segments, or an empty string if it is not a valid key."""
    if type(value) is str:
        return value
    found = scalar(value)
    if found is None:
        return long_integer(value)
    return "" if isinstance(found, float) and not is_whole(found) else as_text(found)


_NUMBER = re.compile(r"-?(?:0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?")


def parse_number(text: str) -> float | None:
    """Read a number as JSON writes it. An integer must be exact."""
    found = _NUMBER.fullmatch(text)
    if not found:
        return None
    number = float(text)
    usable = math.isfinite(number) if found[1] or found[2] else is_whole(number)
    return number if usable else None


def utf8(text: str) -> bytes:
    """Encode a string as UTF-8. An unpaired surrogate becomes U+FFFD."""
    try:
        return text.encode()
    except UnicodeEncodeError:
        return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace").encode()


# Servers lowercase each character separately, by Unicode 15. For these characters, some Python release gives a different result.
_LOWER = {
    "\u0130": "i",
    # Unicode 14, which Python 3.10 lacks
    "\u2c2f": "\u2c5f",
    **{chr(c): chr(c + 1) for c in (0xA7C0, 0xA7D0, 0xA7D6, 0xA7D8)},
    **{chr(c): chr(c + 0x27) for c in range(0x10570, 0x10596) if c not in (0x1057B, 0x1058B, 0x10593)},
    # Unicode 16 and 17, which servers lack
    **{chr(c): chr(c) for c in (0x1C89, 0xA7CB, 0xA7CC, 0xA7CE, 0xA7D2, 0xA7D4, 0xA7DA, 0xA7DC)},
    **{chr(c): chr(c) for c in (*range(0x10D50, 0x10D66), *range(0x16EA0, 0x16EB9))},
}


def lower(text: str) -> str:
    """Return the lowercase string that `ignoreCase` compares."""
    if text.isascii():
        return text.lower()
    return "".join([_LOWER.get(letter) or letter.lower() for letter in text])
