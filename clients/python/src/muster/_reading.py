"""A reading: the record of what a type has made of a stored JSON value.

Invariant: a task gets the same result every time. The first one overrules the generated defaults and the validators of
later runs. A field that the type has gained, or whose type has changed, has its current value.
"""

import copy
import json
from typing import Any

from ._classes import Classes, fields_of, set_attributes
from ._codec import flattened, unflattened
from ._schema import Mismatch, Schema
from ._tagged import TAG, Reader, Writer, tagged
from .errors import InvalidInput

MAX_CHARACTERS = 256 * 1024

_STORED = {TAG: "stored"}
"""Stands for a part that equals that of the stored value."""


def read_stored(schema: Schema, stored: Any, what: str, first: Any) -> tuple[Any, Any]:
    """The value, and its reading. `first`: the recorded one, or None. Raises InvalidInput."""
    classes = Classes(schema.hint)
    written = None if first is None else _expanded(unflattened(first["value"]), stored)
    try:
        # A validator may modify its argument.
        value = schema.read(copy.deepcopy(stored))
    except Mismatch as mismatch:
        if first is None or not mismatch.is_of_rule or not (restored := _restored(written, classes)):
            raise InvalidInput(f"{what} is invalid: {mismatch}") from None
        value = restored[0]
    else:
        value = value if first is None else _merged(written, value, classes)
    reading = reading_of(schema, value, stored)
    return value, reading if len(json.dumps(reading)) <= MAX_CHARACTERS else first


def reading_of(schema: Schema, value: Any, stored: Any) -> dict[str, Any]:
    return {"value": flattened(_shortened(_written(value, Classes(schema.hint)), stored))}


def _written(value: Any, classes: Classes) -> Any:
    try:
        return Writer(classes, omits=True).write(value)
    except Exception:  # The code of its classes has raised, which must not fail a valid value.
        return tagged("omitted", f"a value of type {type(value).__name__}")


def _restored(written: Any, classes: Classes) -> list[Any]:
    """Empty if a part was not recorded, such as a secret, or no longer fits its class."""
    reader = Reader(classes)
    try:
        value = reader.read(written)
    except Exception:  # A class that has changed may raise anything.
        return []
    return [] if reader.has_omissions else [value]


def _merged(written: Any, current: Any, classes: Classes) -> Any:
    """Keeps the parts of `current` that equal the record."""
    kind = type(current)
    tag = written.get(TAG) if isinstance(written, dict) else None
    if isinstance(tag, str) and ":" in tag and not issubclass(kind, tuple) and (names := fields_of(kind)):
        if tag.replace(":", ".").rpartition(".")[2] != kind.__name__.partition("[")[0]:
            return current
        fields = {name: getattr(current, name) for name in names if name in written and hasattr(current, name)}
        changes = _changes(written, fields, classes)
        if changes:
            set_attributes(current := copy.copy(current), changes)
        return current
    if kind is dict and isinstance(written, dict) and tag is None and written.keys() <= current.keys():
        changes = _changes(written, {name: current[name] for name in written}, classes)
        return {**current, **changes} if changes else current
    if kind is list and isinstance(written, list) and len(written) == len(current):
        changes = _changes(written, dict(enumerate(current)), classes)
        return [changes.get(index, part) for index, part in enumerate(current)] if changes else current
    if written is None or _written(current, classes) == written:
        return current
    restored = _restored(written, classes)
    return restored[0] if restored and (current is None or type(restored[0]) is kind) else current


def _changes(written: Any, parts: dict[Any, Any], classes: Classes) -> dict[Any, Any]:
    merged = {name: _merged(written[name], part, classes) for name, part in parts.items()}
    return {name: part for name, part in merged.items() if part is not parts[name]}


def _shortened(written: Any, stored: Any) -> Any:
    if isinstance(written, str | list | dict) and json.dumps(written) == json.dumps(stored):
        return _STORED
    return _aligned(_shortened, written, stored)


def _expanded(written: Any, stored: Any) -> Any:
    return stored if written == _STORED else _aligned(_expanded, written, stored)


def _aligned(convert: Any, written: Any, stored: Any) -> Any:
    """Converts each part of `written` that `stored` has too."""
    if isinstance(written, dict) and isinstance(stored, dict):
        return {name: convert(part, stored[name]) if name in stored else part for name, part in written.items()}
    if isinstance(written, list) and isinstance(stored, list) and len(written) == len(stored):
        return list(map(convert, written, stored, strict=True))
    return written
