"""Reads type annotations, and tests values against them."""

import contextlib
import functools
import inspect
import sys
import types
from annotationlib import Format, get_annotations
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Annotated, Any, Literal, Union, get_args, get_origin, get_type_hints


def hints_of(function: Callable[..., Any], known: Iterable[type] = ()) -> dict[str, Any]:
    """The annotations that can be resolved. One that names an import under TYPE_CHECKING does not hide the others.

    `known`: classes that the function's module need not have imported.
    """
    inner = innermost(function)
    module = getattr(inner, "__globals__", {})
    assumed = {kind.__name__: kind for kind in known if kind.__name__ not in module}
    # A decorator may have replaced the annotations.
    owner = function if inspect.isfunction(function) and _annotations(function) else inner
    return _resolved(owner, module, assumed | closure_of(inner))


def signature_of(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """By default, inspect.signature() raises NameError for an annotation that names an import under TYPE_CHECKING."""
    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF)


def innermost(function: Any) -> Any:
    """The function behind decorators, partial() and callable objects."""
    while isinstance(function := inspect.unwrap(function), functools.partial):
        function = function.func
    return function if inspect.isroutine(function) or isinstance(function, type) else type(function).__call__


@functools.lru_cache(maxsize=1024)
def field_hints(kind: type) -> dict[str, Any]:
    """The annotations of a class and its bases, as far as they can be resolved."""
    if (fields := getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", None)) is not None:
        return {name: field.annotation for name, field in fields.items()}
    hints: dict[str, Any] = {}
    for base in reversed(kind.__mro__):
        hints |= _resolved(base, getattr(sys.modules.get(base.__module__), "__dict__", {}), {base.__name__: base})
    return hints


def _annotations(owner: Any) -> dict[str, Any]:
    return get_annotations(owner, format=Format.FORWARDREF)


def _resolved(owner: Any, module: dict[str, Any], local: dict[str, Any]) -> dict[str, Any]:
    hints: dict[str, Any] = {}
    for name, annotation in _annotations(owner).items():
        with contextlib.suppress(NameError, AttributeError, TypeError, SyntaxError):
            one = types.SimpleNamespace(__annotations__={name: annotation})
            hints |= get_type_hints(one, module, local, include_extras=True)
    return hints


def closure_of(function: Any) -> dict[str, Any]:
    """The variables of enclosing functions that a function uses."""
    found = {}
    if cells := getattr(function, "__closure__", None):
        for name, cell in zip(function.__code__.co_freevars, cells, strict=True):
            with contextlib.suppress(ValueError):  # It has no value yet.
                found[name] = cell.cell_contents
    return found


def options_of(hint: Any) -> list[Any]:
    """The members of a union, or else the type itself. Resolves aliases, and removes `Annotated` and the like."""
    origin = get_origin(hint)
    if origin is Union:
        return [option for member in get_args(hint) for option in options_of(member)]
    if origin is Annotated or getattr(origin, "_name", None) in ("Required", "NotRequired", "ReadOnly"):
        return options_of(get_args(hint)[0])
    if type(origin or hint).__name__ == "TypeAliasType":
        is_generic = origin is not None and getattr(hint.__value__, "__parameters__", ()) == origin.__type_params__
        return options_of(hint.__value__[get_args(hint)] if is_generic else hint.__value__)
    if type(hint).__name__ == "NewType":
        return options_of(hint.__supertype__)
    return [type(None) if hint is None else hint]


def is_typed_dict(kind: Any) -> bool:
    """Also recognizes that of typing_extensions."""
    return isinstance(kind, type) and hasattr(kind, "__required_keys__")


def fits(value: Any, hint: Any) -> bool:
    """Whether the value already has the type. Does not examine the fields of instances, and runs no validator."""
    return hint is Any or type(value) is hint or any(_fits(value, option) for option in options_of(hint))


def _fits(value: Any, hint: Any) -> bool:
    kind, arguments = get_origin(hint) or hint, get_args(hint)
    if kind is Literal:
        return any(type(value) is type(choice) and value == choice for choice in arguments)
    if kind is Any or not isinstance(kind, type):
        return True
    if is_typed_dict(kind):
        hints = field_hints(kind)
        return isinstance(value, dict) and all(
            fits(value[name], part) if name in value else name not in vars(kind)["__required_keys__"]
            for name, part in hints.items()
        )
    try:
        if not isinstance(value, getattr(kind, "__pydantic_generic_metadata__", {}).get("origin") or kind):
            return False
    except TypeError:  # A protocol.
        return True
    if not arguments or kind.__module__ not in ("builtins", "collections", "collections.abc"):
        return True
    if isinstance(value, Mapping) and len(arguments) == 2:
        return all(fits(key, arguments[0]) and fits(part, arguments[1]) for key, part in value.items())
    if kind is tuple and isinstance(value, tuple) and arguments[-1] is not ...:
        return len(value) == len(arguments) and all(map(fits, value, arguments, strict=True))
    return not isinstance(value, Collection) or all(fits(part, arguments[0]) for part in value)
