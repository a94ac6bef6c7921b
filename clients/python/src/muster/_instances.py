"""Takes instances of the program's classes apart, and puts them together without running their code.

The parts of an instance are its fields by name, and other state under names that begin with '$'.
"""

import dataclasses
import functools
import inspect
import operator
import types
from collections import OrderedDict
from collections.abc import Callable
from enum import Enum, Flag
from typing import Any, Literal, Union, get_args, get_origin

from ._classes import Classes, attributes_of, bare, fields_of, imported, is_model, name_of, set_attributes
from ._standard_types import Unsupported

Parts = dict[str, Any]

# Each copies the built-in value without calling a method of the subclass.
_BASES: dict[type, Callable[[Any], Any]] = {
    str: str.__str__,
    int: int.__int__,
    float: float.__float__,
    bytes: lambda value: bytes(memoryview(value)),
    tuple: lambda value: tuple(tuple.__iter__(value)),
    frozenset: lambda value: frozenset(frozenset.__iter__(value)),
    list: list.copy,
    set: lambda value: set(set.__iter__(value)),
    OrderedDict: lambda value: dict(OrderedDict.items(value)),
    dict: lambda value: dict(dict.items(value)),
}
_FILL: dict[type, Callable[[Any, Any], object]] = {
    list: list.extend,
    set: set.update,
    OrderedDict: lambda value, items: [OrderedDict.__setitem__(value, *item) for item in items.items()],
    dict: dict.update,
}


def _base_of(kind: type) -> type | None:
    return next((base for base in _BASES if issubclass(kind, base)), None)


def _is_url(kind: type) -> bool:
    return kind.__module__ in ("pydantic.networks", "pydantic_core._pydantic_core") and hasattr(kind, "unicode_string")


def take_apart(value: Any, classes: Classes) -> tuple[str, Parts]:
    """Returns the name of the class too. Raises Unsupported."""
    kind = type(value)
    parts = parts_of(value)
    generic = getattr(kind, "__pydantic_generic_metadata__", {})
    if origin := generic.get("origin"):
        try:
            parts["$of"] = [_describe_type(argument, classes) for argument in generic["args"]]
        except Unsupported:
            parts["$of"] = kind.__name__
    return _findable(origin or kind, classes), parts


def _findable(kind: type, classes: Classes) -> str:
    if classes.find(name := name_of(kind)) is not kind:
        raise Unsupported(f"a {kind.__name__}, whose class is neither at the top of a module nor in the annotation")
    classes.include(kind)
    return name


def parts_of(value: Any) -> Parts:
    """Raises Unsupported."""
    kind = type(value)
    if isinstance(value, Enum):
        return {"$name": value.name, **({"$value": value.value} if isinstance(value.value, str | int) else {})}
    if _is_url(kind):
        return {"$value": str(value)}
    names, base = fields_of(kind), _base_of(kind)
    if names is None and base is None:
        raise Unsupported(f"a value of type {kind.__name__}")
    state = attributes_of(value)
    if base is tuple and names is not None:
        parts = dict(zip(names, value, strict=True))
    else:
        parts = {name: state.pop(name) for name in list(state) if name in (names or ())}
        if base is not None:
            parts["$value"] = _BASES[base](value)
    if missing := [name for name in names or () if name not in parts]:
        parts["$missing"] = missing
    if is_model(kind):
        state.pop("__pydantic_private__", None)
        extra, private = value.model_extra, value.__pydantic_private__
        if value.model_fields_set != {*parts, *(extra or ())}:
            parts["$set"] = sorted(value.model_fields_set)
        if extra != _no_extra(kind):
            parts["$extra"] = extra
        if private is not None:
            parts["$private"] = private
    cached = [name for name in state if isinstance(inspect.getattr_static(kind, name, None), functools.cached_property)]
    if cached:
        parts["$cached"] = {name: state.pop(name) for name in cached}
    return {**parts, "$attributes": state} if state else parts


def _no_extra(kind: Any) -> Parts | None:
    return {} if kind.model_config.get("extra") == "allow" else None


def put_together(kind: Any, parts: Parts, classes: Classes) -> Any:
    """A field that the class has gained gets its default, and one that it has lost is dropped."""
    if issubclass(kind, Enum):
        return _member(kind, parts)
    if _is_url(kind):
        return kind(parts["$value"])
    names, base = fields_of(kind), _base_of(kind)
    if names is None and base is None:
        raise TypeError(f"{kind.__name__} is not a class whose instances can be stored")
    if "$of" in parts and is_model(kind):
        kind = _parametrized(kind, parts["$of"], classes)
    fields = {name: part for name, part in parts.items() if name in (names or ())}
    for name in names or ():
        if name not in fields and name not in parts.get("$missing", ()):
            fields[name] = _default(kind, name, fields)
    if base is tuple and names is not None:
        value = bare(kind, [fields.pop(name) for name in names])
    elif base is None:
        value = bare(kind)
    elif base in _FILL:
        _FILL[base](value := bare(kind), parts["$value"])
    else:
        value = bare(kind, parts["$value"])
    set_attributes(value, {**fields, **parts.get("$attributes", {}), **parts.get("$cached", {})})
    if is_model(kind):
        _complete_model(value, parts)
    return value


def _complete_model(value: Any, parts: Parts) -> None:
    kind = type(value)
    extra, private = parts.get("$extra", _no_extra(kind)), parts.get("$private")
    given = {
        name for name in parts.get("$set", [*parts, *(extra or ())]) if name in vars(value) or name in (extra or ())
    }
    for name, attribute in kind.__private_attributes__.items():
        if name not in (private := private or {}):
            default = attribute.default_factory() if attribute.default_factory else attribute.get_default()
            if default is not imported("pydantic_core", "PydanticUndefined"):
                private[name] = default
    object.__setattr__(value, "__pydantic_fields_set__", given)
    if not kind.__pydantic_root_model__:
        object.__setattr__(value, "__pydantic_extra__", extra)
    if not kind.__pydantic_root_model__ or private is not None:
        object.__setattr__(value, "__pydantic_private__", private)


def _member(kind: Any, parts: Parts) -> Any:
    if parts["$name"] in kind.__members__:
        return kind[parts["$name"]]
    if issubclass(kind, Flag):
        return kind(parts["$value"])
    # It was renamed. A number is no evidence, since auto() may have given it to another member.
    for member in kind:
        if isinstance(member.value, str) and member.value == parts.get("$value"):
            return member
    raise TypeError(f"{kind.__name__} has no member {parts['$name']}")


def _default(kind: Any, name: str, others: Parts) -> Any:
    field = (kind.model_fields if is_model(kind) else getattr(kind, "__pydantic_fields__", {})).get(name)
    if field is not None:
        if not field.is_required():
            takes_data = getattr(field, "default_factory_takes_validated_data", False)
            return field.default_factory(others) if takes_data else field.get_default(call_default_factory=True)
    elif dataclasses.is_dataclass(kind):
        field = next(each for each in dataclasses.fields(kind) if each.name == name)
        if field.default_factory is not dataclasses.MISSING:
            return field.default_factory()
        if field.default is not dataclasses.MISSING:
            return field.default
    elif name in kind._field_defaults:
        return kind._field_defaults[name]
    raise TypeError(f"the new field '{name}' of {kind.__name__} has no default")


def _describe_type(hint: Any, classes: Classes) -> Any:
    """An argument of a generic model."""
    origin, arguments = get_origin(hint), get_args(hint)
    if hint is Any or hint is type(None):
        return "Any" if hint is Any else None
    if origin is Literal:
        return ["Literal", *arguments]
    if origin is Union:
        return ["Union", *(_describe_type(each, classes) for each in arguments)]
    if generic := getattr(hint, "__pydantic_generic_metadata__", None):
        origin, arguments = generic["origin"], generic["args"]
    if isinstance(origin, type) and (is_model(origin) or origin.__module__ == "builtins"):
        return [_findable(origin, classes), *(_describe_type(each, classes) for each in arguments)]
    if origin is None and isinstance(hint, type):
        return _findable(hint, classes)
    raise Unsupported(f"the type {hint}")


def _described_type(described: Any, classes: Classes) -> Any:
    if described is None or described == "Any":
        return described and Any
    if isinstance(described, str):
        if (kind := classes.find(described)) is None:
            raise LookupError(described)
        return kind
    name, *arguments = described
    if name == "Literal":
        return Literal[tuple(arguments)]
    inner = tuple(_described_type(each, classes) for each in arguments)
    if name == "Union":
        return functools.reduce(operator.or_, inner)
    origin = _described_type(name, classes)
    return origin[inner] if is_model(origin) else types.GenericAlias(origin, inner)


def _parametrized(origin: Any, arguments: str | list[Any], classes: Classes) -> Any:
    """Pydantic treats the instances of a generic model as equal whatever their arguments, so these may be unknown."""
    if isinstance(arguments, str):
        return next((kind for kind in origin.__subclasses__() if kind.__name__ == arguments), origin)
    try:
        return origin[tuple(_described_type(each, classes) for each in arguments)]
    except LookupError:
        return origin
