"""Converts Python values to the plain JSON that agents in other languages read, and refuses what would be altered."""

import dataclasses
import functools
import json
import logging
import re
from collections import OrderedDict
from collections.abc import Iterable
from datetime import date, time
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any
from uuid import UUID

from ._classes import is_model
from ._unawaited import missing_await
from .errors import InvalidInput

MAX_SAFE_INTEGER = 2**53 - 1

_LONG_INTEGER = re.compile(r"(?:^|[:,\[])-?(?:9\d{15}|\d{17})")
"""Smaller integers, such as the token of an attempt, are below MAX_SAFE_INTEGER."""
_SPECIAL_KEY = re.compile(r'[{,]"(?:[-\d][^"]{0,30}|true|false|null|__proto__)":')


def dumps(value: object, what: str = "The value", *, keeps_order: bool = False) -> str:
    """Raises InvalidInput if JSON cannot represent the value, or its receiver would get another value.

    `keeps_order`: a dict whose keys arrive in another order counts as another value, as an OrderedDict always does.
    """
    try:
        text = _ENCODER.encode(value)
        if _LONG_INTEGER.search(text) or _SPECIAL_KEY.search(text):
            json.loads(
                text,
                parse_int=_check_integer,
                object_pairs_hook=functools.partial(_check_keys, value, what, keeps_order),
            )
    except (TypeError, ValueError, RecursionError) as error:
        raise InvalidInput(f"{what} cannot be stored as JSON: {error}") from error
    return text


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


def _check_keys(whole: object, what: str, keeps_order: bool, pairs: list[tuple[str, Any]]) -> None:
    names = [name for name, _ in pairs]
    if "__proto__" in names:
        raise ValueError("the API refuses the key '__proto__'. Next: rename it.")
    if len(set(names)) < len(names):
        raise ValueError("two keys of a dict are the same string in JSON. Next: use strings as keys.")
    if is_reordered(names):
        if keeps_order or _has_ordered_dict(whole, names):
            raise ValueError(
                "the API would sort the integer keys of a dict. Next: send a list of pairs, or if the order does not "
                "matter, insert these keys first and in ascending order."
            )
        _warn_of_order(what)


def _has_ordered_dict(value: Any, names: list[str]) -> bool:
    if isinstance(value, OrderedDict) and [str(key) for key in value] == names:
        return True
    if hasattr(value, "model_dump") or dataclasses.is_dataclass(value):
        value = getattr(value, "__dict__", None)
    parts = value.values() if isinstance(value, dict) else value if isinstance(value, list | tuple) else ()
    return any(_has_ordered_dict(part, names) for part in parts)


@functools.lru_cache(maxsize=256)
def _warn_of_order(what: str) -> None:
    message = "%s has a dict with integer keys, which the API sorts. If their order matters, send a list of pairs."
    logging.getLogger("muster").warning(message, what)


def _checked(value: Any) -> Any:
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
