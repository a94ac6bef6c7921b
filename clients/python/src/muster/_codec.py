"""Records the results of steps and of once().

decode(encode(value)) equals the value, and has the same types and the same order of keys, or encode() raises. The one
exception is requested by the program: a value that does not have the annotated type is converted to it, once.
"""

import contextlib
import dataclasses
import inspect
import json
from collections.abc import Mapping, Sequence
from enum import Enum
from typing import Any, get_args, get_origin

from ._classes import Classes, attributes_of, fields_of
from ._hints import field_hints, fits, is_typed_dict, options_of
from ._instances import parts_of
from ._schema import Schema, schema_of
from ._standard_types import Unsupported
from ._tagged import TAG, ClassNotFound, Reader, Writer, tagged
from .errors import InvalidInput, UnrecordableResult

_MAX_LEVELS = 56
"""The API reads 64 levels of a value, and an exception's parts are some levels down."""


def encode(value: Any, what: str, hint: Any = Any, near: Sequence[object] = ()) -> Any:
    """Returns JSON. Raises UnrecordableResult, with a message that starts with `what`.

    `near`: functions and other objects that refer to the value's classes, if these are not at the top of a module.
    """
    classes = Classes(hint, *near)
    try:
        return flattened(_encode(value, what, hint, classes))
    except Unsupported as problem:
        where = f" at {problem.path.lstrip('.')}" if problem.path else ""
        reason = f"it contains {problem}{where}"
    except Exception as problem:
        reason = f"it would not be restored ({type(problem).__name__}: {problem})"
    error = UnrecordableResult(
        f"{what} cannot be stored as JSON: {reason}. The function has run, and is not called again. "
        "Next: return data, such as a dict, a dataclass or a Pydantic model."
    )
    error.partial = _partial(value, classes)
    raise error


def _partial(value: Any, classes: Classes) -> Any:
    try:
        written = Writer(classes, omits=True).write(value)
        Reader(classes).read(written)
    except Exception:
        return tagged("omitted", f"a value of type {type(value).__name__}")
    return flattened(written)


def encode_refusal(error: UnrecordableResult) -> Any:
    """For where only results can be recorded. decode() raises the error again."""
    return tagged("unrecordable", str(error))


def decode(stored: Any, what: str, hint: Any = Any, near: Sequence[object] = ()) -> Any:
    """Returns a new value. Raises InvalidInput if the classes or the annotation no longer match the stored value."""
    stored = unflattened(stored)
    tag = stored.get(TAG) if isinstance(stored, dict) else None
    if tag == "unrecordable":
        raise UnrecordableResult(stored["value"])
    reader = Reader(Classes(hint, *near))
    try:
        value = reader.read(stored["value"] if tag in ("exact", "annotated") else stored)
    except ClassNotFound as missing:
        raise InvalidInput(
            f"{what} contains an instance of {missing}, which this process has not loaded. Next: import that module "
            "at the top of the workflow's module. If the class was renamed, keep its old name as an alias."
        ) from None
    except Exception as problem:
        raise InvalidInput(f"{what} cannot be restored: {problem}") from problem
    if tag == "exact" or reader.has_omissions:
        return value
    # Released versions stored every result without tags, and converted it by the annotation.
    if tag == "annotated" or not reader.has_tags:
        return _parse(value, what, hint)
    return _convert(value, what, hint)


def _encode(value: Any, what: str, hint: Any, classes: Classes) -> Any:
    if not fits(value, hint):
        # Recording the converted value fixes its generated defaults. If the conversion fails, the effect is recorded
        # nevertheless, and decode() raises.
        with contextlib.suppress(Exception):
            (probe := Writer(classes, omits=True)).write(value)
            if not probe.has_secret:  # A conversion would mask it.
                return _write(_convert(value, what, hint), what, hint, classes)
    try:
        return _write(value, what, hint, classes)
    except Unsupported:
        # The annotation may define how to write a type that only the program knows.
        with contextlib.suppress(Exception):
            plain = schema_of(hint).record(value)
            if hint is not Any and _is_same(_parse(plain, what, hint), value, classes):
                return tagged("annotated", Writer(classes).write(plain))
        raise


def _write(value: Any, what: str, hint: Any, classes: Classes) -> Any:
    writer = Writer(classes)
    written = writer.write(value)
    if writer.has_tags:
        if _text(Reader(classes).read(written), classes) != json.dumps(written):
            raise Unsupported("an instance whose state is not in its attributes")
    elif hint is not Any and fits(value, hint):
        try:
            parsed = _parse(json.loads(json.dumps(written)), what, hint)
        except InvalidInput:
            return written  # It violates a constraint of the annotation, which decode() reports.
        except Exception:
            return tagged("exact", written)  # A validator expects the value from before its conversion.
        if not _is_same(parsed, value, classes):
            return tagged("exact", written)
    return written


def _text(value: Any, classes: Classes) -> str:
    return json.dumps(Writer(classes).write(value))


def _is_same(copy: Any, value: Any, classes: Classes) -> bool:
    """A part that has no stored form may come back as an equal instance of the annotated base class."""
    with contextlib.suppress(Unsupported):
        return _text(copy, classes) == _text(value, classes)
    if fields_of(type(value)) is not None and type(copy) is not tuple:
        return type(copy) is type(value) and _is_same(_state(copy), _state(value), classes)
    if not isinstance(value, type(copy)):
        return False
    if isinstance(value, dict):
        return _is_same(list(copy.items()), list(value.items()), classes)
    if isinstance(value, list | tuple):
        return len(copy) == len(value) and all(_is_same(a, b, classes) for a, b in zip(copy, value, strict=True))
    if inspect.getattr_static(type(value), "__eq__") is vars(object)["__eq__"]:
        return type(copy) is type(value) and _is_same(attributes_of(copy), attributes_of(value), classes)
    equal = copy == value
    return bool(equal.all() if hasattr(equal, "all") else equal)  # An array compares its elements.


def _state(value: Any) -> dict[str, Any]:
    return {name: part for name, part in parts_of(value).items() if name not in ("$set", "$cached")}


def _schema(hint: Any) -> Schema | None:
    try:
        return schema_of(hint)
    except TypeError, NameError:
        return None


def _parse(plain: Any, what: str, hint: Any) -> Any:
    schema = _schema(hint)
    return plain if schema is None else schema.parse(plain, what, guesses=True)


def _convert(value: Any, what: str, hint: Any) -> Any:
    """Converts only the parts that do not have their annotated types. Raises InvalidInput."""
    if fits(value, hint):
        return value
    options = [option for option in options_of(hint) if option is not type(None)]
    kinds = [get_origin(option) or option for option in options]
    # Another class with the same fields has another meaning.
    is_instance = isinstance(value, Enum) or fields_of(type(value)) is not None
    if is_instance and not any(
        kind in (dict, Mapping, list, Sequence, str, int) or is_typed_dict(kind) for kind in kinds
    ):
        return value
    schema = _schema(hint)
    if len(options) == 1:
        kind, arguments = kinds[0], get_args(options[0])
        if kind in (list, Sequence) and arguments and isinstance(value, list | tuple):
            return [_convert(part, what, arguments[0]) for part in value]
        if kind in (dict, Mapping) and arguments and isinstance(value, dict) and fits(list(value), list[arguments[0]]):  # type: ignore[valid-type]
            return {key: _convert(part, what, arguments[1]) for key, part in value.items()}
        if is_typed_dict(kind) and isinstance(value, dict) and value.keys() >= kind.__required_keys__:
            return {key: _convert(part, what, field_hints(kind).get(key, Any)) for key, part in value.items()}
        if dataclasses.is_dataclass(kind) and isinstance(value, dict) and schema is not None and schema.is_standard:
            return _dataclass(kind, value, what)
    return value if schema is None else schema.convert(value, what)


def _dataclass(kind: Any, value: dict[Any, Any], what: str) -> Any:
    names = [field.name for field in dataclasses.fields(kind) if field.init and field.name in value]
    fields = {name: _convert(value[name], what, field_hints(kind).get(name, Any)) for name in names}
    try:
        return kind(**fields)
    except (TypeError, ValueError) as error:
        raise InvalidInput(f"{what} is invalid: {error}") from None


def flattened(written: Any) -> Any:
    """Stores a value that is too deep for the API as a string."""
    level = [written]
    for _ in range(_MAX_LEVELS):
        inner = (each.values() if type(each) is dict else each for each in level if type(each) in (dict, list))
        if not (level := [part for parts in inner for part in parts]):
            return written
    return tagged("json", json.dumps(written))


def unflattened(stored: Any) -> Any:
    return json.loads(stored["value"]) if isinstance(stored, dict) and stored.get(TAG) == "json" else stored
