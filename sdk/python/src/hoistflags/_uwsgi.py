"""Supports uWSGI's default forking, which skips Python's fork hooks; see "uWSGI" in DESIGN.md."""

import os
import sys
from collections.abc import Callable

_HOOK_OPTIONS = ("py-call-uwsgi-fork-hooks", "py-call-osafterfork")
_ENABLED = (True, b"1", b"true", b"on", b"yes")


def forks_without_hooks() -> bool:
    """Return whether uWSGI will fork this process into workers without running Python's fork hooks."""
    uwsgi = sys.modules.get("uwsgi")
    if not uwsgi or uwsgi.worker_id() != 0 or any(uwsgi.opt.get(name) in _ENABLED for name in _HOOK_OPTIONS):
        return False
    master: int = uwsgi.masterpid()
    return master == os.getpid() or (master == 0 and uwsgi.numproc > 1)


def require_threads() -> None:
    """Raise if uWSGI holds the GIL while it waits for requests, because no change would arrive in an idle worker."""
    if not getattr(sys.modules.get("uwsgi"), "has_threads", True):
        raise RuntimeError("uWSGI runs without threads, so changes and kills would not arrive; start it with --enable-threads")


def after_fork(resume: Callable[[], None]) -> None:
    """Call resume in each new worker. The application may replace this hook later, so getters call resume too."""
    uwsgi = sys.modules["uwsgi"]
    earlier = getattr(uwsgi, "post_fork_hook", None)

    def hook() -> None:
        resume()
        if earlier:
            earlier()

    uwsgi.post_fork_hook = hook  # type: ignore[attr-defined]
