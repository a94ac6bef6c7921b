"""Schemas from Pydantic 2. Imported only for types that need it."""

import contextlib
import functools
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

    def record(value: Any) -> Any:
        if _has_secret(adapter.dump_python(value, round_trip=True, warnings=False)):
            raise ValueError("it contains a secret, which Pydantic would replace with asterisks")
        write = functools.partial(adapter.dump_python, mode="json", round_trip=True, warnings=False)
        aliased, named = write(value, by_alias=True), write(value, by_alias=False)
        # A field with a serialization alias is read by its name.
        if aliased != named:
            with contextlib.suppress(Mismatch):
                if write(parse(named, ""), by_alias=False) == named:
                    return named
        return aliased

    return Schema(described, parse, dump, record, adapter.validate_python)


def _has_secret(value: Any) -> bool:
    if isinstance(value, dict):
        return any(map(_has_secret, value.values()))
    if isinstance(value, list | tuple | set | frozenset):
        return any(map(_has_secret, value))
    return hasattr(value, "get_secret_value")


def _mismatch(path: str, error: ValidationError) -> Mismatch:
    problems = (f"{'.'.join(map(str, one['loc']))}: {one['msg']}".lstrip(": ") for one in error.errors()[:5])
    return Mismatch(path, "; ".join(problems))
