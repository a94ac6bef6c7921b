"""What the workflow receives from a step equals what the step has returned or raised. These tests need no API."""

import asyncio
import dataclasses
import json
import subprocess
import sys
import threading
import types
import uuid
from collections import defaultdict, namedtuple
from collections.abc import Callable
from datetime import UTC, date, datetime, timedelta
from functools import cached_property
from pathlib import Path
from typing import Annotated, Any, Literal, TypedDict, cast

import httpx
import openai
import pydantic
import pytest
from hypothesis import given, settings
from langchain_core.messages import AIMessage, BaseMessage
from openai.types.chat import ChatCompletion
from pydantic import AfterValidator, BaseModel, Field, HttpUrl, PlainSerializer, PlainValidator, PrivateAttr, SecretStr
from values import VALUES, Approved, Color, Page, Payment, Price, Refund, Rejected, described

from muster import RetryLater, UnrecordableResult
from muster._codec import decode, encode
from muster._step_code import Code
from muster._step_errors import rebuilt_error, recorded_failure
from muster.errors import InvalidInput


def stored(value: Any, hint: Any = Any) -> Any:
    return json.loads(json.dumps(encode(value, "It", hint), allow_nan=False))


def copy_of(value: Any, hint: Any = Any) -> Any:
    return decode(stored(value, hint), "It", hint)


@settings(derandomize=True, database=None, deadline=None, max_examples=200)
@given(VALUES)
def test_a_value_is_preserved_with_and_without_an_annotation(value: Any) -> None:
    for hint in (Any, type(value), Approved | date | type(value)):
        assert described(copy_of(value, hint)) == described(value)


def test_plain_json_stays_plain_and_instances_stay_readable() -> None:
    plain = {"3": [1, 0.5, None, True], "17": "é", "$type": {"b": 1, "a": 2}}
    assert stored(plain) == stored(plain, dict[str, Any]) == plain
    assert stored(Rejected("no")) == {"$python": "values:Rejected", "reason": "no"}


class Hit(TypedDict):
    title: str
    score: float


COMPLETION: Any = {"id": "c", "choices": [{"finish_reason": "eos", "message": {"content": "hi", "reasoning": "so"}}]}


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (Approved | Rejected, Rejected("no")),
        (Approved, Rejected("no")),
        (Approved | dict[str, str], {"reason": "no"}),
        (datetime | str, "2030-01-02T00:00:00"),
        (float | int, 1),
        (Annotated[int, AfterValidator(lambda dollars: dollars * 100)], 500),
        (Hit, {"score": 0.5, "title": "a", "url": "b"}),
        (list[Payment], [Refund(cents=5, of="a")]),
        (BaseMessage, AIMessage("", tool_calls=[{"name": "refund", "args": {"id": 2**63}, "id": "1"}])),
        (ChatCompletion, ChatCompletion.construct(**COMPLETION)),
        (Any, Page[list[Literal["a"]]](items=[["a"]])),
        (Any, Page[Annotated[int, Field(gt=0)]](items=[1])),
        (Any, HttpUrl("https://example.com/a")),
        (Any, pydantic.TypeAdapter(datetime).validate_python("2030-01-02T00:00:00+01:00")),
        (Any, json.loads("[" * 100 + "]" * 100)),
        (Callable[[], None] | None, None),
    ],
)
def test_a_value_that_has_its_annotated_type_is_not_converted(hint: Any, value: Any) -> None:
    assert described(copy_of(value, hint)) == described(value)


@dataclasses.dataclass
class Cart:
    price: Price
    due: date
    id: uuid.UUID = dataclasses.field(default_factory=uuid.uuid4)


@pytest.mark.parametrize(
    ("hint", "value", "expected"),
    [
        (Payment, {"cents": 5}, Payment(cents=5)),
        (list[Payment] | None, ({"cents": 5}, Refund(cents=5)), [Payment(cents=5), Refund(cents=5)]),
        (Page[Payment], {"items": [Payment(cents=5)]}, Page[Payment](items=[Payment(cents=5)])),
        (dict[str, float], {"900": 1, "3": 2}, {"900": 1.0, "3": 2.0}),
        (dict[str, Any], Approved("yes"), {"reason": "yes"}),
        (dict[str, int], defaultdict(lambda: 0, a=1), {"a": 1}),
        (str, uuid.UUID(int=1), str(uuid.UUID(int=1))),
        (list[tuple[int]], [cast(Any, namedtuple("Row", "id"))(1)], [(1,)]),
        (Color, "red", Color.RED),
        (int, 2.0, 2),
    ],
)
def test_another_value_is_converted_to_the_annotated_type(hint: Any, value: Any, expected: Any) -> None:
    assert described(copy_of(value, hint)) == described(expected)


def test_a_conversion_happens_once() -> None:
    recorded = stored({"price": Price(5), "due": "2030-01-02"}, Cart)
    first = decode(recorded, "It", Cart)
    assert (first.price.cents, first.due, first.id) == (500, date(2030, 1, 2), decode(recorded, "It", Cart).id)


@pytest.mark.parametrize(("hint", "value"), [(int, "a"), (Payment, {"cents": ()}), (Annotated[int, Field(gt=0)], 0)])
def test_a_result_that_violates_its_annotation_is_recorded_and_raises_when_it_is_read(hint: Any, value: Any) -> None:
    recorded = stored(value, hint)
    assert decode(recorded, "It") == value
    with pytest.raises(InvalidInput, match="It is invalid"):
        decode(recorded, "It", hint)


def test_results_that_were_stored_without_tags_are_converted_by_the_annotation() -> None:
    assert decode({"reason": "no"}, "It", Approved | Rejected) == Approved("no")
    assert decode("2030-01-02T00:00:00Z", "It", datetime | str) == datetime(2030, 1, 2, tzinfo=UTC)
    assert decode(["PT1H", "ab"], "It", tuple[timedelta, bytes]) == (timedelta(hours=1), b"ab")


class Vector:
    def __init__(self, parts: list[int]) -> None:
        self.parts = parts


class Document(BaseModel):
    vector: Annotated[Any, PlainValidator(Vector), PlainSerializer(lambda vector: vector.parts)]
    _lock: Any = PrivateAttr(default_factory=threading.Lock)


class Repository(BaseModel):
    @cached_property
    def connection(self) -> object:
        return object()


def test_a_model_may_define_the_json_of_its_own_types() -> None:
    document = Document(vector=[1])
    assert copy_of(document, Document).vector.parts == [1]
    document._lock = "replaced"
    with pytest.raises(UnrecordableResult, match="type Vector at vector"):
        stored(document, Document)
    repository = Repository()
    assert repository.connection and type(copy_of(repository)) is Repository


class Login(BaseModel):
    password: SecretStr


def cycle() -> list[Any]:
    value: list[Any] = []
    value.append(value)
    return value


@pytest.mark.parametrize(
    ("hint", "value", "reason"),
    [
        (Login, Login(password=SecretStr("abc")), "a secret at password"),
        (dict[str, Any], Login(password=SecretStr("abc")), "a secret at password"),
        (Any, {"a": [threading.Lock()]}, r"type lock at a\[0\]"),
        (Any, (each for each in "ab"), "type generator"),
        (Any, cycle(), "contains itself"),
        (Any, dataclasses.make_dataclass("Made", [])(), "neither at the top of a module"),
    ],
)
def test_a_value_that_cannot_be_preserved_is_refused(hint: Any, value: Any, reason: str) -> None:
    with pytest.raises(UnrecordableResult, match=reason) as refusal:
        stored(value, hint)
    assert "abc" not in json.dumps(refusal.value.partial)


def test_undo_gets_the_parts_that_can_be_stored() -> None:
    with pytest.raises(UnrecordableResult) as refusal:
        stored({"id": 2**63, "socket": object()})
    partial = decode(refusal.value.partial, "It")
    assert partial["id"] == 2**63
    with pytest.raises(UnrecordableResult, match="was not stored"):
        partial["socket"].close()


def test_each_run_gets_the_classes_that_it_has_defined() -> None:
    def run() -> tuple[Any, Any, Code]:
        @dataclasses.dataclass
        class Local:
            number: int

        class Failed(Exception):
            pass

        return Local, Failed, Code("step", lambda: (Local(1), Failed("no")))

    (_, _, first), (local, failed, replay) = run(), run()
    value, error = replay.read(encode(first.function(), "It", Any, first.near))
    assert (value, type(error)) == (local(1), failed)


def deploy(monkeypatch: pytest.MonkeyPatch, name: str, source: str) -> Any:
    monkeypatch.delitem(sys.modules, "shop", raising=False)
    monkeypatch.setitem(sys.modules, name, module := types.ModuleType(name))
    exec(f"from dataclasses import dataclass\nfrom pydantic import BaseModel\n{source}", vars(module))
    return module


@pytest.mark.parametrize("header", ["@dataclass(slots=True)\nclass Order:", "class Order(BaseModel):"])
def test_a_class_may_change_in_a_deployment(monkeypatch: pytest.MonkeyPatch, header: str) -> None:
    recorded = stored(deploy(monkeypatch, "shop", f"{header} id: int; note: str").Order(id=1, note="a"))
    changed = deploy(monkeypatch, "shop", f"{header} id: int; gift: bool = True").Order
    assert described(decode(recorded, "It")) == described(changed(id=1))
    moved = deploy(monkeypatch, "orders", f"{header} id: int; note: str").Order
    assert decode(recorded, "It", moved | None) == moved(id=1, note="a")
    with pytest.raises(InvalidInput, match="shop:Order, which this process has not loaded"):
        decode(recorded, "It", Approved)
    deploy(monkeypatch, "shop", f"{header} id: int; total: int")
    with pytest.raises(InvalidInput, match="the new field 'total' of Order has no default"):
        decode(recorded, "It")


def test_one_process_may_run_the_module_as_a_script_and_the_next_import_it(tmp_path: Path) -> None:
    (tmp_path / "app.py").write_text(
        "import dataclasses, json, sys\n"
        "from muster._codec import decode, encode\n"
        "Order = dataclasses.dataclass(type('Order', (), {}))\n"
        "def main(): print(json.dumps(encode(Order(), 'It')), type(decode(json.load(sys.stdin), 'It', near=[main])))\n"
        "if __name__ == '__main__': main()"
    )
    recorded = "null"
    for how, expected in ((["app.py"], "None"), (["-c", "import app; app.main()"], "app."), (["app.py"], "__main__.")):
        printed = subprocess.check_output([sys.executable, *how], input=recorded, cwd=tmp_path, text=True)
        recorded, _, kind = printed.partition(" <class '")
        assert kind.startswith(expected)


def test_stored_data_neither_imports_nor_calls(monkeypatch: pytest.MonkeyPatch) -> None:
    shop = deploy(monkeypatch, "shop", "calls = []\n__getattr__ = act = calls.append\nclass Job: __init__ = act")
    for name in ("shop:act", "shop:Job", "shop:lazy", "tabnanny:NannyNag"):
        with pytest.raises(InvalidInput):
            decode({"$python": name, "$value": "a"}, "It")
    assert not {"a", "lazy"} & set(shop.calls) and "tabnanny" not in sys.modules


@dataclasses.dataclass(frozen=True)
class Frozen(Exception):
    amount: int


class Declined(Exception):
    def __init__(self, card: str, *, price: Price) -> None:
        super().__init__(f"{card} was declined")
        self.price = price


def raised(function: Callable[[], object]) -> Exception:
    try:
        function()
    except Exception as error:
        return error
    raise AssertionError("It has not raised.")


def copy_of_error(error: BaseException) -> Any:
    failure = json.loads(json.dumps(recorded_failure(error), allow_nan=False))
    return rebuilt_error({**failure["error"], **failure})


class Strict(BaseModel):
    score: Annotated[int, Field(gt=0)]
    name: Annotated[str, AfterValidator(int)]
    tags: list[str]


@pytest.mark.parametrize(
    ("error", "attributes"),
    [
        (KeyError((1, 2**63)), ""),
        (Declined("visa", price=Price(5)), "price"),
        (Frozen(5), "amount"),
        (RetryLater("busy", after=2), "after code details"),
        (raised(lambda: open("/no/such/file").close()), "errno strerror filename filename2"),
        (OSError("plain"), "errno filename"),
        (raised(b"\xff".decode), "object start reason"),
        (raised(lambda: json.loads("{")), "pos doc"),
        (subprocess.CalledProcessError(2, ["make"], b"x" * 20_000), "returncode cmd stdout"),
        (asyncio.IncompleteReadError(b"a", 2), "partial expected"),
        (raised(lambda: Strict.model_validate_json('{"score": 0, "name": "a", "tags": 1}')), "title"),
        (raised(lambda: Strict.model_validate({"score": ()})), "title"),
    ],
)
def test_an_exception_keeps_its_class_message_and_attributes(error: Exception, attributes: str) -> None:
    copy = copy_of_error(error)
    assert (type(copy), str(copy), repr(copy)) == (type(error), str(error), repr(error))
    for name in ["args", *attributes.split()]:
        assert described(getattr(copy, name)) == described(getattr(error, name))
    if isinstance(error, pydantic.ValidationError):
        assert repr(copy.errors()) == repr(error.errors())


def test_an_exception_keeps_its_causes_and_members() -> None:
    error = RuntimeError("failed")
    error.__cause__ = KeyError("a")
    error.__cause__.__cause__ = error
    assert repr(copy_of_error(error).__cause__) == "KeyError('a')"
    group = ExceptionGroup("several", [error, ExceptionGroup("inner", [OSError(2, "no")])])
    assert repr(copy_of_error(group)) == repr(group)
    assert copy_of_error(group).subgroup(FileNotFoundError) is not None


def test_an_http_error_keeps_its_response_but_not_the_credentials() -> None:
    request: Any = httpx.Request("POST", "http://127.0.0.1/chat", headers={"authorization": "Bearer abc"})
    response: Any = httpx.Response(429, headers={"retry-after": "3"}, json={"error": "slow"}, request=request)
    for error in (raised(response.raise_for_status), openai.RateLimitError("slow", response=response, body={"a": 1})):
        copy = copy_of_error(error)
        assert (type(copy), str(copy), copy.request.url) == (type(error), str(error), request.url)
        assert (copy.response.status_code, copy.response.headers["retry-after"]) == (429, "3")
        assert copy.response.json() == {"error": "slow"}
        assert "Bearer" not in json.dumps(recorded_failure(error)["data"])


def test_an_exception_is_recorded_whatever_it_holds(monkeypatch: pytest.MonkeyPatch) -> None:
    source = "class Busy(LookupError):\n def __str__(self): return f'held: {self.lock.locked()}'"
    error = deploy(monkeypatch, "shop", source).Busy()
    vars(error).update(lock=threading.Lock(), key=SecretStr("abc"), large="x" * 10**6, id=7)
    failure = recorded_failure(error)
    assert failure["data"]["attributes"] == {"id": 7}
    assert isinstance(copy_of_error(error), type(error))
    del sys.modules["shop"]
    copy = rebuilt_error({**failure["error"], **failure})
    assert isinstance(copy, LookupError) and (type(copy).__name__, str(copy)) == ("Busy", "held: False")


def test_an_exception_that_a_released_version_has_recorded_is_rebuilt() -> None:
    data = {"classes": [[__name__, "Declined"]], "args": ["no"], "attributes": {"price": 5}, "advice": {}}
    copy: Any = rebuilt_error({"code": "Declined", "message": "no", "retryable": True, "data": data})
    assert (type(copy), str(copy), copy.price) == (Declined, "no", 5)
