"""Detects uWSGI's default forking, which skips Python's fork hooks and so leaves each worker with a client that has no threads."""

import os
import sys

WARNING = (
    "uWSGI skips Python's fork hooks, so its workers may hang and will receive no changes or kills, "
    "and this client confirms none; start it with --lazy-apps or --py-call-uwsgi-fork-hooks"
)

_HOOK_OPTIONS = ("py-call-uwsgi-fork-hooks", "py-call-osafterfork")
_ENABLED = (True, b"1", b"true", b"on", b"yes")


def forks_without_hooks() -> bool:
    """Return whether uWSGI will fork this process into workers that never reconnect."""
    uwsgi = sys.modules.get("uwsgi")
    if not uwsgi or uwsgi.worker_id() != 0 or any(uwsgi.opt.get(name) in _ENABLED for name in _HOOK_OPTIONS):
        return False
    master: int = uwsgi.masterpid()
    return master == os.getpid() or (master == 0 and uwsgi.numproc > 1)
