"""The provider, through the stock SDK."""

import asyncio
from collections.abc import Iterator
from unittest.mock import Mock

import pytest
from openfeature import api
from openfeature.evaluation_context import EvaluationContext
from openfeature.event import EventDetails, ProviderEvent
from openfeature.exception import ErrorCode, ProviderNotReadyError
from openfeature.flag_evaluation import Reason
from openfeature.hook import Hook
from openfeature.provider import ProviderStatus
from openfeature.track import TrackingEventDetails
from support import HEAD, PATIENCE, Connect, Hoist, Scripted, progress, record, snapshot, until

from hoistflags.hoisttest import Flags, Tracked
from hoistflags.openfeature import HoistProvider

ANN = EvaluationContext("ann", {"email": "ann@shop.example"})


@pytest.fixture(autouse=True)
def _shut_down() -> Iterator[None]:
    yield
    api.shutdown()


def test_provider_values_events_and_tracking(hoist: Hoist, connect: Connect) -> None:
    hoist.start_experiment()
    ready: list[EventDetails] = []
    changed: list[EventDetails] = []
    api.add_handler(ProviderEvent.PROVIDER_READY, ready.append)
    api.add_handler(ProviderEvent.PROVIDER_CONFIGURATION_CHANGED, changed.append)
    api.set_provider_and_wait(HoistProvider(connect(hoist.addr, token=hoist.token), timeout=PATIENCE))
    flags = api.get_client()
    details = flags.get_boolean_details("new-checkout", False, ANN)
    assert (details.value, details.variant, details.reason, details.flag_metadata["hoist.rule"]) == (
        True,
        "on",
        Reason.TARGETING_MATCH,
        "staff",
    )
    assert flags.get_string_details("banner-text", "").flag_metadata["campaign"] == "winter"
    assert flags.get_float_value("cart.max-items", 0.0) == asyncio.run(flags.get_integer_value_async("cart.max-items", 0)) == 99
    assert flags.get_object_value("search-page", {}) == {"columns": 1, "pageSize": 20, "facets": ["price", "brand"]}

    hoist.run("flag kill payments-v2")
    until(lambda: changed)
    assert changed[0].flags_changed == ["new-checkout", "payments-v2"]
    assert flags.get_boolean_details("new-checkout", True, ANN).reason == "PREREQUISITE_FAILED"

    flags.get_string_value("button", "", ANN)
    flags.track("purchase", ANN, TrackingEventDetails(20))
    until(lambda: hoist.metric("hoist_events_total", '"counted"') == 2)
    assert [event.provider_name for event in ready].count("hoist") == 1


def test_provider_hooks_and_errors_with_hoisttest() -> None:
    source, hook = Flags().set("f", True), Mock(wraps=Hook())
    api.set_provider_and_wait(HoistProvider(source))
    flags = api.get_client()
    flags.add_hooks([hook])
    assert flags.get_string_details("f", "").error_code == ErrorCode.TYPE_MISMATCH
    assert flags.get_boolean_details("g", False).error_code == ErrorCode.FLAG_NOT_FOUND
    assert flags.get_boolean_value("f", False)
    assert (hook.before.call_count, hook.error.call_count, hook.after.call_count) == (3, 2, 1)
    flags.track("purchase", EvaluationContext("ann"), TrackingEventDetails(20))
    assert source.tracked == [Tracked("purchase", {"targetingKey": "ann"}, 20)]


def test_provider_recovers_from_late_start_outage_and_restart(scripted: Scripted, connect: Connect) -> None:
    client = connect(scripted.addr)
    provider, flags = HoistProvider(client, timeout=0), api.get_client()
    with pytest.raises(ProviderNotReadyError):
        api.set_provider_and_wait(provider)
    stream = scripted.accept().send(HEAD, snapshot(1, record("f", 1)))
    until(lambda: flags.get_provider_status() == ProviderStatus.READY)
    stream.end()
    until(lambda: flags.get_provider_status() == ProviderStatus.ERROR)
    assert flags.get_integer_value("f", 0) == 1
    scripted.accept().send(HEAD, progress(1))
    until(lambda: flags.get_provider_status() == ProviderStatus.READY)
    api.shutdown()
    client.close()
    api.set_provider_and_wait(provider)
    scripted.accept().send(HEAD, snapshot(2, record("f", 2)))
    until(lambda: flags.get_integer_value("f", 0) == 2)


def test_provider_is_stale_after_start_with_old_data(scripted: Scripted, connect: Connect) -> None:
    class Slow(HoistProvider):
        """Makes STALE precede the READY that OpenFeature itself emits."""

        def initialize(self, evaluation_context: EvaluationContext) -> None:
            super().initialize(evaluation_context)
            until(is_stale)

    def is_stale() -> bool:
        return api.get_client().get_provider_status() == ProviderStatus.STALE

    provider = Slow(connect(scripted.addr), timeout=PATIENCE)
    scripted.accept().send(HEAD, snapshot(1, age=100))
    api.set_provider_and_wait(provider)
    until(is_stale)


def test_provider_registered_twice_still_gets_kills(hoist: Hoist, connect: Connect) -> None:
    client = connect(hoist.addr, token=hoist.token)
    for domain in (None, None, "tasks", "tasks"):
        api.set_provider_and_wait(HoistProvider(client, timeout=PATIENCE), domain)
    hoist.run("flag kill new-checkout --wait-for clients")
    assert not api.get_client().get_boolean_value("new-checkout", True, ANN)
    api.clear_providers()
    hoist.run("flag kill payments-v2 --wait-for clients")
    assert not client.boolean("payments-v2", True)
