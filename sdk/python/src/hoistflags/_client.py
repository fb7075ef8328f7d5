"""The Client class: options, lifecycle and fork handling."""

import asyncio
import atexit
import math
import os
import ssl
import sys
import threading
import time
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator
from contextlib import AbstractContextManager, aclosing, contextmanager, nullcontext, suppress
from dataclasses import dataclass, replace
from functools import partial, update_wrapper
from typing import TYPE_CHECKING, Any

from . import _uwsgi
from ._asgi import ASGIApp, ASGIRequest
from ._attributes import check_attribute_names, check_units
from ._background import Stop, spawn
from ._cache import Cache
from ._children import ProcessRecord
from ._connect import Server, disown_calls
from ._evaluator import Context, scalar
from ._events import Observer, Subscription, stream
from ._follower import Follower
from ._getters import ContextLike, Getters, Hook, WhenStale, context_of, context_problem, is_plain_function
from ._identity import identify
from ._json import Fields
from ._live import Event, Live, Status, log
from ._middleware import HTTPRequest, Job, connect_exception_signals
from ._offline import read_offline_file
from ._pacing import paced
from ._publisher import Publisher
from ._reporter import Reporter
from ._requests import RequestCounter
from ._start import DEFAULT_CACHE_WAIT, Start
from ._status import Session
from ._usage import Usage
from ._wsgi import WSGIApp, WSGIRequest

if TYPE_CHECKING:
    from typing_extensions import Self

_LEAST_STALE_AFTER = 5  # servers then send a progress mark every second; a lower limit would mark healthy data as stale
_CLOSE_WAIT = 5
_CLOSER = "hoist-closer"  # the name of the threads that wait for the end of a worker


class NotReadyError(TimeoutError):
    """No flags arrived before the timeout. The message gives the cause."""


@dataclass(frozen=True)
class _Source:
    """The servers, cache file and reporting options of a client."""

    servers: list[Server]
    cache: Cache | None
    start: Start
    identity: Fields | None  # None if reporting is turned off
    sample_contexts: bool
    exposure_attributes: tuple[str, ...]
    units: tuple[str, ...]


class _Threads:
    """The background threads of one client in one process. A forked child creates its own, so it shares no lock and resends no event."""

    def __init__(self, live: Live, source: _Source, session: Session | None) -> None:
        self._publisher = Publisher(live)
        # uWSGI's master must wait for its threads, and an attempt for a second stream could keep it connecting for seconds.
        self.follower = Follower(live, self._publisher, source.servers, session, seeks_second=not _uwsgi.forks_without_hooks())
        self.reporter = Reporter(
            live, self.follower, Usage(session, source.sample_contexts) if session else None, source.exposure_attributes, source.units
        )
        self._live, self._session, self._stopped = live, session, Stop()
        spawn("follower", self.follower.run)
        spawn("compiler", self._publisher.run)
        self._writers = [spawn("reporter", partial(self.reporter.run, self._stopped))]
        if source.cache:
            self._writers.append(spawn("cache", partial(source.cache.run, self._stopped)))
        if live.starting:
            spawn("start", partial(source.start.run, self._stopped))

    def count_requests(self) -> None:
        """Start to report requests, at the first call."""
        if not self._session or not (requests := self.reporter.requests):
            return
        with requests.lock:
            started, self._session.counts_requests = self._session.counts_requests, True
        if not started:
            self._writers.append(spawn("requests", partial(requests.run, self._stopped)))
            self.follower.report_status()

    def stop(self, deadline: float) -> None:
        if self._stopped.forked:  # without fork hooks: the threads and the stream belong to the parent
            return
        self.follower.stop()  # not joined: it may be connecting, and has nothing to flush
        self._stopped.set()
        self._live.wake()
        for thread in self._writers:
            thread.join(deadline - time.monotonic())
            if thread.is_alive():
                log.warning("%s did not finish within %d s; the last events or changes may not be saved", thread.name, _CLOSE_WAIT)
        self._publisher.stop()  # last, because the final save waits for its check


class Client(Getters):
    """Subscribes to one environment and evaluates flags in memory. Create one per application; it keeps working after a fork."""

    def __init__(
        self,
        addr: str | Iterable[str] | None = None,
        *,
        token: str | None = None,
        tenant: str | None = None,
        environment: str | None = None,
        cache_file: str | os.PathLike[str] | None = None,
        offline_file: str | os.PathLike[str] | None = None,
        cache_wait: float = DEFAULT_CACHE_WAIT,
        stale_after: float | None = None,
        when_stale: WhenStale = "serve",
        hooks: Iterable[Hook] = (),
        application: str | None = None,
        application_version: str | None = None,
        instance: str | None = None,
        sample_contexts: bool = False,
        report_use: bool = True,
        exposure_attributes: Iterable[str] = (),
        units: Iterable[str] = (),
        tls: ssl.SSLContext | None = None,
    ) -> None:
        """Subscribe in the background, without waiting for a server. An invalid option raises ValueError.

        Args:
            addr: URLs of servers or edges, as a list or separated by commas.
            token: a token of kind server.
            tenant: needed only if the token is valid in several tenants.
            environment: defaults to the token's environment.
            cache_file: stores the last known flags, so that the application can start while no server responds.
            offline_file: instead of addr, a file from `hoist export --format sdk`. The client never connects, and discards events.
            cache_wait: seconds that wait_ready and ready wait for a server before they fall back to the cache file; 0 for none,
                unless tenant is not set and the file was written with another token.
                They do not wait once every address has refused the connection.
            stale_after: the age in seconds at which data counts as stale, at least 5. The default is 15, and no limit for offline_file.
            when_stale: what getters return for stale data: the last known value ("serve"), your "default", or your default with an "error".
            hooks: called after every evaluation, in the caller's thread; they must not block.
            application: names this application in usage reports and lists of clients. The default is $HOIST_APPLICATION, then
                $OTEL_SERVICE_NAME, then the name of the script.
            application_version: defaults to $HOIST_APPLICATION_VERSION.
            instance: defaults to $HOIST_INSTANCE, or else the host name.
            sample_contexts: add up to 100 evaluated contexts, with their values, to each usage report, for the impact preview.
            report_use: report about every 25 s the client's identity, the revision that it serves, evaluation counts, unknown keys, and
                the names and types of context attributes, but not their values. False also turns off sample_contexts.
            exposure_attributes: the context attributes that exposures may carry, at most 32. Each is sent only for experiments that
                declare it as their covariate or breakdown.
            units: further context attributes whose values outcomes carry as IDs, at most 32. They are needed for experiments on flags
                that the token cannot read.
            tls: for https:// with a private CA or a client certificate.
        """
        if stale_after is None:
            stale_after = 15 if offline_file is None else math.inf
        if not (isinstance(stale_after, (int, float)) and stale_after >= _LEAST_STALE_AFTER):
            raise ValueError(f"stale_after must be a number of seconds, at least {_LEAST_STALE_AFTER}, not {stale_after!r}")
        if tls is not None and not isinstance(tls, ssl.SSLContext):
            raise ValueError("tls must be an SSLContext, such as ssl.create_default_context(cafile='ca.pem')")
        for name, path in {"cache_file": cache_file, "offline_file": offline_file}.items():
            if path is not None and not isinstance(path, (str, os.PathLike)):
                raise ValueError(f"{name} must be a path such as '/var/lib/shop/flags', not {path!r}")
        if offline_file is not None and (addr or cache_file):
            raise ValueError("offline_file cannot be combined with addr or cache_file; set only one source of flags")
        if isinstance(cache_wait, bool) or not (isinstance(cache_wait, (int, float)) and cache_wait >= 0):
            raise ValueError(f"invalid cache_wait {cache_wait!r}: expected a number of seconds, 0 or more")
        for name, value in {"report_use": report_use, "sample_contexts": sample_contexts}.items():
            if not isinstance(value, bool):  # the string "false" from a setting would be truthy
                raise ValueError(f"{name} must be True or False, not {value!r}")
        identity = identify(application, application_version, instance)
        attributes, units = check_attribute_names(exposure_attributes), check_units(units)
        token, tenant, environment = _header("token", token), _header("tenant", tenant), _header("environment", environment)
        live = Live(stale_after)
        if offline_file is not None:
            live.restore(read_offline_file(offline_file, environment))
            self._setup(live, None, when_stale, hooks)
            return
        _uwsgi.require_threads()
        headers = {"Authorization": token and f"Bearer {token}", "X-Tenant-ID": tenant, "X-Hoist-Environment": environment}
        servers = [Server(address, {name: text for name, text in headers.items() if text}, tls) for address in _addresses(addr)]
        cache = Cache(live, cache_file, tenant, environment, token) if cache_file else None
        start = Start(live, cache, cache_wait)
        source = _Source(servers, cache, start, identity if report_use else None, sample_contexts, attributes, units)
        self._setup(live, source, when_stale, hooks)
        self._start()

    def _setup(self, live: Live, source: _Source | None, when_stale: WhenStale, hooks: Iterable[Hook]) -> None:
        """Serve flags from live. Without a source, the caller publishes the state."""
        super().__init__(live, when_stale, hooks)
        self._source = source
        self._threads: _Threads | None = None
        self._session: Session | None = None
        self._record: ProcessRecord | None = None  # set in a forked child
        self._counts_requests = False
        self._resuming = threading.RLock()
        self._subscriptions: set[Subscription] = set()
        # Sentry assigns to __call__ of each Starlette middleware, which a bound method does not allow.
        self.asgi_middleware = update_wrapper(partial(self.asgi_middleware), self.asgi_middleware)  # type: ignore[method-assign]

    @property
    def status(self) -> Status:
        """The served revision, its age, and the connection state."""
        return self._live.status()

    @property
    def unreadable(self) -> list[str]:
        """The flags that only a newer release can read. Their last known state is served, or the default.

        Right after a large change, this waits until all its flags are checked.
        """
        snapshot = self._live.whole.snapshot
        for _ in paced(snapshot.check()):
            pass
        return sorted(snapshot.unreadable)

    def wait_ready(self, timeout: float = 10) -> None:
        """Wait for a server's flags, or fall back to the cache file; see cache_wait. After NotReadyError the client keeps trying."""
        with self._subscribed(needed=not self.status.ready):
            self._live.wait(lambda: self.status.ready or self._live.closed, timeout)
        self._must_be_ready()

    async def ready(self, timeout: float = 10) -> None:
        """Like wait_ready, for asyncio."""

        async def arrival() -> None:
            async with aclosing(self.events()) as events:
                async for _ in events:
                    if self.status.ready:
                        return

        if self._parked:  # the master must not fork in the meantime, so it blocks
            self.wait_ready(timeout)
            return
        with suppress(asyncio.TimeoutError):
            await asyncio.wait_for(arrival(), timeout)
        self._must_be_ready()

    def _must_be_ready(self) -> None:
        if self._source:
            self._source.start.fall_back("the start ended before a server responded")
        if not (status := self.status).ready:
            raise NotReadyError(
                f"no flags yet: {'the client is closed' if self._live.closed else status.error or 'no server has responded'}"
            )

    def wait_current(self, timeout: float = 10) -> None:
        """Wait until a server has confirmed, after this call, that the client has all its changes, and the data is not stale.

        Call it in a process that may have been frozen, such as at the start of a serverless invocation. It opens a new stream, because
        frames on the old one may have waited in a buffer. After NotReadyError, getters continue with the last known flags.
        """
        if not self._source:
            if error := self._live.state.error:
                raise NotReadyError(f"flags are not current: {error}")
            return
        with self._subscribed(needed=True):
            self._await_current(timeout)

    def _await_current(self, timeout: float) -> None:
        live, threads = self._live, self._threads
        request = threads.follower.request_confirmation() if threads else math.inf

        def current() -> bool:
            return live.state.confirmed >= request and not live.status().stale

        live.wait(lambda: current() or live.closed, timeout)
        if not current():
            cause = "the client is closed" if live.closed else live.state.error or "no current server has responded"
            raise NotReadyError(f"flags are not current: {cause}")

    async def current(self, timeout: float = 10) -> None:
        """Like wait_current, for asyncio."""
        if self._parked:
            self.wait_current(timeout)
        else:
            await asyncio.to_thread(self.wait_current, timeout)

    def subscribe(self, listener: Callable[[Event], object]) -> Callable[[], None]:
        """Call listener with every event, in a dedicated thread, and return a function that unsubscribes it.

        The listener first receives the current state. Changes are coalesced into one event if it is slow.
        """
        if not is_plain_function(listener):
            raise ValueError("listener must be a function that is not async; in a coroutine, write: async for event in flags.events()")
        subscription = Subscription(self._live, listener)
        self._subscriptions.add(subscription)
        if not self._live.closed and (self in _running or not self._parked):
            subscription.start()

        def unsubscribe() -> None:
            self._subscriptions.discard(subscription)
            subscription.stop()

        return unsubscribe

    def events(self) -> AsyncGenerator[Event, None]:
        """Like subscribe, for `async for`. It ends when the client is closed."""
        return stream(Observer(self._live))

    def track(self, event: str, context: ContextLike, value: float = 0) -> None:
        """Report an outcome for experiments, dated now. It never blocks or raises; events are sent within a second."""
        try:
            if not event or not isinstance(event, str):
                raise ValueError("the event must be a name such as 'purchase'")
            if not isinstance(number := scalar(value), float):
                raise ValueError(f"the value must be a finite number, not {value!r:.40}")
            about = context_of(context)
            if problem := context_problem(None if context is None else about):
                raise ValueError(problem)
            self._track(event, about, number)
        except Exception as error:  # noqa: BLE001 - a context can be any mapping, and run any code
            self._live.warn(f"track {event!r:.80}", f"event {event!r:.80} is not reported: {error}", limited=True)

    def _track(self, event: str, context: Context, value: float) -> None:
        if not self._source:  # offline
            return
        self._resume()
        if not (reporter := self._reporter):
            raise ValueError("uWSGI's master sends no reports" if self._parked else "the client is closed")
        reporter.track(event, context, value)

    def wsgi_middleware(self, app: WSGIApp) -> WSGIApp:
        """Return a WSGI application that counts requests by result and by the variants that they got, so that a rollout can compare them.

        While no rollout compares requests, it only calls app.
        """
        self._announce_requests()
        connect_exception_signals(self._record_exception_signal)
        live = self._live

        def application(environ: Any, start_response: Any) -> Iterable[bytes]:
            if not (counter := self._request_counter()):
                return app(environ, start_response)
            if not live.state.snapshot.counted:
                with counter.untracked:
                    return app(environ, start_response)
            return app(environ, start_response) if counter.is_second_pass() else WSGIRequest(counter).serve(app, environ, start_response)

        return application

    def asgi_middleware(self, app: ASGIApp) -> ASGIApp:
        """Like wsgi_middleware, for ASGI. In FastAPI and Starlette, write app.add_middleware(flags.asgi_middleware)."""
        self._announce_requests()
        connect_exception_signals(self._record_exception_signal)
        live = self._live

        async def application(scope: Any, receive: Any, send: Any) -> None:
            counter = self._request_counter() if scope["type"] in ("http", "websocket") else None
            if counter and not live.state.snapshot.counted:
                with counter.untracked:
                    await app(scope, receive, send)
            elif counter and not counter.is_second_pass():
                await ASGIRequest(counter).serve(app, scope, receive, send)
            else:
                await app(scope, receive, send)

        return application

    def count_request(self) -> AbstractContextManager[None]:
        """Count a with block as one job, which fails if the block raises. It also works in a coroutine, but sees no HTTP status."""
        self._announce_requests()
        if counter := self._request_counter():
            return Job(counter) if self._live.state.snapshot.counted else counter.untracked
        return nullcontext()

    def fail_request(self) -> None:
        """Mark the current request as failed, such as one that reports an error with status 200. Outside a request, it does nothing."""
        if (counter := self._request_counter()) and (request := counter.current.get()):
            request.fail()

    def _record_exception_signal(self, *_: object, **__: object) -> None:
        request = counter.current.get() if (counter := self._request_counter()) else None
        if isinstance(request, HTTPRequest) and not request.errors_expected:
            request.exception_signalled = True

    def _request_counter(self) -> RequestCounter | None:
        if self._parked:
            self._resume()
        return reporter.requests if (reporter := self._reporter) else None

    def _announce_requests(self) -> None:
        self._counts_requests = True
        if threads := self._threads:
            threads.count_requests()

    def flush(self, timeout: float = 5) -> bool:
        """Send pending events and usage now, and return whether a server accepted the events. Use it in processes that skip atexit."""
        if not (reporter := self._reporter):
            return True
        deadline = time.monotonic() + timeout
        accepted = reporter.flush(timeout)
        idle = False
        if reporter.requests:
            idle = reporter.requests.mark_idle()
            reporter.requests.send(deadline - time.monotonic())
        reporter.send_usage(deadline - time.monotonic(), always=idle)
        return accepted

    def close(self) -> None:
        """Unsubscribe, send pending events and usage, and save the cache file, within 5 s. Getters keep returning the last known flags."""
        _running.discard(self)
        self._parked = False
        deadline = time.monotonic() + _CLOSE_WAIT
        if self._threads and self._source:
            self._source.start.await_renewal()
        threads, self._threads, self._reporter = self._threads, None, None
        self._live.closed = True
        self._warn_when_stale |= threads is not None
        self._live.wake()
        for subscription in self._subscriptions.copy():
            subscription.stop()
        if threads:
            threads.stop(deadline)

    async def aclose(self) -> None:
        """Like close, for asyncio."""
        await asyncio.to_thread(self.close)

    def reopen(self) -> None:
        """Subscribe again after close."""
        if self._live.closed:
            self._start()

    def __enter__(self) -> "Self":
        return self

    def __exit__(self, kind: object = None, error: object = None, *_: object) -> None:
        self._record_exit(error)
        self.close()

    async def __aenter__(self) -> "Self":
        return self

    async def __aexit__(self, kind: object = None, error: object = None, *_: object) -> None:
        self._record_exit(error)
        await self.aclose()

    def _record_exit(self, error: object) -> None:
        """Withhold the closing status after an exception, so that the server sees a crash. SystemExit and Ctrl-C are orderly."""
        if self._session and isinstance(error, Exception):
            self._session.crashed = True

    def _start(self) -> None:
        self._live.closed = self._warn_when_stale = False
        if self._source:
            if _uwsgi.forks_without_hooks():
                self._parked = True
                _uwsgi.after_fork(self._resume)
                return
            self._threads = self._start_threads(self._source)
            self._reporter = self._threads.reporter
            if self._counts_requests:
                self._threads.count_requests()
            _running.add(self)
            if "multiprocessing.util" in sys.modules:
                _close_with_worker(self)
                sys.modules["multiprocessing.util"].register_after_fork(self, _close_with_worker)  # a new worker clears its finalizers
        for subscription in self._subscriptions.copy():
            subscription.start()

    def _start_threads(self, source: _Source) -> _Threads:
        if source.identity:
            self._session = Session(self._live, source.identity, self._session, self._record)
        return _Threads(self._live, source, self._session)

    @contextmanager
    def _subscribed(self, *, needed: bool) -> Iterator[None]:
        """Let a block wait for a server. uWSGI's master subscribes only that long, and leaves no thread behind."""
        self._resume()
        if not (needed and self._parked and self._source):
            yield
            return
        earlier = set(threading.enumerate())
        threads = self._threads = self._start_threads(self._source)
        try:
            yield
        finally:
            self._threads = None
            threads.stop(time.monotonic() + _CLOSE_WAIT)
            while left := [thread for thread in set(threading.enumerate()) - earlier if thread.name.startswith("hoist-")]:
                with suppress(RuntimeError):  # the thread is listed, but still starting
                    left[0].join()

    def _resume(self) -> None:
        """Subscribe in a worker of uWSGI. The inherited flags can be days old, so wait briefly for a server."""
        if not self._parked or _uwsgi.forks_without_hooks():
            return
        with self._resuming:
            if self._parked and self not in _running:
                self._start()
                with suppress(NotReadyError):
                    self._await_current(DEFAULT_CACHE_WAIT)
                self._parked = False

    def _continue_in_child(self) -> None:
        """Restart in a forked child immediately. With a lazy restart, an idle worker's first evaluation could miss a kill."""
        self._live.watchers.clear()  # they belong to the parent's threads and event loops
        self._live.received = replace(self._live.received, connected=False)
        self._live.publish(replace(self._live.state, connected=False))
        self._record = self._session.children.inherited_record() if self._session else None
        self._start()


def _header(name: str, value: object) -> str:
    # Secrets and .env files often add a newline or a byte order mark. The error omits the value, which may be the token.
    text = value.strip("\ufeff \t\r\n") if isinstance(value, str) else "" if value is None else None
    if text is None or not text.isascii() or not text.isprintable():
        raise ValueError(f"{name} must be a str with one line of ASCII; if it comes from a file, check its encoding")
    return text


def _addresses(addr: object) -> list[str]:
    texts = list(addr) if isinstance(addr, Iterable) and not isinstance(addr, str) else [addr]
    if all(isinstance(text, str) for text in texts) and (addresses := " ".join(map(str, texts)).replace(",", " ").split()):
        return addresses
    raise ValueError(
        f"addr must name at least one server, such as 'http://10.0.0.1:7700', not {addr!r}; without a server, set offline_file"
    )


_running: set[Client] = set()


def _close_all(error: BaseException | None) -> None:
    for client in _running.copy():
        client._record_exit(error)
        client.close()


@atexit.register
def _close_at_exit() -> None:
    interactive = hasattr(sys, "ps1")  # a shell survives its exceptions
    _close_all(None if interactive else getattr(sys, "last_value", None))


def _close_after_threads() -> None:
    """Close all clients after the application's threads. A multiprocessing worker may run its finalizers before it waits for them."""
    error = sys.exc_info()[1]

    def find_threads() -> list[threading.Thread]:
        own = (threading.current_thread(), threading.main_thread())
        return [t for t in threading.enumerate() if not t.daemon and t.is_alive() and t not in own and t.name != _CLOSER]

    def close() -> None:
        while threads := find_threads():
            threads[0].join()
        _close_all(error)

    if find_threads():  # waiting here would deadlock: thread pools are stopped only after the finalizers
        threading.Thread(target=close, name=_CLOSER, daemon=False).start()
    else:
        close()


def _close_with_worker(_: Client) -> None:
    """Close all clients when this multiprocessing worker exits. A forked worker skips the atexit handlers."""
    if sys.modules["multiprocessing"].parent_process():
        sys.modules["multiprocessing.util"].Finalize(None, _close_after_threads, exitpriority=0)


def _prepare_fork() -> None:
    for client in _running.copy():
        if client._session:
            client._session.children.prepare_fork()


def _continue_all_in_child() -> None:
    # With preexec_fn, subprocess runs the fork hooks in a child that is about to become another program, and could never report its exit.
    if (caller := sys._getframe().f_back) and caller.f_globals.get("__name__") == "subprocess":
        return
    disown_calls()
    # Disown all streams first: with gevent, starting a thread lets the old readers run, and they would consume the parent's frames.
    for client in _running.copy():
        if client._threads:
            client._threads.follower.disown()
    for client in _running.copy():
        client._continue_in_child()


if sys.platform != "win32":
    os.register_at_fork(before=_prepare_fork, after_in_child=_continue_all_in_child)
