"""The plain handlers that wait in an agent's memory. Their tasks are suspended, and resume only here.

Invariant: a wait never starts a handler again. None is evicted, so an agent that has too many stops claiming the tasks
of their capabilities, except those that they need.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import nullcontext
from typing import Any

from ._attempt import Attempt
from ._session import Session
from ._transport import log, segment
from .errors import MusterError, Suspended

_SAMPLE_SIZE = 25
"""How many waiting handlers a claim names, so that it also takes the tasks that they need."""
_MIN_POLL, _MAX_POLL = 0.005, 0.25


class Residents:
    """`leave` frees the slot of an attempt, and returns the function that waits for a slot again."""

    def __init__(self, session: Session, leave: Callable[[Attempt], Callable[[], Awaitable[None]]]) -> None:
        self._session = session
        self._leave = leave
        self._recalls: dict[Attempt, asyncio.Event] = {}
        self._limit_queues: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        """Handlers that need the same limits ask for them one at a time."""
        self._drops: set[asyncio.Task[None]] = set()
        self._is_closed = False
        self._cursor = 0

    def waiting(self) -> list[Attempt]:
        """May be called from any thread."""
        return list(self._recalls.copy())

    async def wait(self, attempt: Attempt, wake: asyncio.Event) -> None:
        """Returns when the task runs here again, after its wait or `wake`. Raises if the attempt ends."""
        recalled = self._recalls[attempt] = asyncio.Event()
        attempt.may_be_resident = True
        attempt.clear_limit()
        if attempt.spans is not None:
            attempt.spans.end()
        regain_slot = self._leave(attempt)
        if self._is_closed:
            _interrupt(attempt)
        waits = [asyncio.create_task(event.wait()) for event in (recalled, wake)]
        try:
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
            answer = await self._resume(attempt, regain_slot)
        finally:
            del self._recalls[attempt]
            for each in waits:
                each.cancel()
        if answer["outcome"] == "ended":
            attempt.abort(attempt.lost())
        elif answer["outcome"] == "gone":
            attempt.abort(_ended(attempt))
        attempt.check()
        attempt.may_be_resident = False
        attempt.resumed(answer["attempt"])

    async def _resume(self, attempt: Attempt, regain_slot: Callable[[], Awaitable[None]]) -> Mapping[str, Any]:
        limits = attempt.task.get("limits")
        async with self._limit_queues[repr(limits)] if limits else nullcontext():
            pause = _MIN_POLL
            while True:
                await regain_slot()
                answer: Mapping[str, Any] = await attempt.call("resume", {"resident": True})
                if answer["outcome"] != "busy":
                    return answer
                # The task that fills the limit may need this slot.
                self._leave(attempt)
                await asyncio.sleep(pause)
                pause = min(2 * pause, _MAX_POLL)

    def recall(self, tasks: Iterable[str], held: Iterable[Attempt]) -> None:
        """The API would wait forever for a handler that this agent does not have, so it is told of those."""
        recalled = set(tasks)
        for attempt, event in self._recalls.items():
            if attempt.id in recalled:
                event.set()
        for task in recalled.difference(attempt.id for attempt in held):
            drop = asyncio.create_task(self._tell(task, {"token": 0, "drop": True}))
            self._drops.add(drop)
            drop.add_done_callback(self._drops.discard)

    async def release(self, attempt: Attempt, *, is_reported: bool) -> None:
        """Call it when an attempt has ended. Only the end of a running task can be reported."""
        if attempt.may_be_resident:
            await self._tell(attempt.id, {**attempt.fence, "has_ended": is_reported, "drop": not is_reported})

    async def _tell(self, task: str, body: Mapping[str, Any]) -> None:
        try:
            await self._session.call(f"tasks/{segment(task)}/resume", {**body, "resident": True})
        except MusterError as error:
            log.debug("Task '%s' may resume a few seconds late: %s", task, error)

    def claim_fields(self, limits: Mapping[str, int], *, has_claimed: bool) -> Mapping[str, Any]:
        """Narrows a claim. `limits`: how many handlers of each capability may wait. `has_claimed`: last time."""
        counts = Counter(attempt.task["capability"] for attempt in self._recalls)
        names = [name for name, limit in limits.items() if counts[name] < limit]
        if len(names) == len(limits):
            return {}
        # The same handlers are named for as long as that yields tasks.
        self._cursor += 0 if has_claimed else _SAMPLE_SIZE
        self._cursor = self._cursor if self._cursor < len(self._recalls) else 0
        sample = self.waiting()[self._cursor : self._cursor + _SAMPLE_SIZE]
        return {"capabilities": names, "needed_by": [attempt.id for attempt in sample], "wait_seconds": 1}

    def close(self) -> None:
        self._is_closed = True
        for attempt in self._recalls:
            _interrupt(attempt)


def _interrupt(attempt: Attempt) -> None:
    """No other agent may run a handler with a single attempt, so that stays for as long as running handlers do."""
    if attempt.task["max_attempts"] != 1:
        attempt.abort(_ended(attempt))


def _ended(attempt: Attempt) -> Suspended:
    return Suspended(f"The attempt at task '{attempt.id}' has ended: suspended.")
