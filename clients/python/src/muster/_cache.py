"""The suspended workflows whose code an agent keeps in memory, so that they resume without a replay.

It is bounded by number, size, age and free memory, and drops the workflow that has been suspended for longest.
"""

import asyncio
import os
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from ._attempt import Attempt
from ._contention import on_blocking_others
from ._memory import is_memory_short
from ._transport import log
from .errors import MusterError, Suspended

_MAX_COUNT = 100
"""Every heartbeat lists the cached workflows, so this limit bounds its size."""
_MAX_BYTES = 256 * 1024 * 1024
_MAX_AGE = 24 * 3600
_SLOT_WAIT = 1
"""A recalled workflow that has no slot after this many seconds is dropped, since another agent may be idle."""


@dataclass
class _Entry:
    recalled: asyncio.Event = field(default_factory=asyncio.Event)
    size: int | None = None
    """Set once the API has suspended the task."""


class WorkflowCache:
    """`leave` frees the slot of an attempt, and returns the function that waits for a slot again."""

    def __init__(self, leave: Callable[[Attempt], Callable[[], Awaitable[None]]]) -> None:
        self.is_enabled = os.environ.get("MUSTER_WORKFLOW_CACHE", "").strip().strip("\"'") != "0"
        self._leave = leave
        self._entries: dict[Attempt, _Entry] = {}
        self._is_closed = False

    def __contains__(self, attempt: Attempt) -> bool:
        """Whether its task may be suspended. May be called from any thread."""
        return attempt in self._entries

    def suspended(self) -> list[Attempt]:
        """Oldest first. May be called from any thread."""
        return [attempt for attempt, entry in self._entries.copy().items() if entry.size is not None]

    @contextmanager
    def offering(self, attempt: Attempt) -> Iterator[None]:
        """Wraps the turn that may suspend the task, and hold(). After an error, release() must follow."""
        attempt.cache_offers += 1
        self._entries[attempt] = _Entry()
        yield
        self._entries.pop(attempt, None)

    async def hold(self, attempt: Attempt, size: int) -> None:
        """Returns when the task has resumed here. Otherwise it ends the attempt, and raises Suspended."""
        entry = self._entries[attempt]
        entry.size = size
        attempt.clear_limit()
        if attempt.spans is not None:
            attempt.spans.end()
        regain_slot = self._leave(attempt)
        self._evict()
        self.yield_memory()
        with on_blocking_others(attempt, lambda: _drop(attempt)):
            with _dropping_after(_MAX_AGE, attempt):
                await entry.recalled.wait()
            entry.size = None
            with _dropping_after(_SLOT_WAIT, attempt):
                await regain_slot()
        attempt.check()
        answer = await attempt.call("resume", {})
        if "attempt" not in answer:
            _drop(attempt)
        attempt.check()
        attempt.cache_offers += 1
        del self._entries[attempt]
        attempt.resumed(answer["attempt"])

    def yield_memory(self) -> None:
        """Drops the older half of the workflows if memory is short."""
        if self._entries and is_memory_short():
            cached = self.suspended()
            for attempt in cached[: (len(cached) + 1) // 2]:
                _drop(attempt)

    def recall(self, tasks: Iterable[str]) -> None:
        recalled = set(tasks)
        for attempt, entry in self._entries.items():
            if attempt.id in recalled:
                entry.recalled.set()

    async def release(self, attempt: Attempt) -> None:
        """Call it when an attempt has ended. Any agent may then resume its task without delay."""
        if attempt not in self._entries:
            return
        self._entries[attempt].size = None
        try:
            await attempt.call("resume", {"drop": True}, even_if_ended=True)
        except MusterError as error:
            log.debug("Task '%s' may resume a few seconds late: %s", attempt.id, error)
        finally:
            del self._entries[attempt]

    def close(self) -> None:
        self._is_closed = True
        self._evict()

    def _evict(self) -> None:
        count = size = 0
        for attempt in reversed(self.suspended()):
            count, size = count + 1, size + (self._entries[attempt].size or 0)
            if self._is_closed or count > _MAX_COUNT or size > _MAX_BYTES:
                _drop(attempt)


@contextmanager
def _dropping_after(seconds: float, attempt: Attempt) -> Iterator[None]:
    timer = attempt.loop.call_later(seconds, _drop, attempt)
    try:
        yield
    finally:
        timer.cancel()


def _drop(attempt: Attempt) -> None:
    attempt.abort(Suspended(f"The attempt at task '{attempt.id}' has ended: suspended."))
