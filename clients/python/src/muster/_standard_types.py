"""How the history stores the types of the standard library: each as a tag and a simpler value."""

import base64
import ipaddress
import pathlib
import re
from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from fractions import Fraction
from typing import Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

from ._classes import imported


class Unsupported(Exception):
    """A value cannot be stored. The message names it, as in 'a value of type Lock'."""

    path = ""


class Form(NamedTuple):
    kind: type
    simplify: Callable[[Any], Any]
    restore: Callable[[Any], Any]


_FACTORIES = {kind.__name__: kind for kind in (list, dict, set, int, float, str, bool, tuple, deque, Decimal)}


def _pairs(value: Any) -> list[list[Any]]:
    return [[key, part] for key, part in value.items()]


def _defaultdict(value: defaultdict[Any, Any]) -> list[Any]:
    factory = value.default_factory
    if factory is not None and factory not in _FACTORIES.values():
        raise Unsupported("a defaultdict whose factory is not a built-in type")
    return [factory and factory.__name__, dict(value)]


def _base64(value: bytes) -> str:
    return base64.b64encode(value).decode()


def _moment(value: datetime | time) -> Any:
    """The ISO format, with whatever that omits."""
    zone, more = value.tzinfo, dict[str, Any]({"fold": 1} if value.fold else {})
    if type(zone) is ZoneInfo and zone.key:
        more["zone"] = zone.key
    elif zone is not None:
        if (offset := zone.utcoffset(None)) is None:
            raise Unsupported(f"a time zone of type {type(zone).__name__}, instead of a ZoneInfo")
        if type(zone) is imported("pydantic_core", "TzInfo"):
            more["pydantic"] = True
        elif zone.tzname(None) not in (None, timezone(offset).tzname(None)):
            more["name"] = zone.tzname(None)
    return {"at": value.isoformat(), **more} if more else value.isoformat()


def _restored_moment(kind: type[datetime] | type[time], stored: Any) -> datetime | time:
    if isinstance(stored, str):
        return kind.fromisoformat(stored)
    value = kind.fromisoformat(stored["at"]).replace(fold=stored.get("fold", 0))
    if "zone" in stored:
        return value.replace(tzinfo=ZoneInfo(stored["zone"]))
    if "name" in stored:
        return value.replace(tzinfo=timezone(value.utcoffset() or timedelta(), stored["name"]))
    if "pydantic" in stored and (zone := imported("pydantic_core", "TzInfo")):
        return value.replace(tzinfo=zone((value.utcoffset() or timedelta()).total_seconds()))
    return value


_WRITTEN_AS_TEXT = (
    *(Decimal, Fraction, UUID),
    *(pathlib.PosixPath, pathlib.WindowsPath, pathlib.PurePosixPath, pathlib.PureWindowsPath),
    *(ipaddress.IPv4Address, ipaddress.IPv4Network, ipaddress.IPv4Interface),
    *(ipaddress.IPv6Address, ipaddress.IPv6Network, ipaddress.IPv6Interface),
)

_FORMS = [
    # JSON has these four, but the API would change some of their values.
    Form(int, lambda value: str(value) if value.bit_length() < 2000 else hex(value), lambda text: int(text, 0)),
    Form(float, repr, float),
    Form(
        str, lambda value: value.encode("unicode_escape").decode(), lambda text: text.encode().decode("unicode_escape")
    ),
    Form(dict, _pairs, dict),
    *(Form(kind, list, kind) for kind in (tuple, set, frozenset)),
    *(Form(kind, str, kind) for kind in _WRITTEN_AS_TEXT),
    Form(bytes, _base64, base64.b64decode),
    Form(bytearray, _base64, lambda text: bytearray(base64.b64decode(text))),
    Form(complex, lambda value: [value.real, value.imag], lambda parts: complex(*parts)),
    Form(range, lambda value: [value.start, value.stop, value.step], lambda parts: range(*parts)),
    Form(re.Pattern, lambda value: [value.pattern, value.flags], lambda parts: re.compile(*parts)),
    Form(OrderedDict, lambda value: dict(value.items()), OrderedDict),
    Form(defaultdict, _defaultdict, lambda parts: defaultdict(parts[0] and _FACTORIES[parts[0]], parts[1])),
    Form(deque, lambda value: [list(value), value.maxlen], lambda parts: deque(*parts)),
    Form(date, date.isoformat, date.fromisoformat),
    Form(datetime, _moment, lambda stored: _restored_moment(datetime, stored)),
    Form(time, _moment, lambda stored: _restored_moment(time, stored)),
    Form(timedelta, lambda value: [value.days, value.seconds, value.microseconds], lambda parts: timedelta(*parts)),
    Form(ZoneInfo, lambda value: value.key, ZoneInfo),
]
BY_TYPE = {form.kind: form for form in _FORMS}
BY_TAG = {form.kind.__name__: form for form in _FORMS}


def add_form(form: Form) -> None:
    """For a type of a framework."""
    BY_TYPE[form.kind] = BY_TAG[form.kind.__name__] = form
