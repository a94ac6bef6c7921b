"""Notices changes inside the objects of libraries, such as arrays, whose parts cannot be read or restored."""

import hashlib
import pickle
from types import SimpleNamespace
from typing import Any

import httpx

from .._classes import imported
from .._standard_types import BY_TYPE
from ._containers import is_resource
from ._deps import SCALARS, deps_digest
from ._sharing import is_passive

_CLIENTS = (httpx.Client, httpx.AsyncClient)


def is_opaque(value: object) -> bool:
    """For a value without parts: whether it may hold data that can change."""
    kind: Any = type(value)
    if issubclass(kind, SCALARS) or kind in BY_TYPE or callable(value):
        return False
    return issubclass(kind, _CLIENTS) or (is_passive(kind) and not is_resource(value))


class _DataPickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        if is_resource(value):
            raise pickle.PicklingError
        if type(value) is imported("pandas", "DataFrame"):
            # Reading a table may rearrange its memory.
            parts = [value.index, value.columns, *(column.to_numpy() for _, column in value.items())]
            return list, (list(map(fingerprint, parts)),)
        return NotImplemented


def fingerprint(value: object) -> str | None:
    """None for a live object, which contains a connection or a lock. It is compared only within this process."""
    if isinstance(value, _CLIENTS):
        return deps_digest(value)
    digest = hashlib.sha256()
    try:
        _DataPickler(SimpleNamespace(write=digest.update), protocol=4).dump(value)
    except Exception:  # Each library has its own error for an object that cannot be pickled.
        return None
    return digest.hexdigest()
