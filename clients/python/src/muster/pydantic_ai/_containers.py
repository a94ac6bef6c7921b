"""Reads and writes the parts of the objects that hold a program's state."""

import dataclasses
import functools
from collections import UserDict, UserList, deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from types import CellType, FunctionType, MethodType, SimpleNamespace
from typing import Any, NamedTuple

from pydantic import BaseModel

from .._classes import attributes_of, set_attributes
from ._deps import SCALARS
from ._sharing import is_library
from ._standard_state import STATES

Path = tuple[Any, ...]
Parts = dict[Any, Any]

SEQUENCES = (list, deque, bytearray, tuple)
_PLAIN = frozenset({str, int, float, bool, type(None)})
_RECORDS = (SimpleNamespace, UserDict, UserList)
_MODEL_SLOTS = ("__pydantic_private__", "__pydantic_extra__", "__pydantic_fields_set__")


class Container(NamedTuple):
    """An object at one moment."""

    value: Any
    path: Path
    parts: Parts


def containers_in(root: object, read: Callable[[Any], Parts | None]) -> dict[int, Container]:
    """By id, each with its shortest path."""
    found: dict[int, Container] = {}
    pending: deque[tuple[object, Path]] = deque([(root, ())])
    while pending:
        value, path = pending.popleft()
        if id(value) not in found and (parts := read(value)) is not None:
            found[id(value)] = Container(value, path, parts)
            pending.extend((part, (*path, key)) for key, part in parts.items() if type(part) not in _PLAIN)
    return found


def parts_of(value: Any) -> Parts | None:
    """A copy. None for a scalar, a secret, and the objects of libraries, such as clients."""
    kind = type(value)
    if issubclass(kind, dict):
        return dict(value)
    if issubclass(kind, SEQUENCES):
        return dict(enumerate(value))
    if issubclass(kind, set):
        return dict.fromkeys(value)
    if issubclass(kind, (*SCALARS, type)) or hasattr(kind, "get_secret_value"):
        return None
    if kind in STATES:
        return {"state": STATES[kind].read(value)}
    if issubclass(kind, BaseModel):
        return {**vars(value), **{name: getattr(value, name) for name in _MODEL_SLOTS}}
    if kind in (FunctionType, MethodType, CellType, functools.partial):
        return _bound_in(value)
    if kind in _RECORDS or not is_library(kind.__module__):
        return attributes_of(value)
    is_data = dataclasses.is_dataclass(kind) and not is_resource(value) and not kind.__module__.startswith("muster.")
    return attributes_of(value) if is_data else None


def _bound_in(value: Any) -> Parts | None:
    if isinstance(value, CellType):
        with suppress(ValueError):  # Its variable may have no value yet.
            return {"cell_contents": value.cell_contents}
        return {}
    if isinstance(value, MethodType):
        return {"self": value.__self__, "function": value.__func__}
    if isinstance(value, functools.partial):
        return {"function": value.func, "args": value.args, "keywords": value.keywords}
    if is_library(value.__module__):
        return None
    return dict(zip(value.__code__.co_freevars, value.__closure__ or (), strict=True))


def is_resource(value: object) -> bool:
    """Whether it is a connection or a lock."""
    return any(hasattr(type(value), name) for name in ("close", "aclose", "__exit__", "__aexit__"))


def is_same(old: object, new: object) -> bool:
    return old is new or (type(old) is type(new) and type(old) in _PLAIN and old == new)


def find(root: object, path: Iterable[Any]) -> Any:
    """Raises LookupError."""
    value: Any = root
    for key in path:
        is_direct = type(value) is dict or (type(value) is list and type(key) is int)
        value = (value if is_direct else parts_of(value) or {})[key]
    return value


def put(holder: Any, key: Any, value: object) -> None:
    if isinstance(holder, SEQUENCES):
        items: Any = holder
        if key < len(items):
            items[key] = value
        else:
            items.append(value)
    elif isinstance(holder, dict):
        holder[key] = value
    elif isinstance(holder, set):
        holder.add(key)
    elif type(holder) in STATES:
        STATES[type(holder)].restore(holder, str(value))
    elif isinstance(holder, CellType) or key in _MODEL_SLOTS:
        object.__setattr__(holder, key, value)
    else:
        set_attributes(holder, {key: value})


def remove(holder: Any, key: Any) -> None:
    """A sequence also loses its later items."""
    if isinstance(holder, list | deque | bytearray):
        while len(holder) > key:
            holder.pop()
    elif isinstance(holder, dict):
        holder.pop(key, None)
    elif isinstance(holder, set):
        holder.discard(key)
    elif key in (parts_of(holder) or ()):
        object.__delattr__(holder, key)
