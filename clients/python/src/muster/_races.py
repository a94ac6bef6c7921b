"""Gives a race between once() and a wait the same winner when a handler starts again. Both may have ended by then.

Invariant: before the code begins further work, the order in which the branches of asyncio.wait() have received their
outcomes is stored, and later runs receive them in that order. An outcome waits only for those that the code has asked
for. See src/core/worker/attempt/outcome-order.ts.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any

from ._caught import is_at_top
from ._handler_timers import PATIENCE, waiters_of
from ._loop import observer, pause
from ._readings import kept_reading
from ._timed_steps import TimedSteps

_POLL = 0.005
_MAX_PER_RECORD = 100


class Races:
    def __init__(self, steps: TimedSteps) -> None:
        self._steps = steps
        self._places: dict[str, int] = {}
        self._records = 0
        self._is_loaded: bool = steps.attempt.task["attempt"] == 1
        self._loading: asyncio.Task[None] | None = None
        self._reading: set[str] = set()
        """The effects whose records are being read."""
        self._held: dict[asyncio.Future[None], str] = {}
        self._releasing: asyncio.Task[None] | None = None
        self._received: list[str] = []
        self._unsaved: dict[str, list[str]] = {}

    @contextmanager
    def effect(self, key: str) -> Iterator[Callable[[], Awaitable[None]]]:
        """For a call of once(). Await the function after the lookup, so that an effect that has lost does not start."""
        name, task = f"#once:{key}", asyncio.current_task()
        if not is_at_top():
            yield _nothing
            return
        self._reading.add(name)
        try:
            yield lambda: self.await_earlier(name)
        finally:
            self._reading.discard(name)
            if task is not None and not task.cancelling():
                self.on_outcome(name, task)

    async def await_earlier(self, name: str) -> None:
        """Returns when the code has received the outcomes that preceded this one."""
        if not self._is_loaded and self._steps.is_replayed:
            self._loading = self._loading or self._steps.spawn(self._load())
            await asyncio.shield(self._loading)
        if self._places:
            self._held[released := self._steps.attempt.loop.create_future()] = name
            if self._releasing is None or self._releasing.done():
                self._releasing = self._steps.spawn(self._release())
            await released
        self._reading.discard(name)

    def on_outcome(self, name: str, work: asyncio.Future[Any]) -> None:
        if self._is_loaded and self._steps.is_replayed and name not in self._places and any(waiters_of(work).values()):
            self._received.append(name)

    def on_work(self) -> None:
        """The code begins an effect or a wait, which may be its reaction to the outcomes so far."""
        while self._received and is_at_top():
            self._records += 1
            self._unsaved[_key(self._records)] = self._received[:_MAX_PER_RECORD]
            del self._received[:_MAX_PER_RECORD]

    async def save(self) -> None:
        while self._unsaved:
            key = next(iter(self._unsaved))
            await kept_reading(self._steps.attempt, key, output=self._unsaved[key])
            self._unsaved.pop(key, None)

    async def _load(self) -> None:
        observer.set(None)
        while names := (await kept_reading(self._steps.attempt, _key(self._records + 1))).get("output"):
            self._records += 1
            for name in names:
                self._places.setdefault(name, len(self._places))
        self._is_loaded = True

    async def _release(self) -> None:
        """A step that has failed may run again, so the wait for an earlier outcome is limited."""
        observer.set(None)
        steps, waited = self._steps, 0.0
        while True:
            await steps.observer.quiescent()
            self._held = {released: name for released, name in self._held.items() if not released.done()}
            if not self._held:
                return
            first = min(self._held, key=lambda released: self._place_of(self._held[released]))
            asked = (*self._reading, *(step.command["name"] for step in steps.open_steps))
            if waited < PATIENCE and min(map(self._place_of, asked), default=math.inf) < self._place_of(
                self._held[first]
            ):
                waited += _POLL
                await pause(_POLL)
            else:
                first.set_result(None)

    def _place_of(self, name: str) -> float:
        return self._places.get(name, math.inf)


async def _nothing() -> None:
    pass


def _key(number: int) -> str:
    return f"order of outcomes {number}"
