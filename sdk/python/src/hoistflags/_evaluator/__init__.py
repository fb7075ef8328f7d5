"""A Python port of hoist's flag evaluator. It does no I/O, and its results depend on no clock or randomness."""

from .clauses import segment_name
from .definitions import COUNTED, EXPERIMENT, NO_METADATA, SCHEMA_VERSION, ErrorCode, Flag, Reason, Result, Segment
from .draft import Draft
from .evaluate import Evaluation
from .records import Record
from .snapshot import Snapshot
from .values import TARGETING_KEY, Context, Selector, as_mapping, as_text, key_text, scalar, utf8

__all__ = [
    "COUNTED",
    "EXPERIMENT",
    "NO_METADATA",
    "SCHEMA_VERSION",
    "TARGETING_KEY",
    "Context",
    "Draft",
    "ErrorCode",
    "Evaluation",
    "Flag",
    "Reason",
    "Record",
    "Result",
    "Segment",
    "Selector",
    "Snapshot",
    "as_mapping",
    "as_text",
    "key_text",
    "scalar",
    "segment_name",
    "utf8",
]
