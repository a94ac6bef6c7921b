"""The work that code has begun through Muster in asyncio tasks, which it may not await.

Invariant: a task completes only when that work has ended, and fails with an error of it that no code has received.
The exceptions are work that the code has cancelled or that has lost a race, and the waits that were open at the return.
"""

import asyncio
import weakref
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from ._loop import ObservedTask

WAITS = ("sleep", "event", "approval", "vote")


@dataclass(frozen=True)
class _Work:
    task: asyncio.Task[Any] | None
    is_wait: bool
    ended_waits: int
    """How many waits had ended when it began."""


class OpenWork:
    def __init__(self) -> None:
        self.ended_waits = 0
        self._handler: weakref.ref[asyncio.Task[Any]] | None = None
        self._open: dict[asyncio.Future[Any], _Work] = {}
        self._tasks: dict[asyncio.Task[Any], bool] = {}
        """The tasks that have not succeeded, and whether each began its work after the return."""
        self._has_returned = False

    def start(self) -> None:
        """Call it in the asyncio task of the handler, whose own work is awaited."""
        task = asyncio.current_task()
        self._handler = None if task is None else weakref.ref(task)

    def add(self, ended: asyncio.Future[Any], *, is_wait: bool = False) -> None:
        """`ended` completes with the work, and is cancelled if the code stops waiting for it."""
        task = asyncio.current_task()
        if self._handler is None or task is self._handler():
            return
        self._open[ended] = _Work(task, is_wait, self.ended_waits)
        ended.add_done_callback(self._open.pop)
        while task is not None and task not in self._tasks:
            parent = task.parent if isinstance(task, ObservedTask) else None
            self._tasks[task] = self._has_returned and isinstance(task, ObservedTask) and parent is None
            task.add_done_callback(self._forget_success)
            task = parent

    def _forget_success(self, task: asyncio.Task[Any]) -> None:
        if task.cancelled() or _error_of(task) is None:
            del self._tasks[task]

    async def finish(self, quiescent: Callable[[], Awaitable[None]]) -> None:
        """Call it when the code has returned. `quiescent` returns once the code cannot continue."""
        self._has_returned = True
        await quiescent()
        ignored = {ended for ended, work in self._open.items() if work.is_wait or self._may_have_lost(work)}
        while pending := [ended for ended, work in self._open.items() if ended not in ignored and not _has_lost(work)]:
            await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            await quiescent()
        for task, is_late in self._tasks.items():
            is_unread = isinstance(task, ObservedTask) and task.has_unread_error and not task.was_raced
            if task.done() and not task.cancelled() and (is_late or is_unread):
                task.result()

    def _may_have_lost(self, work: _Work) -> bool:
        """The tasks of a custom task factory do not show whether they were in a race."""
        return not isinstance(work.task, ObservedTask) and work.ended_waits < self.ended_waits


def _has_lost(work: _Work) -> bool:
    task = work.task
    while isinstance(task, ObservedTask) and not task.done():
        if task.was_raced:
            return True
        task = task.parent
    return False


def _error_of(task: asyncio.Task[Any]) -> BaseException | None:
    """Unlike task.exception(), it leaves the error unread."""
    return asyncio.Task.exception(task)
