"""Schemas from Pydantic 2. Imported only for types that need it."""

import contextlib
import dataclasses
import functools
import json
import math
import re
from collections import deque
from collections.abc import Callable, Iterator
from typing import Any

from pydantic import BaseModel, PydanticUserError, TypeAdapter, ValidationError

from ._classes import classes_in
from ._hints import field_hints
from ._schema import Mismatch, Schema, Variation, check_stable, is_generator

_RULE = re.compile(r"^(value_error|assertion_error|greater_than|less_than)|_(past|future)$")
"""The types of the errors of validators and bounds."""


def adapt(hint: Any) -> Schema:
    """Raises TypeError if Pydantic does not support the type."""
    try:
        adapter: TypeAdapter[Any] = TypeAdapter(hint)
        described = adapter.json_schema()
    except PydanticUserError as error:
        raise TypeError(f"The type {hint} cannot be read from JSON: {error.message}") from None
    write = functools.partial(adapter.dump_python, mode="json", by_alias=True)
    may_change = _changes_values(adapter.core_schema)

    def parse(value: Any, path: str) -> Any:
        try:
            # In JSON mode, strict models accept strings for dates and arrays for tuples.
            return adapter.validate_json(json.dumps(value))
        except ValidationError as error:
            raise _mismatch(path, error) from None

    def dump(value: Any) -> Any:
        try:
            valid = adapter.validate_python(value)
        except ValidationError as error:
            raise _mismatch("", error) from None
        written = write(valid)
        _check_masked(valid, written, lambda: adapter.dump_python(valid, by_alias=True, warnings=False))
        # Instances have been validated before. Any other value is validated here for the first time.
        if may_change and {id(part) for part in _parts(value) if _is_record(part)} & set(map(id, _parts(valid))):
            check_stable(valid, hint, functools.partial(write, round_trip=True))
        return written

    def record(value: Any) -> Any:
        if any(map(_is_secret, _parts(value))):
            raise ValueError("it contains a secret")
        return write(value, round_trip=True, warnings=False)

    return Schema(described, parse, dump, record, adapter.validate_python, variation=_variation(adapter.core_schema))


def check_model(model: BaseModel, written: Any) -> None:
    """Raises ValueError if the model's own class would read another value from `written`."""
    _check_masked(model, written, lambda: model.model_dump(by_alias=True, warnings=False))
    if (subclass := _undeclared_subclass(model)) is not None:
        whole = written
        with contextlib.suppress(TypeError, ValueError):  # Before 2.7, Pydantic lacks this option.
            whole = model.model_dump(mode="json", by_alias=True, serialize_as_any=True, exclude_defaults=True)
        if _has_more(whole, written):
            raise ValueError(
                f"Pydantic would omit fields of {subclass.__name__}, since a base class is annotated. "
                "Next: annotate the subclass, or send model_dump(mode='json')."
            )
    if _model_changes_values(type(model)):
        check_stable(model, type(model), lambda each: each.model_dump(mode="json", by_alias=True, round_trip=True))


def _check_masked(value: Any, written: Any, unmasked: Callable[[], Any]) -> None:
    """Pydantic writes a secret as asterisks, and some numbers as null, unless the model has its own serializer."""
    if not any(_is_secret(part) or _is_infinite(part) for part in _parts(value)):
        return
    for part, sent in _aligned(unmasked(), written):
        if _is_secret(part) and sent in (str(part), "**********") and part.get_secret_value() != sent:
            raise ValueError("it contains a secret, which Pydantic would mask. Next: send a reference to the secret.")
        if _is_infinite(part) and sent is None:
            raise ValueError(f"it contains the number {part}. Next: send it as a string.")


def _is_secret(value: Any) -> bool:
    return hasattr(type(value), "get_secret_value")


def _is_record(value: Any) -> bool:
    return isinstance(value, BaseModel) or dataclasses.is_dataclass(value)


def _is_infinite(value: Any) -> bool:
    return isinstance(value, float) and not math.isfinite(value)


def _parts(value: Any) -> Iterator[Any]:
    """The value, and all that it contains."""
    pending, seen = [value], set()
    while pending:
        part = pending.pop()
        if id(part) in seen:
            continue
        seen.add(id(part))
        yield part
        if isinstance(part, dict):
            pending += part.values()
        elif isinstance(part, list | tuple | set | frozenset | deque):
            pending += part
        elif isinstance(part, BaseModel):
            pending += [*vars(part).values(), *(part.model_extra or {}).values()]
        elif dataclasses.is_dataclass(part):
            pending += [getattr(part, field.name, None) for field in dataclasses.fields(part)]


def _aligned(value: Any, written: Any) -> Iterator[tuple[Any, Any]]:
    """Each part of a dump in Python mode, with its JSON."""
    if isinstance(value, dict) and isinstance(written, dict):
        value, written = list(value.values()), list(written.values())
    if isinstance(value, list | tuple | set | frozenset | deque) and isinstance(written, list):
        for pair in zip(value, written, strict=False):
            yield from _aligned(*pair)
    else:
        yield value, written


def _undeclared_subclass(model: BaseModel) -> type | None:
    for holder in (part for part in _parts(model) if isinstance(part, BaseModel)):
        for name in field_hints(type(holder)):
            declared = _models_in(type(holder), name)
            for part in _parts(vars(holder).get(name)) if declared else ():
                if isinstance(part, declared) and type(part) not in declared:
                    return type(part)
    return None


@functools.lru_cache(maxsize=4096)
def _models_in(kind: type, field: str) -> tuple[type, ...]:
    found = classes_in([field_hints(kind)[field]], is_shallow=True)
    return tuple(each for each in found if issubclass(each, BaseModel) or dataclasses.is_dataclass(each))


def _has_more(whole: Any, written: Any) -> bool:
    if isinstance(whole, dict) and isinstance(written, dict):
        return any(name not in written or _has_more(part, written[name]) for name, part in whole.items())
    return isinstance(whole, list) and isinstance(written, list) and any(map(_has_more, whole, written, strict=False))


@functools.lru_cache(maxsize=1024)
def _model_changes_values(kind: type[BaseModel]) -> bool:
    return _changes_values(TypeAdapter(kind).core_schema)


def _changes_values(schema: Any) -> bool:
    """Whether the program's own code validates the type. With its own serializer, it has chosen a one-way format."""
    nodes = [part for part in _parts(schema) if isinstance(part, dict)]
    if any(
        isinstance(node.get("serialization"), dict) and _is_own(node["serialization"].get("function")) for node in nodes
    ):
        return False
    return any(map(_runs_own_code, nodes))


def _is_own(part: Any) -> bool:
    return callable(part) and not (getattr(part, "__module__", None) or "").startswith("pydantic.")


def _runs_own_code(node: dict[str, Any]) -> bool:
    return bool(_is_own(node.get("function")) or node.get("post_init") or node.get("custom_init"))


def _variation(schema: Any) -> Variation:
    nodes = [part for part in _parts(schema) if isinstance(part, dict)]
    if any(is_generator(node.get("default_factory")) for node in nodes):
        return "generates"
    return "validates" if any(_runs_own_code(node) or "now_op" in node for node in nodes) else None


def _mismatch(path: str, error: ValidationError) -> Mismatch:
    problems = (f"{'.'.join(map(str, one['loc']))}: {one['msg']}".lstrip(": ") for one in error.errors()[:5])
    is_of_rule = all(_RULE.search(one["type"]) for one in error.errors())
    return Mismatch(path, "; ".join(problems), is_of_rule=is_of_rule)
