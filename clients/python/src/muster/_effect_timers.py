"""Makes a handler's time limit around once() durable.

Invariant: if the handler has acted on an expiry, the limit expires in every replay, after the same effects. once() is
no step, so the history cannot order it against a timer. The expiry is instead an effect, saved before the next action.
"""

import asyncio
import zlib
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from typing import Any

from ._expiries import Expiries
from ._handler_timers import PATIENCE, HandlerTimers
from ._loop import pause, unobserved
from ._timed_steps import TimedSteps
from ._timers import Timer
from .errors import BudgetSpent

_POLL = 0.01


@dataclass
class _Limit:
    key: str
    expires_after: asyncio.Task[set[str] | None]
    """The effects that had finished at its recorded expiry. None if there is no such record."""
    finished: set[str] = field(default_factory=set)
    ended: asyncio.Event = field(default_factory=asyncio.Event)


class EffectTimers(HandlerTimers):
    def __init__(self, steps: TimedSteps) -> None:
        super().__init__(steps)
        self._limits: dict[Timer, _Limit] = {}
        self._unsaved: dict[str, list[Any]] = {}
        self._expiries = Expiries(self._ordinary, self._unsaved)
        self._loading: asyncio.Task[None] | None = None
        self._deferrals = 0
        self._searches = 0
        self._overdue: set[Timer] = set()

    @asynccontextmanager
    async def around(self, effect: str) -> AsyncIterator[None]:
        """For a call of once(). If a limit has interrupted that call before, it expires ahead of the block."""
        with self._expiries.running(effect) if self._steps.is_replayed else nullcontext():
            limits = await self._begin_effect(effect)
            yield
        for limit in limits.values():
            limit.finished.add(effect)
        self._repeat_expiries(limits)

    @contextmanager
    def deferred(self) -> Iterator[None]:
        """For a call to the API, whose delay must not make a finished effect late."""
        self._deferrals += 1
        try:
            yield
        finally:
            self._deferrals -= 1

    async def expire_overdue(self) -> None:
        """Call this before an effect begins."""
        while self._overdue:
            super()._on_time(self._overdue.pop())
            await self._let_code_react()

    async def save(self) -> None:
        if self._loading is not None:
            await asyncio.shield(self._loading)
        self._expiries.flush()
        while self._unsaved:
            key = next(iter(self._unsaved))
            await self._steps.call("once", {"key": key, "output": self._unsaved[key]})
            self._unsaved.pop(key, None)

    def remove(self, timer: Timer) -> None:
        super().remove(timer)
        self._overdue.discard(timer)
        if limit := self._limits.pop(timer, None):
            limit.ended.set()

    async def _begin_effect(self, effect: str) -> dict[Timer, _Limit]:
        steps = self._steps
        if self._loading is None and steps.is_replayed:
            self._loading = steps.spawn(self._expiries.load(self._read))
        limits = await self._find_limits(effect)
        with self.deferred():
            await self.save()
            for limit in limits.values():
                await asyncio.shield(limit.expires_after)
        self._repeat_expiries(limits)
        for limit in limits.values():
            if (in_time := limit.expires_after.result()) is not None and effect not in in_time:
                await limit.ended.wait()
                await self._let_code_react()
        await self._await_expiries(effect)
        return limits

    async def _find_limits(self, effect: str) -> dict[Timer, _Limit]:
        """A sleep that races the effect may not have begun yet, and must not end before it is found."""
        self._searches += 1
        try:
            await self._let_code_react()
        finally:
            self._searches -= 1
        return {timer: self._limit_of(timer, effect) for timer in self._limits_of_caller()}

    def _limit_of(self, timer: Timer, effect: str) -> _Limit:
        """A limit is named after its first effect."""
        steps = self._steps
        if timer not in self._limits:
            steps.counts[_Limit, effect] += 1
            key = f"time limit {steps.counts[_Limit, effect]} of {effect[:40]} {zlib.crc32(effect.encode()):08x}"
            self._limits[timer] = _Limit(key, steps.spawn(self._read_limit(key)))
        return self._limits[timer]

    async def _read_limit(self, key: str) -> set[str] | None:
        finished = await self._read(key)
        return None if finished is None else set(finished)

    async def _read(self, key: str) -> list[Any] | None:
        # The API checks the budget only if it has no record.
        with suppress(BudgetSpent):
            found = await self._steps.call("once", {"key": key, "is_alone": False})
            if "output" in found and await self._are_expiries_binding():
                return list(found["output"])
        return None

    async def _are_expiries_binding(self) -> bool:
        """At defaults 0.2, a retry restarted an expired limit, and the later records follow from that."""
        attempt = self._steps.attempt
        if not attempt.began_at_0_2:
            return True
        outline = await attempt.call("outline", {})
        return not (outline["has_failed"] or outline.get("is_replayed", False))

    def _repeat_expiries(self, limits: dict[Timer, _Limit]) -> None:
        for timer, limit in limits.items():
            if limit.finished == limit.expires_after.result() and not limit.ended.is_set():
                self._expire(timer)

    async def _await_expiries(self, effect: str) -> None:
        """If the handler waits for the effect without that limit, its code is assumed to have changed."""
        expiries = self._expiries
        waited = 0.0
        while expiry := expiries.ahead_of(effect):
            timer = expiries.timer_of(expiry)
            if timer is not None and timer.step is None and expiries.is_due(expiry, timer):
                self._expire(timer)
            elif waited < PATIENCE:
                waited = waited + _POLL if timer is None and expiries.blocks_handler(effect) else 0
                await pause(_POLL)
            else:
                expiries.discard(expiry)
            await self._let_code_react()

    def _on_time(self, timer: Timer) -> None:
        if self._searches:
            timer.handle = self._loop.call_later(0, self._on_time, timer)
        elif self._deferrals and (timer in self._limits or self._expiries.interrupted_by(timer)):
            self._overdue.add(timer)
            timer.handle = self._loop.call_later(_POLL, self._on_time, timer)
        else:
            super()._on_time(timer)

    def _fire(self, timer: Timer) -> None:
        if timer.step is None and (limit := self._limits.get(timer)):
            self._unsaved[limit.key] = sorted(limit.finished)
        self._expire(timer)

    def _expire(self, timer: Timer) -> None:
        limit = self._limits.get(timer)
        self._expiries.on_expired(timer, limit.key if limit else None, limit.finished if limit else ())
        super()._fire(timer)

    async def _let_code_react(self) -> None:
        with unobserved():
            await self._steps.observer.quiescent()
