"""A digest of the data in the `deps` of a run, which is the same in every process."""

import dataclasses
import functools
import sys
import sysconfig
from collections import deque
from collections.abc import Mapping, Set
from datetime import date, time, timedelta
from enum import Enum
from numbers import Number
from pathlib import PurePath
from types import ModuleType, SimpleNamespace
from typing import Any
from uuid import UUID

from pydantic import BaseModel, SecretBytes, SecretStr

from ._messages import digest_of, text_of

_MAX_DEPTH = 32
_SCALARS = (str, bytes, Number, Enum, UUID, PurePath, date, time, timedelta, type(None))


def deps_digest(deps: object) -> str:
    return digest_of(_data_in(deps, ()))


def _data_in(value: Any, around: tuple[int, ...]) -> Any:
    if isinstance(value, _SCALARS):
        return ascii(value) if isinstance(value, str | bytes) else str(value)
    if id(value) in around or len(around) > _MAX_DEPTH:
        return None
    inner = functools.partial(_data_in, around=(*around, id(value)))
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
        return dict(value)
    if dataclasses.is_dataclass(value):
        return {each.name: getattr(value, each.name, None) for each in dataclasses.fields(value)}
    slots = [name for base in kind.__mro__ for name in getattr(base, "__slots__", ()) if not name.startswith("__")]
    fields = {**{name: getattr(value, name, None) for name in slots}, **getattr(value, "__dict__", {})}
    if kind is SimpleNamespace or not _is_installed(kind.__module__):
        return fields
    # The inner state of a library's client, such as its pool of connections, differs between attempts.
    return {name: each for name, each in fields.items() if isinstance(each, _SCALARS) and not name.startswith("_")}


@functools.cache
def _is_installed(module: str) -> bool:
    file = getattr(sys.modules.get(module), "__file__", None) or ""
    return file.startswith(sysconfig.get_path("stdlib")) or "-packages" in file
