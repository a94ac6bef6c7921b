"""Type hints as schemas. These tests need no API."""

import asyncio
import functools
import random
from collections.abc import Callable
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, datetime
from enum import Enum
from typing import TYPE_CHECKING, Annotated, Any, Literal

import pytest
from pydantic import BaseModel, Field, TypeAdapter, ValidationError

from muster import Agent, Context, SyncContext
from muster._json import dumps
from muster._schema import schema_of
from muster._signature import Signature
from muster.errors import InvalidInput

if TYPE_CHECKING:
    from decimal import Decimal


class Size(Enum):
    SMALL = "s"


@dataclass
class Order:
    size: Size
    at: datetime
    tags: list[str] = field(default_factory=list)


class Review(BaseModel):
    pr_number: int = Field(gt=0, alias="prNumber")


def call(function: Callable[..., Any], value: object) -> Any:
    return asyncio.run(Signature(function, "f", Context, SyncContext).call(value, "the context"))


def test_parameters_are_the_fields_of_the_input() -> None:
    def f(context: SyncContext, a: int, *, b: Annotated[int, Field(lt=9)] = 2) -> list[Any]:
        return [context, a, b]

    assert call(f, {"a": 1}) == ["the context", 1, 2]
    with pytest.raises(InvalidInput, match="The input of 'f' is invalid: b: Input should be less than 9"):
        call(f, {"a": 1, "b": 9})


def test_a_sole_dataclass_model_or_positional_parameter_is_the_whole_input() -> None:
    async def order(order: Order) -> Order:
        assert order == Order(Size.SMALL, datetime(2030, 1, 2, tzinfo=UTC))
        return order

    async def review(review: Review) -> list[Review]:
        return [review]

    async def text(text: str, /) -> str:
        return text

    stored = {"size": "s", "at": "2030-01-02T00:00:00+00:00", "tags": []}
    assert call(order, {"size": "s", "at": "2030-01-02T00:00:00.000Z"}) == stored
    assert call(review, {"prNumber": "7"}) == [{"prNumber": 7}]
    assert call(text, "a") == "a"
    with pytest.raises(InvalidInput, match=r"tags\[1\]: expected string, got int"):
        call(order, {**stored, "tags": ["a", 1]})


def test_a_union_of_records_is_the_whole_input_and_loses_no_field() -> None:
    @dataclass
    class Text:
        text: str

    @dataclass
    class Link:
        text: str
        url: str

    def f(part: Text | Link | None = None) -> str:
        return type(part).__name__

    assert [call(f, value) for value in ({"text": "a"}, {"text": "a", "url": "b"}, {})] == ["Text", "Link", "NoneType"]
    assert schema_of(list[Text] | list[Link]).parse([{"text": "a", "url": "b"}], "It") == [Link("a", "b")]


def test_numbers_and_times_as_other_languages_write_them() -> None:
    assert schema_of(float).parse(12345678901234567000, "It") == 1.2345678901234567e19
    for fraction, microsecond in (("5", 500_000), ("123456789", 123_456)):
        assert schema_of(datetime).parse(f"2030-01-02T00:00:00.{fraction}Z", "It").microsecond == microsecond


@pytest.mark.parametrize(
    ("returns", "value"), [(int, "a"), (Review, {"prNumber": 0}), (Any, float("nan")), (Any, object())]
)
def test_an_invalid_result_is_refused(returns: Any, value: object) -> None:
    def f() -> Any:
        return value

    f.__annotations__["return"] = returns
    with pytest.raises(InvalidInput, match="The result of 'f'"):
        call(f, {})


def test_a_type_that_is_imported_only_for_checkers_does_not_hide_the_others() -> None:
    def f(size: Size, price: Decimal) -> Decimal:
        assert size is Size.SMALL
        return price

    assert call(f, {"size": "s", "price": "1.5"}) == "1.5"


def test_a_handler_that_cannot_work_is_refused_when_it_is_defined() -> None:
    def wrong_context(context: Context) -> None: ...
    def wrong_type(lock: asyncio.Lock) -> None: ...
    def generator() -> Any:
        yield

    handlers: dict[str, Callable[..., Any]] = {"SyncContext": wrong_context, "JSON": wrong_type, "emit": generator}
    for hint, handler in handlers.items():
        with pytest.raises(TypeError, match=hint):
            Agent("ann").capability(handler)


def test_standard_types_accept_what_strict_pydantic_accepts() -> None:
    rng = random.Random(1)

    def hint(depth: int) -> Any:
        kind = rng.randrange(10 if depth else 6)
        if kind < 6:
            return [str, int, float, bool, Size, Literal["a", "b"]][kind]
        part = hint(depth - 1)
        return [list[part], dict[str, part], part | None, make_dataclass("D", [("a", part)])][kind - 6]  # type: ignore[valid-type]

    def value(depth: int) -> Any:
        kind = rng.randrange(10 if depth else 6)
        if kind < 6:
            return ["a", "s", 3, 0.5, True, None][kind]
        return [value(depth - 1) for _ in range(rng.randrange(3))] if kind < 8 else {"a": value(depth - 1)}

    accepted = 0
    for kind in (hint(2) for _ in range(200)):
        model = TypeAdapter(kind)
        for given in (value(2) for _ in range(30)):
            try:
                expected = model.validate_json(dumps(given), strict=True)
            except ValidationError:
                with pytest.raises(InvalidInput):
                    schema_of(kind).parse(given, "It")
            else:
                assert schema_of(kind).parse(given, "It") == expected
                accepted += 1
    assert accepted > 300


def passing_on(function: Callable[..., Any]) -> Callable[..., Any]:
    return functools.wraps(function)(lambda *args: function(*args))


def test_an_async_handler_may_have_a_plain_decorator() -> None:
    @passing_on
    async def awaited(a: int, context: Context) -> int:
        return a + 1

    async def blocking(a: int, context: SyncContext) -> int:
        return a + 2

    run = functools.wraps(blocking)(lambda *args: asyncio.run(blocking(*args)))
    assert [call(handler, {"a": 1}) for handler in (awaited, run)] == [2, 3]


def test_an_undefined_annotation_does_not_hide_the_others() -> None:
    scope: dict[str, Any] = {"Size": Size}
    exec("def f(size: 'Size', other: 'Missing', c: 'SyncContext') -> 'Missing': return [size.name, other, c]", scope)
    assert call(scope["f"], {"size": "s", "other": 1}) == ["SMALL", 1, "the context"]
