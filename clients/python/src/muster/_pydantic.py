"""Schemas from Pydantic 2. Imported only for types that need it."""

import json
from typing import Any

from pydantic import PydanticUserError, TypeAdapter, ValidationError

from ._schema import Mismatch, Schema


def adapt(hint: Any) -> Schema:
    """Raises TypeError if Pydantic does not support the type."""
    try:
        adapter: TypeAdapter[Any] = TypeAdapter(hint)
        described = adapter.json_schema()
    except PydanticUserError as error:
        raise TypeError(f"The type {hint} cannot be read from JSON: {error.message}") from None

    def parse(value: Any, path: str) -> Any:
        try:
            # In JSON mode, strict models accept strings for dates and arrays for tuples.
            return adapter.validate_json(json.dumps(value))
        except ValidationError as error:
            raise _mismatch(path, error) from None

    def dump(value: Any) -> Any:
        try:
            return adapter.dump_python(adapter.validate_python(value), mode="json", by_alias=True)
        except ValidationError as error:
            raise _mismatch("", error) from None

    return Schema(described, parse, dump)


def _mismatch(path: str, error: ValidationError) -> Mismatch:
    problems = (f"{'.'.join(map(str, one['loc']))}: {one['msg']}".lstrip(": ") for one in error.errors()[:5])
    return Mismatch(path, "; ".join(problems))
