"""Finds the operations whose `await` the code has forgotten. Such a coroutine is true in a condition, and never runs.

Invariant: an operation is reported only if the handler has returned, and nothing has started its coroutine, or it
has failed in an asyncio task that nothing awaits.
"""

import asyncio
import functools
import inspect
import logging
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from .errors import MusterError

_MAX_WARNINGS = 10
_MIN_PRUNED = 64

_log = logging.getLogger("muster.handlers")
listeners: list[Callable[[str], object]] = []
"""Those of test worlds."""


class Operations:
    """The coroutines that the code of one attempt has created."""

    def __init__(self) -> None:
        self._calls: list[tuple[Coroutine[Any, Any, Any], str, object]] = []
        self._prune_at = _MIN_PRUNED
        self._replaced: list[tuple[object, str]] = []
        self._failures: list[str] = []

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

    def add_failure(self, step: str, error: BaseException) -> None:
        """For a step whose error no code has received."""
        # The error of a refused call may say that nothing was done, which is not true of the step.
        cause = error.code if isinstance(error, MusterError) else type(error).__name__
        self._failures.append(f"Step {step!r} has failed with {cause} in an asyncio task that was never awaited")

    def take_warnings(self) -> list[str]:
        failures, self._failures = self._failures, []
        calls, self._calls = [call for call in self._calls if _is_unstarted(call[0])], []
        scheduled = {task.get_coro() for task in asyncio.all_tasks()} if calls else set()
        unstarted = [
            f"{label}({repr(name) if isinstance(name, str) else ''}) was never awaited, so it did not run. Add 'await'"
            for coroutine, label, name in calls
            if coroutine not in scheduled
        ]
        return [*failures, *unstarted][:_MAX_WARNINGS]


class _Watched(functools.partial[Any]):
    """Unlike a wrapping function, a partial still passes inspect.iscoroutinefunction()."""

    operations: Operations
    label: str

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        coroutine = self.func(*args, **kwargs)
        self.operations.add(coroutine, self.label, args[0] if args else None)
        return coroutine


@functools.cache
def _async_methods(kind: type) -> list[str]:
    return [name for name, _ in inspect.getmembers(kind, inspect.iscoroutinefunction) if not name.startswith("_")]


def _is_unstarted(coroutine: Coroutine[Any, Any, Any]) -> bool:
    return inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED


async def report_unawaited(operations: Operations, call: Callable[[str, dict[str, str]], Awaitable[object]]) -> None:
    """Call when the handler has returned. `call` is Attempt.call()."""
    for warning in operations.take_warnings():
        _log.warning("%s", warning)
        for listener in listeners:
            listener(warning)
        try:
            await call("warn", {"warning": warning[:1000]})
        except MusterError as error:
            # The handler's result counts in any case.
            _log.info("The warning was not stored with the task: %s", error)


def missing_await(value: object) -> str | None:
    """Describes a value that the code should have awaited."""
    if not inspect.isawaitable(value):
        return None
    return f"{getattr(value, '__qualname__', type(value).__name__)}(), which was never awaited"
