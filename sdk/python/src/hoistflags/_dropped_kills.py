"""Warns about the kills that end when the cluster returns to an earlier state. This client may hold the only record of them."""

from ._evaluator import Flag, Record, Snapshot
from ._live import log
from ._pacing import paced

_MAX_NAMED = 1000  # warnings for one change of history
_REMARK = "no longer killed or disabled after a restore or recovery of the cluster"


def warn_of_dropped_kills(before: Snapshot, after: Snapshot) -> None:
    """Log the flags whose kills end when a snapshot of another history replaces the received one."""
    keys = sorted(key for key, record in paced(before.flags.items()) if _drops_kill(record, after.flags.get(key)))
    for key in keys[:_MAX_NAMED]:
        log.warning("flag %r is %s; kill it again if necessary", key, _REMARK)
    if len(keys) > _MAX_NAMED:
        log.warning("%d more flags are %s", len(keys) - _MAX_NAMED, _REMARK)


def _drops_kill(before: Record[Flag], after: Record[Flag] | None) -> bool:
    """A kill of a flag without an off variant arrives as a disable, so disables count too, unless the flag is gone."""
    body = before.body
    if (after and after.body == body) or (b'"enabled":true' in body and b'"kill"' not in body and b'"enabled":false' not in body):
        return False  # most flags are ruled out without compiling them
    old, new = before.load(), after.load() if after else None
    if not old or not _is_switched_off(old):
        return False
    return not _is_switched_off(new) if new else old.killed


def _is_switched_off(flag: Flag) -> bool:
    return flag.killed or (flag.constant is not None and flag.constant.reason == "DISABLED")
