"""The typed getters: they evaluate a flag, check its type and call the hooks. On any error they return the caller's default."""

import inspect
import json
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from numbers import Number
from operator import index
from typing import Any, ClassVar, Generic, Literal, Protocol, TypeAlias, TypeVar
from uuid import UUID

from . import _json
from ._evaluator import NO_METADATA, TARGETING_KEY, Context, ErrorCode, Evaluation, Flag, Reason, Result, as_mapping
from ._live import Live, State
from ._reporter import Reporter

K = TypeVar("K")
T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)
WhenStale: TypeAlias = Literal["serve", "default", "error"]


class _Dataclass(Protocol):
    __dataclass_fields__: ClassVar[dict[str, Any]]


class _Model(Protocol):
    @property
    def model_fields_set(self) -> set[str]: ...


ContextLike: TypeAlias = Context | _Dataclass | _Model
"""A context, or a dataclass or pydantic model whose fields are the attributes."""


@dataclass(frozen=True)
class Details(Generic[T_co]):
    """An evaluation result with its reason and metadata."""

    key: str  # the flag's key
    value: T_co  # the caller's default after an error, and when the flag serves no value
    variant: str  # empty for configs and errors
    reason: Reason  # the OpenFeature reason
    rule_id: str  # the matching rule; empty if the default was served
    label: str  # the rollout or experiment that set the result, or "kill"
    error_code: ErrorCode | None  # the OpenFeature error code
    error: str  # a human-readable error message
    revision: int  # the revision of the evaluated snapshot
    age: float  # seconds since the snapshot was last confirmed current
    stale: bool  # whether age exceeds stale_after
    metadata: Mapping[str, bool | float | str]  # the flag's metadata


@dataclass(frozen=True)
class Exposure(Details[object]):
    """One evaluation with its context, as passed to hooks."""

    context: Context  # the caller's mapping, copied only to convert its key; or the fields of its dataclass or model


Hook: TypeAlias = Callable[[Exposure], object]


def _error(code: ErrorCode, message: str) -> Result:
    return Result("ERROR", error_code=code, error=message)


_NOT_READY = _error("PROVIDER_NOT_READY", "no flags have arrived yet; wait_ready() waits for them")
_NOT_FOUND = _error("FLAG_NOT_FOUND", "flag not found")
_UNREADABLE = _error("FLAG_NOT_FOUND", "this release of hoistflags cannot read it; upgrade")
_WHEN_STALE = {"serve": None, "default": Result("DEFAULT"), "error": _error("GENERAL", "the flags are older than stale_after")}
_CLOSED = "the client is closed but still in use, so its flags are stale and no kill reaches it; close it only when the process ends"


def context_of(given: Any) -> Context:
    """Return the fields of a dataclass or model, whose targeting key may be called targeting_key. Return anything else as it is.

    A targeting key that is an integer or a UUID is replaced by its text, in a copy.
    """
    if given is None:
        return {}
    if type(given) is dict and type(given.get(TARGETING_KEY, "")) is str:
        return given
    with suppress(Exception):  # a property failed, or the key is not an integer; context_problem then reports that
        if not isinstance(given, Mapping) and (members := as_mapping(given)) is not None:
            given = {TARGETING_KEY if name == "targeting_key" else name: value for name, value in members.items()}
        if isinstance(given, Mapping) and (key := given.get(TARGETING_KEY)) is not None and not isinstance(key, (str, bool)):
            return {**given, TARGETING_KEY: str(key if isinstance(key, UUID) else index(key))}
    context: Context = given
    return context


def context_problem(context: object) -> str:
    """Return why a context is invalid, or an empty string if it is valid."""
    if type(context) is not dict and not isinstance(context, Mapping):
        return f"the context must be a mapping such as {{'targetingKey': 'user-1'}}, not {type(context).__name__}"
    key = context.get(TARGETING_KEY)
    if key is None or isinstance(key, str):
        return ""
    return f"targetingKey must be a str, an int or a UUID, not {type(key).__name__}; pass str(...) of it"


def is_plain_function(value: object) -> bool:
    """Return whether value is a synchronous callable. A coroutine would never be awaited."""
    return callable(value) and not inspect.iscoroutinefunction(value)


def serialize_client_flags(flags: Mapping[str, Any] | None) -> str:
    """Return the result of client_flags as JSON that is safe inside a <script> element. None becomes null."""
    return json.dumps(flags, separators=(",", ":")).replace("<", "\\u003c")


def _for_client(flag: Flag, result: Result) -> dict[str, Any]:
    """Return a result as a client token would receive it. It keeps an experiment's label, which browsers need to report exposures."""
    if result.error_code:
        details = "the flag has a split, but the context has no usable key for it"
        return {"key": flag.key, "errorCode": result.error_code, "errorDetails": details}
    value = {} if result.value is None else {"value": _json.copy(result.value)}
    reason = "DEFAULT" if result.reason == "PREREQUISITE_FAILED" else result.reason
    label = {"hoist.label": result.label} if result.label.startswith("experiment/") else {}
    return {"key": flag.key, **value, "reason": reason, "variant": result.variant or "default", "metadata": {**flag.metadata, **label}}


def _is_known(state: State, key: object, result: Result) -> bool:
    """Return whether usage reports count an evaluation under its flag, rather than as an unknown key."""
    return isinstance(key, str) and key in state.snapshot.flags and result is not _UNREADABLE


def _convert(value: object, kind: type) -> object:
    """Return a flag's value as the requested type, or None on a type mismatch."""
    if type(value) is kind:
        return _json.copy(value)  # callers may modify the result
    return float(value) if kind is float and type(value) is int else None


def _default_problem(default: object, kind: type) -> str:
    """Return why a default does not suit the getter for kind, or an empty string. None suits every getter."""
    if kind is dict:  # the default may be an instance of the application's own class
        if isinstance(default, dict) and TARGETING_KEY in default:
            return "is a context"
        suits = not isinstance(default, (str, int, float))
    elif kind is int or kind is float:
        suits = isinstance(default, (int, float, Number)) and not isinstance(default, bool)
    else:
        suits = isinstance(default, kind)
    return "" if suits or default is None else f"has the type {type(default).__name__}, not {kind.__name__}"


def _display_key(key: object) -> str:
    return key[:200] if isinstance(key, str) else f"<{type(key).__name__}>"


class Getters:
    """The evaluation methods of Client. Getters never block or raise, and are safe to call from any thread or coroutine."""

    def __init__(self, live: Live, when_stale: WhenStale, hooks: Iterable[Hook]) -> None:
        if when_stale not in _WHEN_STALE:
            raise ValueError(f"when_stale must be 'serve', 'default' or 'error', not {when_stale!r}")
        if not isinstance(hooks, Iterable) or not all(map(is_plain_function, hooks := tuple(hooks))):
            raise ValueError("hooks must be a list of functions, and none of them async")
        self._live, self._when_stale, self._hooks = live, _WHEN_STALE[when_stale], hooks
        self._reporter: Reporter | None = None
        self._warn_when_stale = False  # set from the end of the subscription until the warning about it
        self._parked = False  # set in uWSGI's master, and in a worker until it has subscribed

    def _resume(self) -> None:
        """Subscribe after a fork that ran no hook."""

    def boolean(self, key: str, default: bool, context: ContextLike | None = None) -> bool:
        """Return the value of a boolean flag, or the default."""
        return self._value(bool, key, default, context)

    def string(self, key: str, default: str, context: ContextLike | None = None) -> str:
        """Return the value of a string flag, or the default."""
        return self._value(str, key, default, context)

    def integer(self, key: str, default: int, context: ContextLike | None = None) -> int:
        """Return the value of a number flag, or the default. A value with a fraction is a type mismatch."""
        return self._value(int, key, default, context)

    def number(self, key: str, default: float, context: ContextLike | None = None) -> float:
        """Return the value of a number flag, or the default."""
        return self._value(float, key, default, context)

    def object(self, key: str, default: T, context: ContextLike | None = None) -> dict[str, Any] | T:
        """Return a copy of the value of an object flag, or the default."""
        return self._value(dict, key, default, context)

    def boolean_details(self, key: str, default: bool, context: ContextLike | None = None) -> Details[bool]:
        """Like boolean, with evaluation details."""
        return self._details(bool, key, default, context)

    def string_details(self, key: str, default: str, context: ContextLike | None = None) -> Details[str]:
        """Like string, with evaluation details."""
        return self._details(str, key, default, context)

    def integer_details(self, key: str, default: int, context: ContextLike | None = None) -> Details[int]:
        """Like integer, with evaluation details."""
        return self._details(int, key, default, context)

    def number_details(self, key: str, default: float, context: ContextLike | None = None) -> Details[float]:
        """Like number, with evaluation details."""
        return self._details(float, key, default, context)

    def object_details(self, key: str, default: T, context: ContextLike | None = None) -> Details[dict[str, Any] | T]:
        """Like object, with evaluation details."""
        return self._details(dict, key, default, context)

    def client_flags(self, context: ContextLike | None = None) -> dict[str, Any] | None:
        """Evaluate all client-visible flags for server-side rendering, and return the bootstrap value of the browser SDK.

        The result reveals no rules. It records no exposures and calls no hooks, because the browser reports the flags that it reads. It
        is None if no flags have arrived, when_stale withholds them, or the context is invalid; the browser then fetches the flags itself.
        """
        if self._parked:
            self._resume()
        state, about = self._live.state, context_of(context)
        snapshot = state.snapshot
        self._check_closed(state)
        if not snapshot.epoch or (self._when_stale and state.age > self._live.stale_after):
            return None
        self._live.bootstraps = True
        try:
            if problem := context_problem(about):
                raise ValueError(problem)
            visible = [flag for flag in snapshot.load(sorted(snapshot.visible)) if flag.client_visible]
            results = [(flag, flag.constant or Evaluation(snapshot, about).flag(flag)) for flag in visible]
        except Exception as error:  # noqa: BLE001 - a context can be any mapping, and run any code
            self._live.warn("client_flags", f"client_flags returns None: {error}")
            return None
        if (reporter := self._reporter) and reporter.counter:
            for flag, result in results:
                reporter.counter.count(flag.key, result.variant, about)
        position = {"hoist.epoch": snapshot.epoch, "hoist.revision": snapshot.revision}
        return {"flags": [_for_client(flag, result) for flag, result in results], "metadata": position}

    def _value(self, kind: type[K], key: str, default: T, context: ContextLike | None) -> K | T:
        if self._parked:
            self._resume()
        if self._hooks:
            return self._details(kind, key, default, context).value
        if type(default) is not kind or kind is dict:
            self._check_default(kind, key, default)
        about = context if type(context) is dict and type(context.get(TARGETING_KEY, "")) is str else context_of(context)
        value = self._evaluate_safely(self._live.state, kind, key, about).value
        return value if isinstance(value, kind) else default

    def _details(self, kind: type[K], key: str, default: T, context: ContextLike | None) -> Details[K | T]:
        if self._parked:
            self._resume()
        if type(default) is not kind or kind is dict:
            self._check_default(kind, key, default)
        state, about = self._live.state, context_of(context)
        result, age = self._evaluate_safely(state, kind, key, about), state.age
        record = state.snapshot.flags.get(key) if isinstance(key, str) and not result.error_code else None
        flag = record and (record.compiled or record.load())
        details: Details[K | T] = Details.__new__(Details)
        vars(details).update(  # the constructor of a frozen dataclass would cost more than the evaluation
            key=key,
            value=result.value if isinstance(result.value, kind) else default,
            variant=result.variant,
            reason=result.reason,
            rule_id=result.rule_id,
            label=result.label,
            error_code=result.error_code,
            error=result.error,
            revision=state.snapshot.revision,
            age=age,
            stale=age > self._live.stale_after,
            metadata=flag.metadata if flag else NO_METADATA,
        )
        for hook in self._hooks:
            try:
                hook(Exposure(**vars(details), context=about))
            except Exception as error:  # noqa: BLE001 - getters never raise
                self._live.warn(f"hook {id(hook)}", f"hook {hook!r} failed: {error!r}")
        return details

    def _check_default(self, kind: type, key: str, default: Any) -> None:
        if problem := _default_problem(default, kind):
            name = _display_key(key)
            message = f"the default for flag {name!r} {problem}, and is returned whenever the flag has no value or the context is invalid"
            self._live.warn("default", f"{message}; the order of arguments is (key, default, context)", name, limited=True)

    def _check_closed(self, state: State) -> None:
        if self._warn_when_stale and state.age > self._live.stale_after:
            self._warn_when_stale = False
            self._live.warn("closed", _CLOSED)

    def _evaluate_safely(self, state: State, kind: type, key: str, context: Context) -> Result:
        try:
            result = self._evaluate(state, kind, key, context)
        except Exception as error:  # noqa: BLE001 - a context can be any mapping, and run any code
            result = _error("INVALID_CONTEXT", f"the context could not be read: {error!r}") if isinstance(key, str) else _NOT_FOUND
        if (reporter := self._reporter) and reporter.counter and result is not _NOT_READY:
            known = result.variant or _is_known(state, key, result)
            reporter.counter.count(key, result.variant if known else None, context)
        elif self._warn_when_stale:
            self._check_closed(state)
        if not result.error_code or result is _UNREADABLE:  # an unreadable flag is reported when it is checked
            return result
        if result is not _NOT_READY and result is not self._when_stale:
            name = _display_key(key)
            self._live.warn(result.error_code, f"serving your default for flag {name!r}: {result.error}", name, limited=True)
        elif not state.outage:  # warn once for all flags, unless the outage was already reported
            self._live.warn(result.error, f"defaults are served: {result.error}")
        return result

    def _evaluate(self, state: State, kind: type, key: str, context: Context) -> Result:
        snapshot = state.snapshot
        if not snapshot.epoch:
            return _NOT_READY
        if self._when_stale and state.age > self._live.stale_after:  # read the clock only if when_stale needs it
            return self._when_stale
        record, reporter = snapshot.flags.get(key), self._reporter
        if record is None:
            return _NOT_FOUND
        flag = record.compiled or record.load()
        if flag is None or flag.archived:
            return _NOT_FOUND if flag and record.readable is not False else _UNREADABLE
        if (type(context) is not dict or type(context.get(TARGETING_KEY, "")) is not str) and (problem := context_problem(context)):
            return _error("INVALID_CONTEXT", problem)
        evaluation = None
        result = flag.constant or (evaluation := Evaluation(snapshot, context)).flag(flag)
        if evaluation and evaluation.unsupported:
            name, found = evaluation.unsupported
            message = f"attribute {name!r} has the unsupported type {found}, so rules treat it as missing; convert it to a JSON value"
            self._live.warn(message, message, limited=True)
        if (type(result.value) is not kind or kind is dict) and result.value is not None:
            if (value := _convert(result.value, kind)) is None:
                return _error("TYPE_MISMATCH", f"it serves {type(result.value).__name__}, not {kind.__name__}; use another getter")
            result = Result(result.reason, value, result.variant, result.rule_id, result.label)
        if result.label and reporter:
            reporter.exposed(flag, result, context)
        if evaluation and reporter and not result.error_code:
            for prerequisite, served in evaluation.prerequisites:
                reporter.exposed(prerequisite, served, context)
        return result
