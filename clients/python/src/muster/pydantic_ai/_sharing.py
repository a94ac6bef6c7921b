"""Tells the state of a process from that of a task.

Invariant: an object is shared if a handler can reach it without having created it: from a global variable, from what
the handler's function has bound, or from a context variable that it inherits. Anyone may change such an object at any
time, so its contents are never stored as a task's changes.
"""

import functools
import gc
import sys
import threading
import types
import uuid
from collections.abc import Iterable, Set
from typing import Any

from .._signature import application_packages, signatures
from ._deps import is_installed

_RUNTIME = frozenset(
    {"muster", "pydantic_ai", "pydantic_core", "pydantic_graph", "asyncio", "_asyncio", "uvloop", "anyio"}
    | {"concurrent", "threading", "_contextvars", "logging", "opentelemetry", "_pytest"}
)
"""The objects of these packages refer to running code, and so to the objects of its tasks."""
_RUNNING = (types.FrameType, types.GeneratorType, types.CoroutineType, types.AsyncGeneratorType, BaseException)
_MAX_MARKED = 1000

_marks: dict[int, tuple[str, object]] = {}
"""By id. An entry keeps its object, so that no other gets that id."""
_marking = threading.Lock()


def is_library(module: str | None) -> bool:
    """An application may be installed like a library."""
    package = str(module).partition(".")[0]
    if package == "muster" or package in sys.builtin_module_names:
        return True
    return package not in application_packages and is_installed(str(module))


def _is_application(module: str) -> bool:
    return not is_library(module) and module not in sys.stdlib_module_names


def process_state() -> dict[str, object]:
    """What leads to shared objects, under names that are the same in every process."""
    modules = {name: module for name, module in sys.modules.copy().items() if _is_application(name)}
    variables = {name: getattr(module, "__dict__", None) for name, module in modules.items()}
    return {"globals": variables}


def shared_among(ids: Set[int], inherited: Iterable[object]) -> set[int]:
    """Takes time in proportion to the application's global objects."""
    level: list[object] = [*inherited, *(each.function for each in signatures.copy())]
    seen = {id(sys.modules)}
    for name, module in sys.modules.copy().items():
        if not _is_application(name):
            seen.update((id(module), *map(id, gc.get_referents(module))))
        else:
            level.append(module)
    shared: set[int] = set()
    while level:
        shared.update(filter(ids.__contains__, map(id, level)))
        # The collector does not track a dict of arrays.
        holders = (each for each in level if gc.is_tracked(each) or type(each) is dict)
        unseen = {id(each): each for each in holders if id(each) not in seen}
        seen.update(unseen)
        level = gc.get_referents(*filter(_may_hold_state, unseen.values()))
    return shared


def _may_hold_state(value: object) -> bool:
    kind: Any = type(value)
    return not is_library(value.__module__) if issubclass(kind, type) else is_passive(kind)


@functools.lru_cache(maxsize=4096)
def is_passive(kind: type) -> bool:
    return str(kind.__module__).partition(".")[0] not in _RUNTIME and not issubclass(kind, _RUNNING)


def mark_of(shared: object) -> str:
    """Names this very object in this process."""
    with _marking:
        if len(_marks) > _MAX_MARKED:
            del _marks[next(iter(_marks))]
        return _marks.setdefault(id(shared), (uuid.uuid4().hex, shared))[0]


def is_replaced(mark: str, current: object) -> bool:
    """Whether this process has given the mark to another object."""
    with _marking:
        return any(known == mark and value is not current for known, value in _marks.values())
