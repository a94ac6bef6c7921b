"""Generated values of all the types that a step may return, and a comparison that is stricter than `==`."""

import dataclasses
from collections import Counter, OrderedDict, defaultdict, deque
from datetime import UTC, datetime, time, timedelta, timezone
from enum import Enum, IntEnum, IntFlag
from pathlib import PurePosixPath
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo

from hypothesis import strategies as st
from pydantic import BaseModel, Field, PrivateAttr, RootModel, field_validator


class Color(str, Enum):  # noqa: UP042
    RED = "red"


class Level(IntEnum):
    LOW = 1


class Access(IntFlag):
    READ = 1
    WRITE = 2


class Point(NamedTuple):
    x: Any
    y: int = 0


class Markup(str):
    pass


@dataclasses.dataclass
class Approved:
    reason: Any


@dataclasses.dataclass
class Rejected:
    reason: Any


@dataclasses.dataclass(frozen=True, slots=True)
class Price:
    cents: int
    label: str = dataclasses.field(init=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "label", f"${self.cents}")
        object.__setattr__(self, "cents", self.cents * 100)


class Payment(BaseModel, extra="allow"):
    cents: int
    dry_run: bool = Field(default=False, serialization_alias="dryRun")
    _note: Any = PrivateAttr(default=None)

    @field_validator("cents")
    @classmethod
    def from_dollars(cls, dollars: int) -> int:
        return dollars * 100


class Refund(Payment):
    of: Any = None


class Page[T](BaseModel):
    items: list[T]


class Tree(RootModel[Any]):
    pass


def payment(kind: type[Payment], fields: dict[str, Any], note: Any) -> Payment:
    value = kind(**fields)
    value._note = note
    return value


NAMES = ["900", "17", "3", "0", "-1", "01", "4294967294", "4294967295", "__proto__", "constructor", "prototype"]
NAMES += ["toJSON", "$python", "value", "$value", "$undo", "tuple", "exact", "values:Approved", "\ud83d\ude00", "\0"]
TEXT = st.sampled_from(NAMES) | st.text(st.characters(exclude_categories=()), max_size=5)
ZONES = st.sampled_from([None, UTC, timezone(timedelta(hours=-3), "BRT"), ZoneInfo("Europe/Berlin")])
KEYS = st.one_of(
    st.none(),
    st.booleans(),
    TEXT,
    st.integers(),
    st.sampled_from([2**53 - 1, 2**53, -(2**63), 10**21, -0.0, 1.0, 1e21, 5e-324]),
    st.floats(allow_nan=False),
    st.binary(max_size=5),
    st.decimals(allow_nan=False),
    st.fractions(),
    st.uuids(),
    st.dates(),
    st.datetimes(datetime(1900, 1, 1), datetime(2100, 1, 1), timezones=ZONES),
    st.times(timezones=ZONES),
    st.timedeltas(),
    st.ip_addresses(),
    st.sampled_from([Color.RED, Level.LOW, Access.READ | Access.WRITE, Access(0), PurePosixPath("a/b"), range(3)]),
    st.builds(Price, st.integers()),
    st.builds(Markup, TEXT),
)


def _containers(inner: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
    items = st.lists(inner, max_size=3)
    objects = st.dictionaries(TEXT, inner, max_size=4)
    optional = {"dry_run": st.booleans(), "of": inner, "__proto__": inner}
    fields = st.fixed_dictionaries({"cents": st.integers()}, optional=optional)
    return st.one_of(
        items,
        items.map(tuple),
        items.map(lambda each: deque(each, 5)),
        objects,
        objects.map(OrderedDict),
        objects.map(lambda each: defaultdict(list, each)),
        st.dictionaries(KEYS, inner, max_size=3),
        st.builds(Point, inner),
        st.builds(Approved, inner),
        st.builds(Rejected, inner),
        st.builds(payment, st.sampled_from([Payment, Refund]), fields, inner),
        items.map(lambda each: Page[Any](items=each)),
        inner.map(Tree),
    )


LEAVES = st.one_of(
    KEYS,
    st.floats(),
    st.decimals(),
    st.sets(KEYS, max_size=3),
    st.frozensets(KEYS, max_size=3),
    st.lists(TEXT, max_size=3).map(Counter),
    st.builds(lambda: Page[Payment | None](items=[Refund(cents=5), None])),
)
VALUES = st.recursive(LEAVES, _containers, max_leaves=8)


def described(value: Any) -> Any:
    """Equal for two values only if they have the same types, contents and order of keys."""
    parts: Any
    if isinstance(value, BaseModel):
        parts = described([vars(value), value.model_extra, value.__pydantic_private__, value.model_fields_set])
    elif dataclasses.is_dataclass(value):
        parts = [described(getattr(value, field.name)) for field in dataclasses.fields(value)]
    elif isinstance(value, dict):
        parts = [[described(item) for item in value.items()], getattr(value, "default_factory", None)]
    elif isinstance(value, list | tuple | deque):
        parts = [[described(item) for item in value], getattr(value, "maxlen", None)]
    elif isinstance(value, set | frozenset):
        parts = sorted(repr(described(item)) for item in value)
    else:
        parts = [repr(value), value.fold if isinstance(value, datetime | time) else None]
    return type(value), parts
