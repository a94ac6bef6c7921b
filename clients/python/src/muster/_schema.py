"""Type hints as schemas. Pydantic 2 handles the types that need it; the standard types work without it."""

import contextlib
import dataclasses
import functools
import json
import sys
from collections.abc import Callable, Mapping, Sequence
from datetime import date, datetime
from enum import Enum
from typing import Annotated, Any, Literal, Union, get_args, get_origin, get_type_hints, is_typeddict
from uuid import UUID

from ._classes import classes_in
from ._json import dumps, plain
from ._received import Ambiguous, needs_preparation, prepared
from .errors import InvalidInput

JsonSchema = dict[str, Any]
_Parse = Callable[[Any, str], Any]
"""Converts a JSON value. The second argument is its path, for the message of a Mismatch."""


class Mismatch(Exception):
    """`is_of_rule`: the value has the right shape, and a validator or a bound has rejected it."""

    def __init__(self, path: str, problem: str, *, is_of_rule: bool = False) -> None:
        super().__init__(f"{path.lstrip('.')}: {problem}" if path else problem)
        self.is_of_rule = is_of_rule


Variation = Literal["generates", "validates"] | None
"""Why a type may read one value differently at different times: by a default factory, or only by its own code."""


@dataclasses.dataclass(frozen=True, eq=False)
class Constant:
    """A default factory that always returns the same value."""

    value: Any

    def __call__(self) -> Any:
        return self.value


def is_generator(factory: Any) -> bool:
    """Whether a default factory may return another value at each call."""
    return callable(factory) and not isinstance(factory, Constant) and factory not in (list, dict, set, tuple)


class _NeedsPydantic(Exception):
    pass


@dataclasses.dataclass(frozen=True)
class Schema:
    """A JSON Schema, and the conversion of JSON values to the type that it describes."""

    json: JsonSchema
    _parse: _Parse
    _dump: Callable[[Any], Any] | None = None
    _record: Callable[[Any], Any] | None = None
    _validate: Callable[[Any], Any] | None = None
    hint: Any = Any
    variation: Variation = None

    @property
    def is_standard(self) -> bool:
        return self._validate is None

    def parse(self, value: Any, what: str, *, guesses: bool = False) -> Any:
        """Raises InvalidInput, with a message that starts with `what`.

        `guesses`: takes the first of several members of a union that JSON cannot tell apart, instead of raising.
        """
        try:
            return self.read(value, guesses=guesses)
        except Mismatch as mismatch:
            raise InvalidInput(f"{what} is invalid: {mismatch}") from None

    def read(self, value: Any, *, guesses: bool = False) -> Any:
        """Like parse(), but raises Mismatch."""
        try:
            if needs_preparation(self.hint):
                value = prepared(value, self.hint, None if guesses else _accepts)
        except Ambiguous as ambiguous:
            raise Mismatch("", str(ambiguous)) from None
        return self._parse(value, "")

    def dump(self, value: Any, what: str, *, is_exact: bool = False) -> Any:
        """Validates a Python value, and returns it as a JSON value. Raises InvalidInput."""
        try:
            if self._dump is None:
                self._parse(written := json.loads(dumps(value, what, is_exact=is_exact)), "")
                return written
            try:
                written = self._dump(value)
            except ValueError as error:
                raise InvalidInput(f"{what} cannot be stored as JSON: {error}") from error
            return json.loads(dumps(written, what, is_exact=is_exact))
        except Mismatch as mismatch:
            raise InvalidInput(f"{what} is invalid: {mismatch}") from None

    def convert(self, value: Any, what: str) -> Any:
        """Converts a Python value, whose parts may have their types already. Raises InvalidInput."""
        if self._validate is not None:
            with contextlib.suppress(Exception):  # The type may accept only the JSON form.
                return self._validate(value)
        try:
            written = plain(value)
        except (TypeError, ValueError) as error:
            raise InvalidInput(f"{what} is invalid: {error}") from error
        return self.parse(written, what)

    def record(self, value: Any) -> Any:
        """The JSON form that the type defines for its values. It does not validate. Raises TypeError or ValueError."""
        return plain(value if self._record is None else self._record(value))


@functools.lru_cache(maxsize=1024)
def schema_of(hint: Any) -> Schema:
    """Raises TypeError if the type cannot be read from JSON."""
    try:
        return dataclasses.replace(_standard(hint, ()), hint=hint, variation=_variation(hint))
    except _NeedsPydantic as unsupported:
        try:
            from ._pydantic import adapt
        except ImportError:
            raise TypeError(f"The type {unsupported} needs Pydantic 2. Next: install pydantic.") from None
    return dataclasses.replace(adapt(hint), hint=hint)


def _variation(hint: Any) -> Variation:
    """Of a standard type."""
    kinds = [kind for kind in classes_in([hint]) if dataclasses.is_dataclass(kind)]
    if any(is_generator(field.default_factory) for kind in kinds for field in dataclasses.fields(kind)):
        return "generates"
    return "validates" if any(hasattr(kind, "__post_init__") for kind in kinds) else None


def _accepts(kind: type, value: Any) -> bool:
    try:
        schema_of(kind).parse(value, "", guesses=True)
    except InvalidInput:
        return False
    return True


def check_stable(value: Any, hint: Any, write: Callable[[Any], Any]) -> None:
    """Raises ValueError if validation would change the value again when a receiver reads it as this type."""
    try:
        copy = schema_of(hint).parse(write(value), "", guesses=True)
        is_stable = write(copy) == write(value) or copy == value
    except Exception:
        return  # Such a receiver gets an error, and not another value.
    if not is_stable:
        raise ValueError(
            f"the validation of {getattr(hint, '__name__', hint)} would change it again when it is received. "
            "Next: make the validator leave its own result unchanged, or send a dict."
        )


def is_record(hint: Any) -> bool:
    """Whether the type describes a whole JSON object, or one of several, or None."""
    kind = get_origin(hint) or hint
    if kind is Annotated:
        return is_record(get_args(hint)[0])
    if kind is Union:
        return all(option is type(None) or is_record(option) for option in get_args(hint))
    is_typed_dict = hasattr(kind, "__required_keys__")
    return kind in (dict, Mapping) or is_typed_dict or dataclasses.is_dataclass(kind) or hasattr(kind, "model_fields")


_SCALARS = {str: "string", int: "integer", float: "number", bool: "boolean", type(None): "null"}
_FORMATS: dict[type, tuple[str, Callable[[str], Any]]] = {
    datetime: ("date-time", datetime.fromisoformat),
    date: ("date", date.fromisoformat),
    UUID: ("uuid", UUID),
}


def _standard(hint: Any, parents: tuple[Any, ...]) -> Schema:
    hint = type(None) if hint is None else hint
    kind, arguments = get_origin(hint) or hint, get_args(hint)
    if hint in parents or hasattr(kind, "__pydantic_validator__"):
        raise _NeedsPydantic(hint)

    def inner(part: Any) -> Schema:
        return _standard(part, (*parents, hint))

    if hint in (Any, object):
        return Schema({}, lambda value, _: value)
    if kind in _SCALARS:
        return _scalar(kind)
    if kind in _FORMATS:
        return _formatted(*_FORMATS[kind])
    if kind is Literal:
        return _choice([(choice, choice) for choice in arguments])
    if isinstance(kind, type) and issubclass(kind, Enum):
        return _choice([(member.value, member) for member in kind])
    if kind is Union:
        return _union([inner(argument) for argument in arguments])
    if kind in (list, Sequence):
        return _list(inner(arguments[0] if arguments else Any))
    if kind in (dict, Mapping) and arguments[:1] in ((), (str,)):
        return _dict(inner(arguments[1] if arguments else Any))
    if is_typeddict(hint):
        hints = get_type_hints(hint, include_extras=True)
        return _record(dict, {name: inner(part) for name, part in hints.items()}, sorted(hint.__required_keys__))
    if isinstance(hint, type) and dataclasses.is_dataclass(hint):
        hints = get_type_hints(hint, include_extras=True)
        fields = [field for field in dataclasses.fields(hint) if field.init]
        if any(hasattr(field.default, "is_required") for field in fields):  # A default of pydantic.Field().
            raise _NeedsPydantic(hint)
        required = [field.name for field in fields if field.default is field.default_factory is dataclasses.MISSING]
        return _record(hint, {field.name: inner(hints[field.name]) for field in fields}, required)
    raise _NeedsPydantic(hint)


def _expect(value: Any, kind: type, name: str, path: str) -> None:
    if type(value) is not kind:
        raise Mismatch(path, f"expected {name}, got {type(value).__name__}")


def _scalar(kind: type) -> Schema:
    def parse(value: Any, path: str) -> Any:
        # JSON has one type of number.
        if (kind, type(value)) == (float, int) and abs(value) <= sys.float_info.max:
            return float(value)
        if (kind, type(value)) == (int, float) and value.is_integer():
            return int(value)
        _expect(value, kind, _SCALARS[kind], path)
        return value

    return Schema({"type": _SCALARS[kind]}, parse)


def _formatted(name: str, convert: Callable[[str], Any]) -> Schema:
    def parse(value: Any, path: str) -> Any:
        _expect(value, str, name, path)
        try:
            return convert(value)
        except ValueError:
            raise Mismatch(path, f"expected {name}") from None

    return Schema({"type": "string", "format": name}, parse)


def _choice(choices: list[tuple[Any, Any]]) -> Schema:
    allowed = [stored for stored, _ in choices]

    def parse(value: Any, path: str) -> Any:
        for stored, choice in choices:
            if stored == value and isinstance(stored, bool) == isinstance(value, bool):
                return choice
        raise Mismatch(path, f"expected one of {allowed}")

    return Schema({"enum": allowed}, parse)


def _union(options: list[Schema]) -> Schema:
    def parse(value: Any, path: str) -> Any:
        problems = []
        # A record ignores unknown fields, so the option that ignores the fewest comes first.
        for option in sorted(options, key=lambda option: _ignored(option.json, value)):
            try:
                return option._parse(value, path)
            except Mismatch as mismatch:
                problems.append(mismatch)
        raise Mismatch("", ", or ".join(map(str, problems)), is_of_rule=any(each.is_of_rule for each in problems))

    return Schema({"anyOf": [option.json for option in options]}, parse)


def _ignored(schema: JsonSchema, value: Any) -> int:
    """How many fields of the value, at any depth, the schema does not have."""
    if "anyOf" in schema:
        return min(_ignored(option, value) for option in schema["anyOf"])
    if isinstance(value, list) and "items" in schema:
        return sum(_ignored(schema["items"], part) for part in value)
    if isinstance(value, dict) and "additionalProperties" in schema:
        return sum(_ignored(schema["additionalProperties"], part) for part in value.values())
    if isinstance(value, dict) and (fields := schema.get("properties")) is not None:
        return sum(_ignored(fields[name], part) if name in fields else 1 for name, part in value.items())
    return 0


def _list(item: Schema) -> Schema:
    def parse(value: Any, path: str) -> Any:
        _expect(value, list, "array", path)
        return [item._parse(part, f"{path}[{index}]") for index, part in enumerate(value)]

    return Schema({"type": "array", "items": item.json}, parse)


def _dict(item: Schema) -> Schema:
    def parse(value: Any, path: str) -> Any:
        _expect(value, dict, "object", path)
        return {name: item._parse(part, f"{path}.{name}") for name, part in value.items()}

    return Schema({"type": "object", "additionalProperties": item.json}, parse)


def _record(make: Callable[..., Any], fields: dict[str, Schema], required: list[str]) -> Schema:
    def parse(value: Any, path: str) -> Any:
        _expect(value, dict, "object", path)
        for name in required:
            if name not in value:
                raise Mismatch(f"{path}.{name}", "is required")
        given = {name: field._parse(value[name], f"{path}.{name}") for name, field in fields.items() if name in value}
        try:
            return make(**given)
        except ValueError as error:  # From __post_init__().
            raise Mismatch(path, str(error), is_of_rule=True) from None

    properties = {name: field.json for name, field in fields.items()}
    return Schema({"type": "object", "properties": properties, "required": required}, parse)
