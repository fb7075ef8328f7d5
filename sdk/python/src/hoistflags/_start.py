"""The start of a client. A cache file is a fallback: a server's flags are used if they arrive in time."""

import logging
import math

from ._background import Stop
from ._cache import Cache
from ._live import Live, log

# In seconds.
DEFAULT_CACHE_WAIT = 1
FIRST_SAVE_WAIT = 1.0  # how long a slow disk may delay the start
RENEW_WAIT = 2.0  # how long close waits for a server's first response


class Start:
    """Decides when `Live.starting` ends."""

    def __init__(self, live: Live, cache: Cache | None, cache_wait: float) -> None:
        self._live, self._cache, self._cache_wait = live, cache, cache_wait
        live.starting = True
        self._restored = bool(cache and cache.restore())
        if cache and cache.other_token:
            self._cache_wait = cache_wait or DEFAULT_CACHE_WAIT
        elif self._restored and cache_wait == 0:
            self.fall_back("cache_wait is 0", logging.INFO)

    def run(self, stopped: Stop) -> None:
        """Complete the start. The first save comes before that, because a short-lived process may exit without close."""
        live, cache = self._live, self._cache

        def decided() -> bool:
            return (live.state.synced and live.settled) or (self._restored and live.state.unreachable == "refused") or stopped.is_set()

        live.wait(decided, self._cache_wait if self._restored else math.inf)
        if cache and live.state.synced:
            live.wait(lambda: cache.renewed or stopped.is_set(), FIRST_SAVE_WAIT)
        if not stopped.is_set():
            refused = live.state.unreachable == "refused"
            self.fall_back("every address refused the connection" if refused else f"no server responded within {self._cache_wait} s")

    def fall_back(self, reason: str, level: int = logging.WARNING) -> None:
        """Complete the start with the current state, if there is one. Log the reason if that state is from the cache file."""
        live, state = self._live, self._live.state
        if not live.starting or not state.snapshot.epoch:
            return
        if self._cache and not state.synced:
            message = "serving revision %d (%.0f s old) from the cache file %s until a server responds: %s"
            log.log(level, message, state.revision, state.age, self._cache.path, reason)
        live.starting = False
        live.wake()

    def await_renewal(self) -> None:
        """Wait briefly for a server. Otherwise a process that starts from the file and exits at once would never renew it."""
        if self._restored:
            self._live.wait(lambda: self._live.state.synced or bool(self._live.state.unreachable), RENEW_WAIT)
