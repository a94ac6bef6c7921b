"""Finds the operations whose `await` the code has forgotten. Such a coroutine is true in a condition, and never runs.

Invariant: an attempt fails if its handler has returned, and nothing has started the coroutine of an operation.
"""

import asyncio
import functools
import inspect
from collections.abc import Coroutine
from typing import Any

from ._unknown_options import refuse_unknown_keywords
from .errors import NonRetryable

_MIN_PRUNED = 64


class Operations:
    """The coroutines that the code of one attempt has created."""

    def __init__(self) -> None:
        self._calls: list[tuple[Coroutine[Any, Any, Any], str, object]] = []
        self._prune_at = _MIN_PRUNED
        self._replaced: list[tuple[object, str]] = []

    def watch(self, owner: object, prefix: str) -> None:
        """Replaces the public async methods of this one object."""
        for name in _async_methods(type(owner)):  # type: ignore[arg-type]
            method = _Watched(getattr(owner, name))
            method.operations, method.label = self, f"{prefix}.{name}"
            # Decorators and the tools of models read the name, docstring and annotations.
            functools.update_wrapper(method, method.func)
            setattr(owner, name, method)
            self._replaced.append((owner, name))

    def close(self) -> None:
        """Restores the methods. Their reference cycles would keep the attempt until the garbage collector runs."""
        for owner, name in self._replaced:
            vars(owner).pop(name, None)
        self._replaced, self._calls = [], []

    def add(self, coroutine: Coroutine[Any, Any, Any], label: str, name: object) -> None:
        if len(self._calls) >= self._prune_at:
            self._calls = [call for call in self._calls if _is_unstarted(call[0])]
            self._prune_at = max(_MIN_PRUNED, 2 * len(self._calls))
        self._calls.append((coroutine, label, name))

    def require_started(self) -> None:
        """Call it when the handler has returned."""
        calls, self._calls = [call for call in self._calls if _is_unstarted(call[0])], []
        scheduled = {task.get_coro() for task in asyncio.all_tasks()} if calls else set()
        for coroutine, label, name in calls:
            if coroutine not in scheduled:
                call = f"{label}({repr(name) if isinstance(name, str) else ''})"
                message = f"{call} was never awaited, so it did not run. Next: add 'await'."
                raise NonRetryable(message, code="NOT_SUPPORTED")


class _Watched(functools.partial[Any]):
    """Unlike a wrapping function, a partial still passes inspect.iscoroutinefunction()."""

    operations: Operations
    label: str

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        try:
            coroutine = self.func(*args, **kwargs)
        except TypeError:
            refuse_unknown_keywords(self.func, kwargs)
            raise
        self.operations.add(coroutine, self.label, args[0] if args else None)
        return coroutine


@functools.cache
def _async_methods(kind: type) -> list[str]:
    return [name for name, _ in inspect.getmembers(kind, inspect.iscoroutinefunction) if not name.startswith("_")]


def _is_unstarted(coroutine: Coroutine[Any, Any, Any]) -> bool:
    return inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED


def missing_await(value: object) -> str | None:
    """Describes a value that the code should have awaited."""
    if not inspect.isawaitable(value):
        return None
    return f"{getattr(value, '__qualname__', type(value).__name__)}(), which was never awaited"
