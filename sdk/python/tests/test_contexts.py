"""Context values from numpy, dataclasses and pydantic."""

from dataclasses import dataclass
from decimal import Decimal

import pytest
from pydantic import BaseModel, computed_field

from hoistflags.hoisttest import Flags

numpy = pytest.importorskip("numpy")
LONG_ID = 1234567890123456789


def flags_with(**clause: object) -> Flags:
    variants = [{"key": "on", "value": True}, {"key": "off", "value": False}]
    rules = [{"id": "r", "if": [clause], "then": {"variant": "on"}}]
    return Flags().define({"key": "f", "enabled": True, "variants": variants, "rules": rules, "default": {"variant": "off"}})


@dataclass
class Company:
    plan: str


@dataclass(slots=True)
class Visitor:
    targeting_key: str
    company: Company


class User(BaseModel):
    targeting_key: str
    company: Company

    @computed_field
    def initial(self) -> str:
        return self.targeting_key[0]


@pytest.mark.parametrize(
    ("clause", "value"),
    [
        ({"operator": "in", "values": [True]}, numpy.bool_(True)),
        ({"operator": "in", "values": [7]}, numpy.int8(7)),
        ({"operator": "gt", "values": [1]}, numpy.float32(1.5)),
        ({"operator": "in", "values": ["pro"]}, numpy.str_("pro")),
        ({"operator": "in", "values": [2]}, numpy.array([1, 2])),
        ({"operator": "in", "values": [2]}, numpy.array(2)),
        ({"operator": "after", "values": ["2024-01-01T00:00:00Z"]}, numpy.datetime64("2024-01-01T00:00:01", "ns")),
        ({"operator": "in", "values": [str(LONG_ID)], "coerce": True}, numpy.int64(LONG_ID)),
        ({"operator": "in", "values": [str(LONG_ID)], "coerce": True}, Decimal(LONG_ID)),
        ({"operator": "type", "values": ["object"]}, Company("pro")),
    ],
)
def test_attribute_is_converted(clause: dict[str, object], value: object, caplog: pytest.LogCaptureFixture) -> None:
    assert flags_with(attribute="a", **clause).boolean("f", False, {"a": value})
    assert not caplog.records


@pytest.mark.parametrize("kind", [Visitor, User])
def test_object_is_a_context(kind: type[Visitor] | type[User]) -> None:
    user = kind(targeting_key="ann", company=Company("pro"))
    assert flags_with(attribute="/company/plan", operator="in", values=["pro"]).boolean("f", False, user)
    assert flags_with(attribute="/user/company/plan", operator="in", values=["pro"]).boolean("f", False, {"user": user})
    flags = flags_with(attribute="targetingKey", operator="in", values=["ann"])
    assert flags.boolean_details("f", False, user).value
    flags.track("purchase", user)
    assert flags.tracked[0].context["targetingKey"] == "ann"


def test_computed_field_is_an_attribute() -> None:
    assert flags_with(attribute="initial", operator="in", values=["a"]).boolean("f", False, User(targeting_key="ann", company=Company("")))


@pytest.mark.parametrize("value", [b"secret", [b"secret"]])
def test_unsupported_type_warns_once_without_its_value(value: object, caplog: pytest.LogCaptureFixture) -> None:
    flags = flags_with(attribute="a", operator="in", values=["secret"])
    assert [flags.boolean("f", True, {"a": value}) for _ in range(3)] == [False] * 3
    assert len(caplog.messages) == 1
    assert "'a' has the unsupported type bytes" in caplog.text
    assert "secret" not in caplog.text
