"""Prepares the JSON that an agent has sent for its conversion to the receiver's type."""

import dataclasses
import functools
from collections.abc import Callable, Mapping
from typing import Any, get_args, get_origin

from ._classes import classes_in, is_model
from ._hints import field_hints, is_typed_dict, options_of

Key = tuple[str | int, ...]
Accepts = Callable[[type, Any], bool]


class Ambiguous(Exception):
    pass


@functools.lru_cache(maxsize=1024)
def needs_preparation(hint: Any) -> bool:
    records = [kind for kind in classes_in([hint]) if _is_record(kind)]
    return any(map(_renamed, records)) or any(_twins(kind, records) for kind in records)


def prepared(value: Any, hint: Any, accepts: Accepts | None) -> Any:
    """Moves each field from the name that its model writes to the name that it reads.

    With `accepts`, raises Ambiguous for an object that fits members of a union which differ only in their names.
    """
    options = [option for option in options_of(hint) if option is not type(None)]
    if len(options) == 1 and getattr(options[0], "__pydantic_root_model__", False):
        return prepared(value, field_hints(options[0])["root"], accepts)
    containers = [(kind, get_args(each)) for each in options if isinstance(kind := get_origin(each), type)]
    lists = [(kind, arguments) for kind, arguments in containers if arguments and not issubclass(kind, Mapping)]
    dicts = [arguments[1] for kind, arguments in containers if len(arguments) == 2 and issubclass(kind, Mapping)]
    if isinstance(value, list) and len(lists) == 1:
        kind, arguments = lists[0]
        is_fixed = kind is tuple and ... not in arguments and len(arguments) == len(value)
        return [prepared(part, arguments[index if is_fixed else 0], accepts) for index, part in enumerate(value)]
    if isinstance(value, dict) and dicts and len(options) == 1:
        return {name: prepared(part, dicts[0], accepts) for name, part in value.items()}
    records = [option for option in options if _is_record(option)]
    if not isinstance(value, dict) or not records or dicts or any(each in (Any, dict, object) for each in options):
        return value
    # The member that knows the most keys, preferably as they are.
    best = max(records, key=lambda kind: (len(value.keys() & _known(kind)), -len(value.keys() & _renamed(kind).keys())))
    if accepts is not None:
        for kind in records:
            twins = [each for each in _twins(kind, records) if accepts(each, value)]
            if twins and _known(kind) == _known(best) and accepts(kind, value):
                raise Ambiguous(
                    f"it could be {kind.__name__} or {twins[0].__name__}. Next: give each a Literal field of its own."
                )
    return _fields(value, best, accepts)


def _fields(value: dict[str, Any], kind: type, accepts: Accepts | None) -> dict[str, Any]:
    hints = {
        key[0]: field_hints(kind).get(name, Any) for name, keys in _keys(kind).items() for key in keys if not key[1:]
    }
    fields = {name: prepared(part, hints.get(name, Any), accepts) for name, part in value.items()}
    for written, (name, key) in _renamed(kind).items():
        if written in fields and not any(each[0] in value for each in _keys(kind)[name]):
            holder: Any = fields
            for step in key[:-1]:
                holder = holder.setdefault(step, {})
            holder[key[-1]] = prepared(fields.pop(written), field_hints(kind)[name], accepts)
    return fields


def _is_record(kind: Any) -> bool:
    is_class = isinstance(kind, type) and get_origin(kind) is None
    return is_class and (is_model(kind) or dataclasses.is_dataclass(kind) or is_typed_dict(kind))


def _infos(kind: Any) -> dict[str, Any]:
    return dict(kind.model_fields if is_model(kind) else getattr(kind, "__pydantic_fields__", {}))


def _keys(kind: type) -> dict[str, list[Key]]:
    """By field: the paths from which it is read."""
    keys: dict[str, list[Key]] = {name: [(name,)] for name in field_hints(kind)}
    config = getattr(kind, "model_config", {})
    for name, info in _infos(kind).items():
        if (alias := info.validation_alias) is not None and config.get("validate_by_alias", True):
            paths = [tuple(getattr(each, "path", [each])) for each in getattr(alias, "choices", [alias])]
            keys[name] = paths + (
                keys[name] if config.get("populate_by_name") or config.get("validate_by_name") else []
            )
    return keys


@functools.lru_cache(maxsize=1024)
def _renamed(kind: type) -> dict[str, tuple[str, Key]]:
    """By each name that the class writes but does not read: the field, and a path from which it is read."""
    validators = getattr(getattr(kind, "__pydantic_decorators__", None), "model_validators", {})
    if any(each.info.mode != "after" for each in validators.values()):
        return {}  # The model reads its input itself.
    keys = _keys(kind)
    read = {key[0] for paths in keys.values() for key in paths}
    return {
        written: (name, keys[name][0])
        for name, info in _infos(kind).items()
        # A dataclass in an input is written by the names of its fields.
        for written in {info.serialization_alias or name, *(() if is_model(kind) else [name])} - read
        if all(isinstance(step, str) for step in keys[name][0])
    }


def _known(kind: type) -> set[str | int]:
    return {*_renamed(kind), *(key[0] for paths in _keys(kind).values() for key in paths)}


def _twins(kind: type, others: list[type]) -> list[type]:
    """The other classes that have the same fields and defaults."""
    shape = None if is_typed_dict(kind) else _shape(kind)
    return [other for other in others if other is not kind and not is_typed_dict(other) and _shape(other) == shape]


@functools.lru_cache(maxsize=1024)
def _shape(kind: Any) -> object:
    fields = _infos(kind) if is_model(kind) else {field.name: field for field in dataclasses.fields(kind)}
    return {name: (field_hints(kind).get(name), repr(field.default)) for name, field in fields.items()}
