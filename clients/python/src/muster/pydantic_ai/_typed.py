"""Keeps the classes in the result of a tool, which Pydantic AI records as plain JSON. Hooks rely on them."""

import json
from contextlib import suppress
from typing import Any

from .._attempt import current_attempt
from .._codec import decode, encode
from .._steps import Json
from .._tagged import TAG
from ..errors import InvalidInput, UnrecordableResult
from ._edits import MAX_CHARACTERS
from ._history import prompt_changed

_WHAT = "The result of a tool"


def with_types(value: Json, result: object, tool: object) -> Json:
    """`value`: the JSON form of the outcome."""
    attempt = current_attempt.get()
    if attempt is not None and attempt.has_default("types_tool_results"):
        # The JSON form is then all that can be stored.
        with suppress(UnrecordableResult):
            text = json.dumps(encode(result, _WHAT, near=_near(tool)))
            if TAG in text and len(text) <= MAX_CHARACTERS // 2:
                return {**value, "typed": text}
    return value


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
