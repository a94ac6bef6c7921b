"""Keeps the classes in the result of a tool, which Pydantic AI records as plain JSON. Hooks rely on them."""

import json
from contextlib import suppress
from typing import Any

from pydantic_ai.capabilities import Hooks

from .._codec import decode, encode
from .._steps import Json
from .._tagged import TAG
from ..errors import InvalidInput, UnrecordableResult
from ._containers import containers_in, parts_of
from ._edits import MAX_CHARACTERS
from ._history import prompt_changed
from ._sharing import is_library

_WHAT = "The result of a tool"


def with_types(value: Json, result: object, tool: object) -> Json:
    """`value`: the JSON form of the outcome."""
    # The JSON form is then all that can be stored.
    with suppress(UnrecordableResult):
        text = json.dumps(encode(result, _WHAT, near=_near(tool)))
        if TAG in text and len(text) <= MAX_CHARACTERS // 2:
            return {**value, "typed": text}
    kinds = (type(each.value) for each in containers_in(result, parts_of).values())
    lost = next((kind for kind in kinds if not is_library(kind.__module__)), None)
    return value if lost is None else {**value, "lost_class": lost.__name__}


def may_read_results(capability: object) -> bool:
    """Whether it has hooks of the application."""
    return isinstance(capability, Hooks) or not is_library(type(capability).__module__)


def typed_result(value: Json, name: str, tool: object) -> Any:
    """For a value that has the field `typed`."""
    try:
        return decode(json.loads(value["typed"]), _WHAT, near=_near(tool))
    except InvalidInput as error:
        raise prompt_changed(f"tool {name}", str(error)) from error


def _near(tool: object) -> list[object]:
    """The function of a function tool leads to its local classes."""
    schema = getattr(getattr(tool, "call_func", None), "__self__", None)
    return [getattr(schema, "function", None)]
