"""hoist feature flags, evaluated in process.

A Client subscribes to one environment and evaluates flags in memory. During a network failure it keeps serving, and reports its data's age.

    flags = Client("http://10.0.0.1:7700", token=os.environ["HOIST_TOKEN"])
    flags.wait_ready()
    if flags.boolean("new-checkout", False, {"targetingKey": "user-1", "plan": "pro"}):
        ...
"""

from ._client import Client, NotReadyError
from ._evaluator import Context, ErrorCode, Reason
from ._getters import ContextLike, Details, Exposure, serialize_client_flags
from ._live import Event, Status

__all__ = [
    "Client",
    "Context",
    "ContextLike",
    "Details",
    "ErrorCode",
    "Event",
    "Exposure",
    "NotReadyError",
    "Reason",
    "Status",
    "serialize_client_flags",
]
