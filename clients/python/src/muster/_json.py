"""Converts Python values to the plain JSON that agents in other languages read, and refuses what would be altered."""

import contextlib
import dataclasses
import functools
import json
import logging
import math
import re
from collections import OrderedDict
from collections.abc import Iterable, Mapping, Set
from datetime import date, time
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any, get_args, get_origin
from uuid import UUID

from ._classes import is_model
from ._hints import field_hints
from ._unawaited import missing_await
from .errors import InvalidInput

MAX_SAFE_INTEGER = 2**53 - 1

_LONG_INTEGER = re.compile(r"(?:^|[:,\[])-?(?:9\d{15}|\d{17})")
"""Smaller integers, such as the token of an attempt, are below MAX_SAFE_INTEGER."""
_SPECIAL_KEY = re.compile(r'[{,]"(?:[-\d][^"]{0,30}|true|false|null|__proto__)":')


class _Altered(ValueError):
    """A part of a value would not arrive as it is."""

    def __init__(self, reason: str, path: str) -> None:
        super().__init__(f"at {path.removeprefix('.')}, {reason}" if path else reason)


def dumps(value: object, what: str = "The value", *, is_exact: bool = False) -> str:
    """Raises InvalidInput, with the path, if JSON cannot represent the value, or its receiver would get another value.

    `is_exact`: a set, a key that is no string, and keys that arrive in another order count as another value too.
    """
    with contextlib.suppress(TypeError, ValueError, RecursionError):
        text = _ENCODER.encode(value)
        if not (_LONG_INTEGER.search(text) or _SPECIAL_KEY.search(text)):
            return text
    try:
        return _ENCODER.encode(_Conversion(what, is_exact).convert(value, "", is_declared=False))
    except (_Altered, RecursionError) as error:
        reason = error if isinstance(error, _Altered) else "it contains itself, or is nested too deeply"
        raise InvalidInput(f"{what} cannot be stored as JSON: {reason}") from error


@dataclasses.dataclass
class _Conversion:
    """The slow path of dumps(), for a value that may have a problem."""

    what: str
    is_exact: bool

    def convert(self, value: Any, path: str, is_declared: bool) -> Any:
        """`is_declared`: the annotation of a field lets the receiver restore sets and keys."""
        try:
            simple = self._outermost(value, self.is_exact and not is_declared)
        except (TypeError, ValueError) as error:
            raise _Altered(str(error), path) from error
        if isinstance(simple, list | tuple):
            return [self.convert(part, f"{path}[{index}]", is_declared) for index, part in enumerate(simple)]
        if not isinstance(simple, dict):
            return simple
        kind: type = type(value)
        hints = field_hints(kind) if dataclasses.is_dataclass(value) else {}
        return {
            name: self.convert(part, f"{path}.{name}", _is_restored(hints[name]) if name in hints else is_declared)
            for name, part in simple.items()
        }

    def _outermost(self, value: Any, needs_json_types: bool) -> Any:
        if isinstance(value, dict):
            return self._with_string_keys(value, needs_json_types)
        if isinstance(value, set | frozenset) and not needs_json_types:
            return list(value)
        if isinstance(value, float) and not math.isfinite(value):
            raise ValueError(f"it contains the number {value}. Next: send None or a string.")
        if isinstance(value, int) and abs(value) > MAX_SAFE_INTEGER:
            _check_integer(str(int(value)))
        if value is None or isinstance(value, str | int | float | list | tuple):
            return value
        return self._outermost(_checked(value), needs_json_types)

    def _with_string_keys(self, value: dict[Any, Any], needs_json_types: bool) -> dict[str, Any]:
        for key in value:
            is_convertible = key is None or isinstance(key, int | float)
            if not isinstance(key, str) and (needs_json_types or not is_convertible):
                raise TypeError(f"it contains the key {key!r:.40}, which is no string. Next: use strings as keys.")
        names = [key if isinstance(key, str) else _ENCODER.encode(key) for key in value]
        if "__proto__" in names:
            raise ValueError("the API refuses the key '__proto__'. Next: rename it.")
        if len(set(names)) < len(names):
            raise ValueError("two keys of a dict are the same string in JSON. Next: use strings as keys.")
        if is_reordered(names):
            if self.is_exact or isinstance(value, OrderedDict):
                raise ValueError(
                    "the API would sort the integer keys of a dict. Next: send a list of pairs, or if the order does "
                    "not matter, insert these keys first and in ascending order."
                )
            _warn_of_order(self.what)
        return dict(zip(names, value.values(), strict=True))


def _is_restored(hint: Any) -> bool:
    """Whether an annotation has a set, or a mapping whose keys are no strings."""
    kind, arguments = get_origin(hint) or hint, get_args(hint)
    if isinstance(kind, type) and issubclass(kind, Set):
        return True
    is_mapping = isinstance(kind, type) and issubclass(kind, Mapping)
    return (is_mapping and arguments[:1] not in ((), (str,), (Any,))) or any(map(_is_restored, arguments))


def plain(value: object) -> Any:
    """The JSON value without the checks of dumps(), for use within this process. Raises TypeError or ValueError."""
    return json.loads(json.dumps(value, default=_simplified))


def present(**fields: Any) -> dict[str, Any]:
    """The fields that are not None."""
    return {name: value for name, value in fields.items() if value is not None}


def is_reordered(names: Iterable[str]) -> bool:
    """Whether JavaScript, and so the API, changes the order of these keys. It sorts array indexes to the front."""
    last = -1
    for name in names:
        if name.isdecimal() and len(name) <= 10 and str(index := int(name)) == name and index < 2**32:
            if index < last:
                return True
            last = index
        else:
            last = 2**32
    return False


def _check_integer(text: str) -> None:
    # JavaScript writes the shortest digits that identify the float, and from 22 digits on an exponent.
    if len(text.lstrip("-")) > 21 or Decimal(repr(float(text))) != Decimal(text):
        raise ValueError(
            f"the integer {text[:40]} has more digits than a JSON number keeps. Next: send it as a string."
        )


@functools.lru_cache(maxsize=256)
def _warn_of_order(what: str) -> None:
    message = "%s has a dict with integer keys, which the API sorts. If their order matters, send a list of pairs."
    logging.getLogger("muster").warning(message, what)


def _checked(value: Any) -> Any:
    if isinstance(value, set | frozenset):
        raise TypeError("it contains a set. Next: send sorted(...) of it.")
    simple = _simplified(value)
    # Schemas depend on this module.
    if is_model(type(value)):
        from ._pydantic import check_model

        check_model(value, simple)
    elif hasattr(value, "__post_init__") or hasattr(value, "__pydantic_validator__"):
        from ._schema import check_stable

        check_stable(value, type(value), _arguments)
    return simple


def _arguments(value: object) -> Any:
    """Without the fields that each instance of a dataclass computes for itself."""

    def simplified(part: Any) -> Any:
        if not dataclasses.is_dataclass(part):
            return _simplified(part)
        return {field.name: getattr(part, field.name) for field in dataclasses.fields(part) if field.init}

    return json.loads(json.dumps(value, default=simplified))


def _simplified(value: Any) -> Any:
    if hasattr(value, "model_dump"):
        return value.model_dump(mode="json", by_alias=True)
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, date | time):
        return value.isoformat()
    if isinstance(value, UUID | Decimal | PurePath):
        return str(value)
    if isinstance(value, set | frozenset):
        return list(value)
    if call := missing_await(value):
        raise TypeError(f"it contains {call}. Next: add 'await'.")
    raise TypeError(f"it contains a value of type {type(value).__name__}")


_ENCODER = json.JSONEncoder(default=_checked, allow_nan=False, separators=(",", ":"))
