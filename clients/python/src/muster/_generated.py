"""Carries the generated defaults of a workflow's input over an edit. Its recorded steps have used them."""

import contextlib
import dataclasses
from typing import Any

from ._classes import is_model
from ._json import plain
from ._schema import is_generator


def generated_in(value: Any, stored: Any) -> dict[str, Any]:
    """The JSON of the fields that a factory has supplied. Lists are left out: an edit may move their items."""
    found: dict[str, Any] = {}
    for name, key, factory in _fields(value) if isinstance(stored, dict) else []:
        part = getattr(value, name, None)
        if key in stored:
            if inner := generated_in(part, stored[key]):
                found[key] = inner
        elif is_generator(factory):
            with contextlib.suppress(TypeError, ValueError):  # What JSON cannot hold is generated again.
                found[key] = [plain(part)]
    return found


def with_generated(edited: Any, generated: dict[str, Any]) -> Any:
    """`generated`: a result of generated_in(), in which a list holds one value, and a dict the fields of a record."""
    if not isinstance(edited, dict):
        return edited
    filled = dict(edited)
    for key, part in generated.items():
        if isinstance(part, list):
            filled.setdefault(key, part[0])
        elif key in filled:
            filled[key] = with_generated(filled[key], part)
    return filled


def _fields(value: Any) -> list[tuple[str, str, Any]]:
    """The attribute, the JSON name and the factory of each field, except those that are computed from other fields."""
    kind: Any = type(value)
    if is_model(kind):
        return [
            (name, field.alias or name, field.default_factory)
            for name, field in kind.model_fields.items()
            if not getattr(field, "default_factory_takes_validated_data", False)
        ]
    if dataclasses.is_dataclass(kind):
        return [(field.name, field.name, field.default_factory) for field in dataclasses.fields(kind) if field.init]
    return []
