"""Schemas from Pydantic 2. Imported only for types that need it."""

import json
from collections.abc import Callable
from typing import Any

from pydantic import PydanticUserError, TypeAdapter, ValidationError

from .errors import InvalidInput


def adapt(hint: Any) -> tuple[dict[str, Any], Callable[[Any], Any]]:
    """Returns the JSON Schema of a type, and a function that converts a JSON value or raises InvalidInput."""
    try:
        adapter: TypeAdapter[Any] = TypeAdapter(hint)
        described = adapter.json_schema()
    except PydanticUserError as error:
        raise TypeError(f"The type {hint} cannot be read from JSON: {error.message}") from None

    def validate(value: Any) -> Any:
        try:
            # In JSON mode, strict models accept strings for dates and arrays for tuples.
            return adapter.validate_json(json.dumps(value))
        except ValidationError as error:
            problems = (f"{'.'.join(map(str, one['loc']))}: {one['msg']}".lstrip(": ") for one in error.errors()[:5])
            raise InvalidInput("; ".join(problems)) from None

    return described, validate
