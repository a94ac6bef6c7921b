"""A digest of the data in the `deps` of a run, which is the same in every process."""

import contextlib
import dataclasses
import functools
import sys
import sysconfig
from collections import deque
from collections.abc import Callable, Mapping, Set
from datetime import date, time, timedelta
from enum import Enum
from numbers import Number
from pathlib import Path, PurePath
from types import FunctionType, MethodType, ModuleType, SimpleNamespace
from typing import Any
from uuid import UUID

import httpx
from pydantic import BaseModel, SecretBytes, SecretStr

from ._messages import digest_of, text_of

MAX_DEPTH = 32
SCALARS = (str, bytes, Number, Enum, UUID, PurePath, date, time, timedelta, type(None))


def deps_digest(deps: object) -> str:
    return digest_of(_data_in(deps, {}, 0))


def _data_in(value: Any, seen: dict[int, tuple[object, str | None]], depth: int) -> str | None:
    """`seen`: by id, each object and its digest, so that a graph of objects is read once."""
    if isinstance(value, SCALARS):
        return ascii(value) if isinstance(value, str | bytes) else str(value)
    if depth > MAX_DEPTH:
        return None
    if id(value) not in seen:
        seen[id(value)] = (value, None)
        seen[id(value)] = (value, digest_of(_parts_of(value, lambda part: _data_in(part, seen, depth + 1))))
    return seen[id(value)][1]


def _parts_of(value: Any, inner: Callable[[Any], str | None]) -> Any:
    if isinstance(value, Mapping):
        return sorted(([inner(name), inner(item)] for name, item in value.items()), key=text_of)
    if isinstance(value, Set):
        return sorted(map(inner, value), key=text_of)
    if isinstance(value, list | tuple | deque):
        return list(map(inner, value))
    return inner(_fields_of(value))


def _fields_of(value: Any) -> dict[str, Any]:
    kind = type(value)
    if isinstance(value, type | ModuleType) or kind.__module__.startswith("muster."):
        return {}
    if isinstance(value, SecretStr | SecretBytes):
        return {"secret": value.get_secret_value()}
    if isinstance(value, BaseModel):
        return {**dict(value), **(value.__pydantic_private__ or {})}
    if isinstance(value, functools.partial):
        return {"function": value.func, "args": value.args, "keywords": value.keywords}
    if isinstance(value, MethodType):
        return {"name": value.__name__, "self": value.__self__}
    if isinstance(value, FunctionType):
        return _bound_in(value)
    if isinstance(value, httpx.Client | httpx.AsyncClient):
        headers = {name: text for name, text in value.headers.items() if name not in ("user-agent", "accept-encoding")}
        return {"url": str(value.base_url), "params": str(value.params), "headers": headers}
    if dataclasses.is_dataclass(value):
        return {each.name: getattr(value, each.name, None) for each in dataclasses.fields(value)}
    slots = [name for base in kind.__mro__ for name in getattr(base, "__slots__", ()) if not name.startswith("__")]
    fields = {**{name: getattr(value, name, None) for name in slots}, **getattr(value, "__dict__", {})}
    if kind is SimpleNamespace or not is_installed(kind.__module__):
        return fields
    # The inner state of a library's client, such as its pool of connections, differs between attempts.
    return {name: each for name, each in fields.items() if isinstance(each, SCALARS) and not name.startswith("_")}


def _bound_in(function: FunctionType) -> dict[str, Any]:
    cells = []
    for cell in function.__closure__ or ():
        # Its variable may have no value yet.
        with contextlib.suppress(ValueError):
            cells.append(cell.cell_contents)
    return {"name": function.__name__, "cells": cells, "defaults": [function.__defaults__, function.__kwdefaults__]}


@functools.cache
def is_installed(module: str) -> bool:
    file = getattr(sys.modules.get(module), "__file__", None) or ""
    if file.startswith(sysconfig.get_path("stdlib")) or "-packages" in file:
        return True
    # `pip install --target` uses any directory.
    package = module.partition(".")[0]
    return any(any(each.parent.glob(f"{package}-*.dist-info")) for each in Path(file).parents if each.name == package)
