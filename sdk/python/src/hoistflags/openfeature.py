"""The provider for OpenFeature. It needs the extra `openfeature` of this package.

api.set_provider_and_wait(HoistProvider(Client("http://10.0.0.1:7700", token=token)))
"""

import os
import time
from collections.abc import Callable, Mapping, Sequence
from typing import TypeAlias, TypeVar

from openfeature.evaluation_context import EvaluationContext
from openfeature.event import ProviderEvent, ProviderEventDetails
from openfeature.exception import ErrorCode, ProviderNotReadyError
from openfeature.flag_evaluation import FlagResolutionDetails, FlagValueType, Reason
from openfeature.provider import AbstractProvider, Metadata
from openfeature.track import TrackingEventDetails

from . import Client, Context, Details, Event, NotReadyError, _uwsgi
from ._background import spawn

__all__ = ["HoistProvider"]

T = TypeVar("T")
_Object: TypeAlias = Sequence[FlagValueType] | Mapping[str, FlagValueType]

# WARNING is not forwarded, because PROVIDER_ERROR would mark a working provider as failed. Error hooks receive failed evaluations.
_EVENTS = {
    "READY": ProviderEvent.PROVIDER_READY,
    "STALE": ProviderEvent.PROVIDER_STALE,
    "CHANGED": ProviderEvent.PROVIDER_CONFIGURATION_CHANGED,
    "ERROR": ProviderEvent.PROVIDER_ERROR,
}
_REASONS = dict(Reason.__members__)


class HoistProvider(AbstractProvider):
    """An OpenFeature provider backed by a Client or hoisttest.Flags. The caller owns the client, and closes it."""

    def __init__(self, client: Client, *, timeout: float = 10) -> None:
        """Initialization fails if no flags arrive within timeout seconds. The provider keeps retrying, and READY follows."""
        if not isinstance(client, Client):
            raise TypeError("HoistProvider takes a client: HoistProvider(Client(addr, token=token))")
        super().__init__()
        self._client, self._timeout = client, timeout
        self._unsubscribe: Callable[[], None] | None = None
        self._state: Event | None = None  # the last READY, STALE or ERROR
        self._announcer: int | None = None  # the process in which OpenFeature itself emits the first READY

    def get_metadata(self) -> Metadata:
        """Return the provider's name."""
        return Metadata("hoist")

    def initialize(self, evaluation_context: EvaluationContext) -> None:
        """Wait like Client.wait_ready."""
        self._client.reopen()
        if not self._unsubscribe:
            self._announcer = os.getpid()
            self._unsubscribe = self._client.subscribe(self._handle_event)
        try:
            self._client.wait_ready(self._timeout)
        except NotReadyError as error:
            self._announcer = None
            self._correct_later("ERROR")
            raise ProviderNotReadyError(str(error)) from error
        self._correct_later("READY")

    def shutdown(self) -> None:
        """Send the client's pending reports. It keeps running, because other providers and direct callers may use it."""
        if self._unsubscribe:
            self._unsubscribe()
        self._unsubscribe = self._state = None
        self._client.flush()

    def _correct_later(self, announced: str) -> None:
        """Emit the real state again: at an unknown time after initialize, OpenFeature overwrites it, for example a cache file's STALE."""

        def correct() -> None:
            time.sleep(1)
            if (state := self._state) and state.kind != announced:
                self._emit(state)

        if not _uwsgi.forks_without_hooks():  # that process must have no thread, and each worker emits its own state
            spawn("provider", correct)

    def _handle_event(self, event: Event) -> None:
        if event.kind in ("READY", "STALE", "ERROR"):
            announced = event.kind == "READY" and self._announcer == os.getpid()
            self._state, self._announcer = event, None
            if announced:
                return
        if event.kind in _EVENTS:
            self._emit(event)

    def _emit(self, event: Event) -> None:
        code = ErrorCode.GENERAL if event.error else None
        self.emit(
            _EVENTS[event.kind],
            ProviderEventDetails(list(event.flags) or None, event.error or None, code, {"hoist.revision": event.revision}),
        )

    def track(
        self,
        tracking_event_name: str,
        evaluation_context: EvaluationContext | None = None,
        tracking_event_details: TrackingEventDetails | None = None,
    ) -> None:
        """Report an outcome for experiments. Only the value of the details is sent."""
        value = tracking_event_details.value if tracking_event_details else None
        self._client.track(tracking_event_name, _context(evaluation_context), value or 0)

    def resolve_boolean_details(
        self, flag_key: str, default_value: bool, evaluation_context: EvaluationContext | None = None
    ) -> FlagResolutionDetails[bool]:
        """Evaluate a boolean flag."""
        return _resolution(self._client.boolean_details(flag_key, default_value, _context(evaluation_context)))

    def resolve_string_details(
        self, flag_key: str, default_value: str, evaluation_context: EvaluationContext | None = None
    ) -> FlagResolutionDetails[str]:
        """Evaluate a string flag."""
        return _resolution(self._client.string_details(flag_key, default_value, _context(evaluation_context)))

    def resolve_integer_details(
        self, flag_key: str, default_value: int, evaluation_context: EvaluationContext | None = None
    ) -> FlagResolutionDetails[int]:
        """Evaluate a number flag whose value is an integer."""
        return _resolution(self._client.integer_details(flag_key, default_value, _context(evaluation_context)))

    def resolve_float_details(
        self, flag_key: str, default_value: float, evaluation_context: EvaluationContext | None = None
    ) -> FlagResolutionDetails[float]:
        """Evaluate a number flag."""
        return _resolution(self._client.number_details(flag_key, default_value, _context(evaluation_context)))

    def resolve_object_details(
        self, flag_key: str, default_value: _Object, evaluation_context: EvaluationContext | None = None
    ) -> FlagResolutionDetails[_Object]:
        """Evaluate an object flag."""
        return _resolution(self._client.object_details(flag_key, default_value, _context(evaluation_context)))


def _context(context: EvaluationContext | None) -> Context:
    if context is None:
        return {}
    return context.attributes if context.targeting_key is None else {**context.attributes, "targetingKey": context.targeting_key}


def _resolution(details: Details[T]) -> FlagResolutionDetails[T]:
    if details.error_code:
        return FlagResolutionDetails(details.value, ErrorCode[details.error_code], details.error, Reason.ERROR)
    metadata = {**details.metadata, "hoist.revision": details.revision}  # as over OFREP
    if details.rule_id:
        metadata["hoist.rule"] = details.rule_id
    if details.label:
        metadata["hoist.label"] = details.label
    return FlagResolutionDetails(
        details.value,
        reason=_REASONS.get(details.reason, details.reason),
        variant=details.variant or None,
        flag_metadata=metadata,
    )
