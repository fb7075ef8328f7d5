"""Reads the file that `hoist export --format sdk` writes."""

import json
import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from ._evaluator import Draft, Flag, Segment, Snapshot
from ._evaluator.instants import read_instant
from ._json import Fields, each, get, parse
from ._live import State

T = TypeVar("T", Flag, Segment)

_REMEDY = "write one with hoist export --format sdk, and add --from FOLDER to convert flag files"


def read_offline_file(path: str | os.PathLike[str], environment: str) -> State:
    """Return the state that the file holds, or raise ValueError."""
    try:
        return _decode(Path(path).read_bytes(), environment)
    except (OSError, ValueError) as error:
        raise ValueError(f"cannot use the offline file {path}: {error}") from error


def _decode(data: bytes, environment: str) -> State:
    try:
        content = parse(data.removeprefix(b"\xef\xbb\xbf"))
    except ValueError as error:
        raise ValueError(f"not an SDK flag file ({error}); {_REMEDY}") from None
    exported_at = read_instant(get(content, "exportedAt", str), coerce=False)
    if content.get("sdkFormat") != 1 or exported_at is None:
        raise ValueError(f"not an SDK flag file; {_REMEDY}")
    if environment and environment != (found := content.get("environment")):
        raise ValueError(f"it holds environment {found!r}, not {environment!r}")
    revision = get(content, "revision", int)
    draft = Draft(Snapshot())
    for flag in _compile(content, "flags", Flag).values():
        draft.put_compiled(flag)
    for segment in _compile(content, "segments", Segment).values():
        draft.put_compiled(segment)
    snapshot = draft.finish("offline", revision)
    age = max(0.0, time.time() - exported_at[0])
    return State(snapshot, revision, known_at=time.monotonic() - age, error="the client is offline")


def _compile(content: Fields, field: str, kind: Callable[[bytes], T]) -> dict[str, T]:
    """Unlike a stream, the file has no last known state to fall back to, so one unreadable definition rejects it."""
    items: dict[str, T] = {}
    for index, record in enumerate(each(content, field, dict)):
        try:
            item = kind(json.dumps(record).encode())
        except ValueError as error:
            raise ValueError(f"/{field}/{index}: {error}") from None
        if not item.key or items.setdefault(item.key, item) is not item:
            raise ValueError(f"/{field}/{index}: missing or duplicate key {item.key!r}")
    return items
