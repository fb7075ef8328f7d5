"""Bucketing: maps a key into the 2^32 hash space of splits and percentage clauses, with hoist's hash or another system's."""

import hashlib
import struct
from collections.abc import Callable, Iterable
from typing import NamedTuple, TypeAlias

from mmh3 import mmh3_32_sintdigest as signed_murmur3
from mmh3 import mmh3_32_uintdigest as murmur3

from .values import Scalar, as_text, key_text, scalar, utf8

Hash: TypeAlias = Callable[[object], int | None]
"""Returns an attribute's position in the hash space, or None if it is not a valid bucketing key."""

UNITS = 100_000  # weights count thousandths of a percent

_KEY_MARK = b"{key}"  # the key's placeholder in a hash profile's salt; without it, the key follows the salt


def unit_start(unit: int) -> int:
    """Return the first hash of a unit."""
    return ((unit << 32) + UNITS - 1) // UNITS


def salted(name: str, salt: str) -> Hash:
    """Return the named hash function, bound to a salt."""
    return _own(utf8(salt)) if name in ("", "murmur3-32") else _imported(name, utf8(salt))


def buckets_long_ids(name: str) -> bool:
    """Return whether a hash accepts an integer beyond 2^53 as a key. The other systems would have rounded it."""
    return name in ("", "murmur3-32", "rox-md5")


def _own(salt: bytes) -> Hash:
    prefix = len(salt).to_bytes(4, "little") + salt

    def place(attribute: object) -> int | None:
        key = utf8(key_text(attribute))
        return murmur3(prefix + len(key).to_bytes(4, "little") + key) if key else None

    return place


def _imported(full_name: str, salt: bytes) -> Hash:
    name, counted, count = full_name.partition("/")
    if name not in _PROFILES or (counted and (name not in ("unleash-variants", "goff") or int(count) < 1)):
        raise ValueError(f"unknown hash {full_name!r:.40}")
    profile, hashed = _PROFILES[name], _input(name, salt)
    buckets = int(count) if counted else profile.buckets

    def place(attribute: object) -> int | None:
        if (value := scalar(attribute)) is None and buckets_long_ids(name):
            value = key_text(attribute)
        if value is None or (key := profile.key(value)) is None:
            return None
        number = profile.hash(hashed(utf8(key)))
        # Map a bucket to the middle of its part of the hash space, so that a rounded boundary still separates the same two buckets.
        return ((number % buckets * 2 + 1) << 31) // buckets if buckets else number

    return place


def _input(name: str, salt: bytes) -> Callable[[bytes], bytes]:
    """Return a function that combines the salt and a key into the hash input."""
    if name == "rox-md5":
        return lambda key: salt + b"." + key
    prefix, marked, suffix = salt.rpartition(_KEY_MARK)
    if name == "flagd-v3":
        list_of_two = b"\x82"
        return lambda key: _cbor(prefix + key + suffix) if marked else list_of_two + _cbor(salt) + _cbor(key)
    return lambda key: prefix + key + suffix if marked else salt + key


def _cbor(text: bytes) -> bytes:
    if len(text) < 24:
        return bytes([0x60 + len(text)]) + text
    head, size = (b"\x78", 1) if len(text) < 1 << 8 else (b"\x79", 2) if len(text) < 1 << 16 else (b"\x7a", 4)
    return head + len(text).to_bytes(size, "big") + text


def _md5(data: bytes) -> bytes:
    return hashlib.md5(data, usedforsecurity=False).digest()


def _fnv(units: Iterable[int]) -> int:
    state = 0x811C9DC5
    for unit in units:
        state = (state ^ unit) * 0x01000193 & 0xFFFFFFFF
    return state


def _fnv_of_utf16(data: bytes) -> int:
    return _fnv(unit for (unit,) in struct.iter_unpack("<H", data.decode().encode("utf-16-le")))


def _flagsmith(once: bytes) -> int:
    """Return Flagsmith's bucket. The last bucket would be 100 %, so a key that lands there is rehashed with the input repeated."""
    data = once
    while (bucket := int.from_bytes(_md5(data), "big") % 9999) == 9998:
        data += b"," + once
    return bucket


def _any_key(value: Scalar) -> str | None:
    return as_text(value) or None


def _truthy_key(value: Scalar) -> str | None:
    return as_text(value) if value else None


def _launchdarkly_key(value: Scalar) -> str | None:
    if isinstance(value, str):
        return value
    return None if isinstance(value, bool) else key_text(value) or None


class _Profile(NamedTuple):
    hash: Callable[[bytes], int]
    buckets: int  # 0 if the hash is used directly as the position
    key: Callable[[Scalar], str | None]  # converts a value to that system's bucketing key


_PROFILES = {
    "rox-md5": _Profile(lambda data: int.from_bytes(_md5(data)[:4], "little"), 0, lambda value: key_text(value) or None),
    "launchdarkly": _Profile(lambda data: int(hashlib.sha1(data, usedforsecurity=False).hexdigest()[:8], 16), 0, _launchdarkly_key),
    "unleash": _Profile(murmur3, 100, _any_key),
    "unleash-variants": _Profile(lambda data: murmur3(data, 86028157), 1000, _any_key),
    "flagd-v1": _Profile(lambda data: min(2 * abs(signed_murmur3(data)), 0xFFFFFFFF), 0, _any_key),
    "flagd-v2": _Profile(murmur3, 0, _any_key),
    "flagd-v3": _Profile(murmur3, 0, _any_key),
    "growthbook-v1": _Profile(_fnv_of_utf16, 1000, _truthy_key),
    "growthbook-v2": _Profile(lambda data: _fnv(b"%d" % _fnv_of_utf16(data)), 10_000, _truthy_key),
    "flagsmith": _Profile(_flagsmith, 9998, lambda value: str(value) if isinstance(value, bool) else as_text(value)),
    "goff": _Profile(_fnv, 100_000, lambda value: value if value and isinstance(value, str) else None),
}
