"""Makes a timer of a handler durable while it competes with a step, as in asyncio.wait_for(context.approve(…), 60).

Invariant: the history decides whether such a timer or its step came first. Unlike a workflow, a handler also does work
that is no step, and need not repeat itself. So its other timers stay ordinary, and a timer is named after its step.
"""

import asyncio
import contextvars
import functools
import gc
import math
import types
import zlib
from collections.abc import Sequence
from typing import Any

from ._loop import Callback, observer
from ._timed_steps import TimedSteps
from ._timers import LIMIT, Timer, Timers

_MAX_PER_STEP = 50
"""A loop that polls during a long wait must not fill the history."""
PATIENCE = 10
_LIMITING_MODULES = ("asyncio.tasks", "asyncio.timeouts", "anyio.")

_enclosing: contextvars.ContextVar[tuple[Timer, ...]] = contextvars.ContextVar("muster.limits", default=())


class HandlerTimers(Timers):
    def __init__(self, steps: TimedSteps) -> None:
        super().__init__(steps)
        self._due: set[Timer] = set()
        self._expired: dict[str, int | None] = {}
        """For each step of a timer: how many steps and effects had begun when it expired, if it has."""

    def add(self, when: float, callback: Callback, args: tuple[Any, ...], context: contextvars.Context) -> Timer:
        timer = self._timer(when, callback, args, context)
        if when == math.inf:
            return timer
        self._set(timer)
        # A graph awaits its parallel nodes like a race, and must not be suspended while one of them sleeps.
        if timer.is_sleep and not self._steps.is_replayed:
            return timer
        if _is_limit(timer):
            _enclosing.set((*(each for each in _enclosing.get() if each in self._ordinary), timer))
        self._ordinary[timer] = None
        if self._steps.is_waiting and self._steps.is_running:
            self._settle_soon()
        return timer

    def settle(self) -> None:
        if not (self._ordinary and self._steps.is_running):
            return
        steps = [step for step in self._steps.open_steps if step.command["name"] not in self._expired]
        exposed = [(step, interrupters_of(step.completion, step.variables)) for step in steps]
        for timer in list(self._ordinary):
            ended = ended_by(timer)
            rival = next((step for step, interrupters in exposed if not interrupters.isdisjoint(ended)), None)
            if timer.step is None:
                if rival is not None:
                    self._begin_beside(timer, rival.command["name"])
            elif rival is not None or timer in self._due or self._steps.expects(timer.step):
                self._steps.reopen(timer.step)
            else:
                # Otherwise it would suspend other work, or expire in a replay of a block that had ended in time.
                self._steps.abandon(timer.step)

    def patience_for(self, step: str) -> float:
        """The code may do other work between the start of a step and that of its limit."""
        if step in self._expired or not step.startswith(LIMIT):
            return 0
        return (
            PATIENCE if any(step.endswith(_suffix_of(each.command["name"])) for each in self._steps.open_steps) else 0
        )

    def to_restart(self, thrown: Sequence[BaseException]) -> list[str]:
        """A retry has its full time again, unless the code has acted on the expiry."""
        is_late = any(isinstance(error, TimeoutError) for error in thrown)
        names = [name for name, acts in self._expired.items() if acts is None or (is_late and acts == self._acts)]
        for name in names:
            self._steps.abandon(name)
        return names

    def close(self) -> None:
        for timer in self._due & self._ordinary.keys():
            self._fire(timer)

    @property
    def _acts(self) -> int:
        return len(self._steps.begun) + len(self._steps.effects)

    def _limits_of_caller(self) -> list[Timer]:
        task = asyncio.current_task()
        if task is None or not self._steps.is_replayed:
            return []
        interrupters = interrupters_of(task, contextvars.copy_context())
        return [timer for timer in self._ordinary if not interrupters.isdisjoint(ended_by(timer))]

    def _begin_beside(self, timer: Timer, rival: str) -> None:
        counts = self._steps.counts
        counts[LIMIT, rival] += 1
        if counts[LIMIT, rival] <= _MAX_PER_STEP:
            name = f"{LIMIT}{counts[LIMIT, rival]}{_suffix_of(rival)}"
            self._expired[name] = None
            self._begin_step(timer, name)

    def _on_time(self, timer: Timer) -> None:
        if timer.step is None or not self._steps.is_running:
            self._fire(timer)
        else:
            self._due.add(timer)
            self._steps.reopen(timer.step)

    def _fire(self, timer: Timer) -> None:
        if timer.step is not None:
            self._expired[timer.step] = self._acts
        super()._fire(timer)


def _suffix_of(rival: str) -> str:
    return f" of {rival[:150]} {zlib.crc32(rival.encode()):08x}"


def _is_limit(timer: Timer) -> bool:
    return (getattr(timer.callback, "__module__", None) or "").startswith(_LIMITING_MODULES)


def ended_by(timer: Timer) -> Sequence[object]:
    """The time limit, tasks and futures whose wait ends when the timer fires."""
    if _is_limit(timer):
        return [timer, timer.task]
    if timer.is_sleep:
        return [waiter for waiter, is_race in waiters_of(timer.args[0]).items() if is_race]
    return _futures_in(timer.callback)


def interrupters_of(work: asyncio.Future[Any], variables: contextvars.Context) -> set[object]:
    """The tasks and futures that wait for some work, and the time limits around it or around them."""
    waiters = waiters_of(work)
    contexts = [variables, *(context for each in (work, *waiters) for _, context in each._callbacks or ())]
    return {*waiters, *(limit for context in contexts for limit in context.get(_enclosing, ()))}


def waiters_of(future: asyncio.Future[Any]) -> dict[asyncio.Future[Any], bool]:
    """The futures and tasks that wait for it, also indirectly, and whether each does so in asyncio.wait()."""
    found: dict[asyncio.Future[Any], bool] = {}
    pending = [future]
    while pending:
        # The public call graph of asyncio omits plain futures, and the context of each waiter.
        for callback, variables in pending.pop()._callbacks or ():
            # The worker waits for the handler too.
            for waiter in _futures_in(callback) if variables.get(observer) else ():
                if waiter not in found and not waiter.done():
                    found[waiter] = getattr(callback, "__qualname__", "").startswith("_wait.")
                    pending.append(waiter)
    return found


def _futures_in(callback: object) -> list[asyncio.Future[Any]]:
    if isinstance(callback, functools.partial):
        bound = list(callback.args)
    elif isinstance(callback, types.FunctionType):
        bound = gc.get_referents(*callback.__closure__ or ())
    else:
        bound = gc.get_referents(callback)
    return [each for each in bound if isinstance(each, asyncio.Future)]
