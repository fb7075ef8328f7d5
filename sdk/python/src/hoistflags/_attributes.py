"""The context attributes of events: those that the application allows and the experiment declares."""

from collections.abc import Iterable

from ._evaluator import Context, as_text, scalar, utf8
from ._json import Fields, each, get

_MAX_NAMES = 32
_MAX_LENGTH = 80  # above the server's limit, so that the server still reports a value that was cut


def check_attribute_names(names: object) -> tuple[str, ...]:
    """Return the value of the option exposure_attributes, or raise ValueError."""
    if isinstance(names, Iterable) and not isinstance(names, str):
        found = tuple(names)
        if len(found) <= _MAX_NAMES and all(isinstance(name, str) and name and not name.startswith("/") for name in found):
            return found
    raise ValueError(f"invalid exposure_attributes {names!r}: expected a list of at most {_MAX_NAMES} top-level context attributes")


def check_units(names: object) -> tuple[str, ...]:
    """Return the value of the option units, or raise ValueError."""
    if isinstance(names, Iterable) and not isinstance(names, str):
        found = tuple(names)
        if len(found) <= _MAX_NAMES and all(isinstance(name, str) and name for name in found):
            return found
    raise ValueError(f"invalid units {names!r}: expected a list of at most {_MAX_NAMES} names of context attributes")


def read_attributes(names: Iterable[str], context: Context) -> dict[str, str]:
    """Return the named attributes as strings. Lists and mappings are omitted."""
    return {name: utf8(as_text(value)[:_MAX_LENGTH]).decode() for name in names if (value := scalar(context.get(name))) is not None}


def keep_declared(exposures: Iterable[Fields], response: Fields) -> list[Fields]:
    """Return the exposures with only the attributes that the response to an empty batch declares. An empty field is removed."""
    declared = {get(entry, "label", str): each(entry, "names", str) for entry in each(response, "declaredAttributes", dict)}
    kept: list[Fields] = []
    for exposure in exposures:
        names = declared.get(get(exposure, "label", str), [])
        attributes = {name: value for name, value in get(exposure, "attributes", dict).items() if name in names}
        others = {name: value for name, value in exposure.items() if name != "attributes"}
        kept.append({**others, "attributes": attributes} if attributes else others)
    return kept
