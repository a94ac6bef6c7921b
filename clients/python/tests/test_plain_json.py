"""Inputs, results and events are plain JSON. The receiver gets the same value, or an error is raised."""

import json
from collections import OrderedDict
from dataclasses import dataclass, field
from typing import Any, Literal
from uuid import UUID, uuid4

import pytest
from langchain_core.messages import AIMessage, BaseMessage, HumanMessage
from pydantic import AliasPath, BaseModel, Field, SecretBytes, SecretStr, field_serializer, field_validator
from values import Approved, Payment, Price, Rejected

from muster._json import dumps
from muster._schema import schema_of
from muster.errors import InvalidInput


def as_input(value: Any) -> Any:
    return json.loads(dumps(value))


def as_result(value: Any) -> Any:
    return schema_of(value.__class__).dump(value, "It")


each_way = pytest.mark.parametrize("send", [as_input, as_result])


class Cleanup(BaseModel):
    dry_run: bool = Field(default=False, serialization_alias="dryRun")
    depth: int = Field(default=0, validation_alias=AliasPath("limits", "depth"))


class Plan(BaseModel):
    steps: dict[str, list[Cleanup | None]] = Field(serialization_alias="allSteps")


class Login(BaseModel):
    passwords: list[SecretStr | SecretBytes]


class Revealed(BaseModel):
    token: SecretStr
    hidden: SecretStr = Field(default=SecretStr("b"), exclude=True)

    @field_serializer("token", when_used="json")
    def reveal(self, token: SecretStr) -> str:
        return token.get_secret_value()


class Trimmed(BaseModel):
    name: str

    @field_validator("name")
    @classmethod
    def trim(cls, name: str) -> str:
        return name.strip()


@dataclass
class Job:
    name: str
    id: UUID = field(init=False, compare=False)

    def __post_init__(self) -> None:
        self.id = uuid4()


class Anything(BaseModel):
    value: Any


class Chat(BaseModel):
    messages: list[BaseMessage]


@each_way
def test_aliases_are_sent_as_declared_and_read_back(send: Any) -> None:
    plan = Plan(steps={"a": [Cleanup.model_validate({"dry_run": True, "limits": {"depth": 2}}), None]})
    assert send(plan) == {"allSteps": {"a": [{"dryRun": True, "depth": 2}, None]}}
    assert schema_of(Plan).parse(send(plan), "It") == plan


@each_way
@pytest.mark.parametrize(
    "value", [Revealed(token=SecretStr("a")), Trimmed(name=" a"), Job("a"), 2**53, 10**20, {"3": 1, "17": 2}]
)
def test_a_value_that_arrives_unchanged_is_sent(send: Any, value: Any) -> None:
    assert schema_of(value.__class__).parse(send(value), "It") == value


@each_way
@pytest.mark.parametrize(
    ("value", "reason"),
    [
        (Login(passwords=[SecretStr("a")]), "a secret"),
        (Login(passwords=[SecretBytes(b"a")]), "a secret"),
        ({"login": Anything(value=SecretStr("a"))}, "a secret"),
        (Anything(value=[float("inf")]), "the number inf|Out of range"),
        (Payment(cents=5), "validation of Payment would change it again"),
        ([Price(5)], "validation of Price would change it again"),
        ({"id": 2**53 + 1}, "more digits"),
        (Anything(value=-(10**21)), "more digits"),
        ({"__proto__": 1}, "__proto__"),
        ({1: "a", "1": "b"}, "the same string"),
        ([OrderedDict({"900": 1, "17": 2})], "sort the integer keys"),
    ],
)
def test_a_value_that_would_change_is_refused(send: Any, value: Any, reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        send(value)


def test_the_fields_of_a_subclass_are_not_dropped_from_an_input() -> None:
    assert as_input(Chat(messages=[HumanMessage("hi")]))["messages"][0]["content"] == "hi"
    with pytest.raises(InvalidInput, match="omit fields of AIMessage"):
        as_input(Chat(messages=[AIMessage("", tool_calls=[{"name": "refund", "args": {}, "id": "1"}])]))


def test_a_dict_whose_keys_the_api_sorts_is_sent_with_a_warning(caplog: pytest.LogCaptureFixture) -> None:
    assert json.loads(dumps({900: "a", 17: "b"}, "The table")) == {"900": "a", "17": "b"}
    assert "The table has a dict with integer keys" in caplog.text


def test_a_receiver_does_not_guess_the_member_of_a_union() -> None:
    class Yes(BaseModel):
        kind: Literal["yes"] = "yes"

    class No(BaseModel):
        kind: Literal["no"] = "no"

    assert schema_of(Yes | No).parse(as_input(No()), "It") == No()
    assert schema_of(Approved | Rejected | Trimmed).parse({"name": "a"}, "It") == Trimmed(name="a")
    with pytest.raises(InvalidInput, match="it could be Approved or Rejected"):
        schema_of(list[Approved | Rejected]).parse(as_input([Rejected("no")]), "It")
