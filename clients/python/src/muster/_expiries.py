"""The expiries that have interrupted the wait for a running once(), in their order.

A handler can start once() in a task, and begin its limit later. In a replay, the effect would have returned by then,
and no limit would begin. So the effect waits until its recorded expiries have happened again.
"""

import asyncio
import contextvars
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from ._handler_timers import ended_by, interrupters_of, waiters_of
from ._loop import ObservedTask
from ._step_code import idempotency_key
from ._timers import Timer

_MAX_PER_RECORD = 100


class Expiry(NamedTuple):
    running: list[str]
    depth: int
    """How many older limits surrounded the first of the running effects."""
    limit: str | None
    """The key of the limit, which has one only if an effect has begun under it."""
    finished: list[str]
    """The effects that had begun and finished under it."""


class Expiries:
    """`timers`: a view of the pending ones, oldest first. `unsaved` receives the new records, by key."""

    def __init__(self, timers: Iterable[Timer], unsaved: dict[str, list[Any]]) -> None:
        self._timers = timers
        self._unsaved = unsaved
        self._records = 0
        self._to_repeat: deque[Expiry] = deque()
        self._new: list[Expiry] = []
        self._running: dict[str, tuple[asyncio.Task[Any], contextvars.Context]] = {}
        self._finished: set[str] = set()

    async def load(self, read: Callable[[str], Awaitable[list[Any] | None]]) -> None:
        while record := await read(self._next_key):
            self._records += 1
            self._to_repeat.extend(Expiry(*each) for each in record)

    def flush(self) -> None:
        for start in range(0, len(self._new), _MAX_PER_RECORD):
            self._unsaved[self._next_key] = [list(each) for each in self._new[start : start + _MAX_PER_RECORD]]
            self._records += 1
        self._new.clear()

    @contextmanager
    def running(self, effect: str) -> Iterator[None]:
        task = asyncio.current_task()
        assert task is not None
        self._running[effect] = (task, contextvars.copy_context())
        try:
            yield
            self._finished.add(effect)
        finally:
            del self._running[effect]

    def on_expired(self, timer: Timer, limit: str | None, finished: Iterable[str]) -> None:
        running = self.interrupted_by(timer)
        for recorded in self._to_repeat:
            if (limit and limit == recorded.limit) or (running and self.timer_of(recorded) is timer):
                self.discard(recorded)
                return
        if running:
            self._new.append(Expiry(running, self._limits_around(running[0]).index(timer), limit, sorted(finished)))

    def ahead_of(self, effect: str) -> Expiry | None:
        return next((each for each in self._to_repeat if effect in each.running), None)

    def discard(self, expiry: Expiry) -> None:
        self._to_repeat.remove(expiry)

    def timer_of(self, expiry: Expiry) -> Timer | None:
        """None until the code has begun that limit again."""
        limits = self._limits_around(expiry.running[0]) if expiry.running[0] in self._running else []
        return limits[expiry.depth] if expiry.depth < len(limits) else None

    def is_due(self, expiry: Expiry, timer: Timer) -> bool:
        """Whether the effects have come as far as they had."""
        return self._finished.issuperset(expiry.finished) and self.interrupted_by(timer) == expiry.running

    def blocks_handler(self, effect: str) -> bool:
        """Whether the handler's own task waits for it. Those that the handler creates are observed."""
        task, _ = self._running[effect]
        waiters = (task, *waiters_of(task))
        return any(isinstance(each, asyncio.Task) and not isinstance(each, ObservedTask) for each in waiters)

    def interrupted_by(self, timer: Timer) -> list[str]:
        if not (self._running and timer in self._timers and (ended := _waits_under(timer))):
            return []
        return sorted(name for name, call in self._running.items() if not interrupters_of(*call).isdisjoint(ended))

    def _limits_around(self, effect: str) -> list[Timer]:
        interrupters = interrupters_of(*self._running[effect])
        return [timer for timer in self._timers if not interrupters.isdisjoint(_waits_under(timer))]

    @property
    def _next_key(self) -> str:
        return f"time limits that expired {self._records + 1}"


def _waits_under(timer: Timer) -> Iterable[object]:
    """The code of an effect is not replayed, and neither are its timers."""
    return () if timer.context.get(idempotency_key) else ended_by(timer)
