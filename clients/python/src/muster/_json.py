"""Converts Python values to JSON."""

import dataclasses
import json
from collections.abc import Iterable
from datetime import date, time
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any
from uuid import UUID

from .errors import InvalidInput

MAX_SAFE_INTEGER = 2**53 - 1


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


def dumps(value: object, what: str = "The value") -> str:
    """Raises InvalidInput if JSON cannot represent the value."""
    try:
        return _ENCODER.encode(value)
    except (TypeError, ValueError, RecursionError) as error:
        raise InvalidInput(f"{what} cannot be stored as JSON: {error}") from error


def present(**fields: Any) -> dict[str, Any]:
    """The fields that are not None."""
    return {name: value for name, value in fields.items() if value is not None}


def _plain(value: Any) -> Any:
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
    raise TypeError(f"it contains a value of type {type(value).__name__}")


_ENCODER = json.JSONEncoder(default=_plain, allow_nan=False, separators=(",", ":"))
