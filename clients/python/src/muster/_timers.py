"""Makes the timers of a workflow's code durable: asyncio.sleep(), wait_for(), timeout() and those of libraries.

A timer is not set until the code has come to rest. It then becomes a sleep step if it competes with a step, or is a
long sleep. Any other timer, such as the time limit of a request, stays an ordinary one.
"""

import asyncio
import contextvars
import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ._listing import Json
from ._loop import Callback, unobserved, unordered_branch
from ._timed_steps import TimedSteps
from .errors import MusterError

_LONG_SLEEP = 0.9
_SLEEP, LIMIT = "#sleep:asyncio.sleep ", "#timer "
"""The timeline shows only the first kind."""


def is_timer(step: str) -> bool:
    return step.startswith((_SLEEP, LIMIT))


@dataclass(eq=False)
class Timer:
    """Takes the place of an asyncio.TimerHandle."""

    timers: Timers
    due: float
    callback: Callback
    args: tuple[Any, ...]
    context: contextvars.Context
    task: asyncio.Task[Any] | None
    is_sleep: bool
    seconds: float
    handle: asyncio.TimerHandle | None = None
    step: str | None = None
    is_cancelled: bool = False

    @property
    def is_long_sleep(self) -> bool:
        """Unordered branches cannot have durable timers, and need none while no step is open."""
        return self.is_sleep and self.seconds >= _LONG_SLEEP and self.context.get(unordered_branch) is None

    def when(self) -> float:
        return self.due

    def cancel(self) -> None:
        self.is_cancelled = True
        self.timers.remove(self)

    def cancelled(self) -> bool:
        return self.is_cancelled


class Timers:
    def __init__(self, steps: TimedSteps) -> None:
        self._steps = steps
        self._loop = steps.attempt.loop
        self._ordinary: dict[Timer, None] = {}
        """In the order of their creation."""
        self._durable: set[Timer] = set()
        self._settling: asyncio.Task[None] | None = None
        self._after = ""
        self._count = 0

    def add(self, when: float, callback: Callback, args: tuple[Any, ...], context: contextvars.Context) -> Timer:
        timer = self._timer(when, callback, args, context)
        if when == math.inf:
            return timer
        self._ordinary[timer] = None
        if not self._steps.is_running:
            self._set(timer)
        else:
            self._settle_soon()
        return timer

    def _timer(self, when: float, callback: Callback, args: tuple[Any, ...], context: contextvars.Context) -> Timer:
        is_sleep = getattr(callback, "__module__", None) == "asyncio.futures"
        task = asyncio.current_task(self._loop)
        return Timer(self, when, callback, args, context, task, is_sleep, when - self._loop.time())

    def _settle_soon(self) -> None:
        if self._settling is None or self._settling.done():
            with unobserved():
                self._settling = self._steps.spawn(self._steps.quiescent())

    def patience_for(self, step: str) -> float:
        """The minimum time for which a replay waits for the code to reach this step."""
        return 0

    def to_restart(self, thrown: Sequence[BaseException]) -> list[str]:
        """The steps of the timers that start again after the code has raised these errors."""
        return []

    async def save(self) -> None:
        """Records the expiries that are no steps. Call this before the code acts."""

    def remove(self, timer: Timer) -> None:
        self._ordinary.pop(timer, None)
        self._durable.discard(timer)
        if timer.handle is not None:
            timer.handle.cancel()
        if timer.step is not None:
            self._steps.abandon(timer.step)

    def received(self, completion: Json) -> None:
        # Timers are numbered from the last completion, so that a change to the code renames only those near it.
        if not is_timer(name := completion["name"]):
            self._after, self._count = f" after {name}", 0

    def settle(self) -> None:
        """Call this whenever the code has come to rest."""
        if not self._steps.is_running:
            return
        are_durable = self._steps.is_waiting or any(timer.is_long_sleep for timer in self._ordinary)
        try:
            for timer in list(self._ordinary):
                if are_durable:
                    self._begin(timer)
                else:
                    self._set(timer)
        except MusterError as error:
            # The code that has set the timer is no longer there to catch it.
            self._steps.attempt.fail(error)

    def close(self) -> None:
        """Code that waits for a durable timer is cancelled, like code that waits for any other step."""
        for timer in self._ordinary:
            self._set(timer)
        for timer in self._durable:
            if timer.task is not None and timer.task is not asyncio.current_task():
                timer.task.cancel()

    def _set(self, timer: Timer) -> None:
        if timer.handle is None:
            with unobserved():
                timer.handle = self._loop.call_later(self._left(timer), self._on_time, timer)

    def _on_time(self, timer: Timer) -> None:
        self._fire(timer)

    def _begin(self, timer: Timer) -> None:
        self._steps.require_order("set a timer", timer.context.get(unordered_branch))
        self.remove(timer)
        self._durable.add(timer)
        self._count += 1
        self._begin_step(timer, f"{_SLEEP if timer.is_sleep else LIMIT}{self._count}{self._after}"[:200])

    def _begin_step(self, timer: Timer, name: str) -> None:
        def ended(completion: asyncio.Future[Json]) -> None:
            if completion.cancelled():
                return
            try:
                self._steps.output_of(completion.result())
            except Exception as error:
                self._steps.attempt.fail(error)
            else:
                self._fire(timer)

        timer.step = name
        command = {"kind": "sleep", "name": timer.step, "until": round(self._left(timer), 3)}
        timer.context.copy().run(self._steps.begin, command)
        self._steps.begun[timer.step].completion.add_done_callback(ended, context=timer.context)

    def _fire(self, timer: Timer) -> None:
        def call() -> None:
            if not timer.is_cancelled:
                timer.callback(*timer.args)

        self.remove(timer)
        # A library may compare the time with its deadline before it acts.
        self._steps.observer.time_ahead += self._left(timer)
        self._loop.call_soon(call, context=timer.context)

    def _left(self, timer: Timer) -> float:
        with unobserved():
            return max(0, timer.due - self._steps.observer.time_ahead - self._loop.time())
