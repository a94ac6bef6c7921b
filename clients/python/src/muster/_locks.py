"""Locks. Those of a workflow are steps and are held across waits; those of a handler end with its attempt."""

import asyncio
import hashlib
import math
import uuid
from collections.abc import AsyncIterator, Awaitable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass

from ._json import present
from ._steps import Json, Steps, held_locks
from .errors import InvalidInput, LockHeld, MusterError

_HOLD = 30
_MAX_WAIT = 30
_JOIN = 0.001
"""A request that waits for any time at all keeps its position in the wait queue."""

held_tickets: ContextVar[tuple[str, ...]] = ContextVar("muster.tickets", default=())
"""The acquisitions around the calling code, apart from the sections of a workflow."""


@dataclass(frozen=True)
class Lock:
    """A lock that the code holds."""

    name: str
    token: int
    """A fencing token, which increases with every grant. Send it with each write that the lock protects."""


@contextmanager
def _counted(steps: Steps) -> Iterator[None]:
    steps.attempt.open_locks += 1
    try:
        yield
    finally:
        steps.attempt.open_locks -= 1


@asynccontextmanager
async def workflow_lock(steps: Steps, lock: str, number: int, mode: str, timeout: float | None) -> AsyncIterator[Lock]:
    """`number` counts the workflow's sections under this lock, from 1."""
    section = f"{number}:{lock if len(lock) <= 100 else hashlib.sha256(lock.encode()).hexdigest()[:40]}"
    command = present(kind="lock", name=f"#lock {section}", lock=lock, mode=mode, wait_seconds=timeout)

    def unlock(failed: bool) -> Awaitable[Json]:
        return steps.begin({"kind": "unlock", "name": f"#unlock {section}", "failed": failed})

    async def fail_section(failed: bool) -> None:
        if steps.is_running:
            completion = await unlock(failed)
            # The section fails with the error of its code. Its end becomes final together with that error.
            with suppress(Exception):
                steps.output_of(completion)

    async def end_cancelled_section() -> None:
        """A cancellation stops neither the request for the lock nor the work that it protects."""
        grant = steps.begun[command["name"]].completion
        await asyncio.wait([grant, *steps.work_under(command["name"])])
        if steps.is_running and "error" not in grant.result():
            # The cause may be the failure of another step, as in a TaskGroup.
            await fail_section(steps.is_failing)

    try:
        granted = steps.output_of(await steps.begin(command))
    except asyncio.CancelledError:
        if steps.is_running:
            steps.spawn(end_cancelled_section())
        raise
    outer = held_locks.get()
    held_locks.set((*outer, command["name"]))
    try:
        with _counted(steps), steps.working(holds=False):
            yield Lock(lock, granted["token"])
    except BaseException as error:
        held_locks.set(outer)
        if not isinstance(error, asyncio.CancelledError):
            with steps.passing_on(error):
                await fail_section(isinstance(error, Exception))
        elif steps.is_running:
            steps.spawn(end_cancelled_section())
        raise
    held_locks.set(outer)
    steps.output_of(await unlock(False))


@asynccontextmanager
async def attempt_lock(steps: Steps, lock: str, mode: str, timeout: float | None) -> AsyncIterator[Lock]:
    """Renews the lock in the background. If it is lost, the attempt fails."""
    outer = held_tickets.get()
    acquisition = _Acquisition(steps, lock, mode, outer)
    with steps.working(holds=False):
        try:
            token = await acquisition.acquire(math.inf if timeout is None else timeout)
            held_tickets.set((*outer, acquisition.ticket))
            with _counted(steps):
                yield Lock(lock, token)
        finally:
            held_tickets.set(outer)
            await acquisition.release()


class _Acquisition:
    """One request for a lock under its own ticket, which makes each call safe to repeat."""

    def __init__(self, steps: Steps, lock: str, mode: str, outer: Sequence[str]) -> None:
        self.ticket = uuid.uuid4().hex
        self._steps, self._attempt, self._lock = steps, steps.attempt, lock
        grants = (steps.begun[name].completion.result()["output"] for name in held_locks.get() if name in steps.begun)
        self._terms = {"mode": mode, "hold_seconds": _HOLD}
        self._within = [*(grant["ticket"] for grant in grants if isinstance(grant, dict)), *outer]
        self._request: asyncio.Task[int | None] | None = None
        self._renewal: asyncio.Task[None] | None = None

    async def acquire(self, timeout: float) -> int:
        now = self._attempt.loop.time
        give_up_at = now() + timeout
        # Concurrent requests could overtake each other, so they join the wait queue one at a time.
        async with self._steps.effects[f"#lock {self._lock}"]:
            token = await self._join(min(timeout, _JOIN))
        with self._attempt.staying_active():
            while token is None:
                if (left := give_up_at - now()) <= 0:
                    raise LockHeld(f"Lock '{self._lock}' is held by another holder. Next: wait longer, or retry later.")
                token = await self._ask(min(_MAX_WAIT, left))
        self._renewal = self._steps.spawn(self._renew(token))
        return token

    async def release(self) -> None:
        if self._renewal is not None:
            self._renewal.cancel()
        if self._request is not None:
            await asyncio.shield(self._steps.spawn(self._end(self._request)))

    async def _join(self, wait: float) -> int | None:
        try:
            return await self._ask(wait)
        except InvalidInput:
            self._request = None
            raise

    async def _ask(self, wait: float) -> int | None:
        async def request() -> int | None:
            named = {"lock": self._lock, "ticket": self.ticket, "within": self._within}
            body = {**named, "wait_seconds": wait, **self._terms}
            token: int | None = (await self._attempt.call("lock", body, wait=wait)).get("fencing_token")
            return token

        self._request = self._steps.spawn(request())
        return await asyncio.shield(self._request)

    async def _renew(self, token: int) -> None:
        try:
            while True:
                await asyncio.sleep(_HOLD / 3)
                if await self._ask(0) != token:
                    message = f"Lock '{self._lock}' expired or was released."
                    raise MusterError(message, code="LOCK_LOST", retryable=True)
        except MusterError as error:
            self._attempt.fail(error)

    async def _end(self, request: asyncio.Task[int | None]) -> None:
        # A request that is still in transit may take the lock after this release.
        if not request.done():
            self._steps.spawn(self._unlock_after(request))
        await self._unlock()

    async def _unlock_after(self, request: asyncio.Task[int | None]) -> None:
        await asyncio.gather(request, return_exceptions=True)
        await self._unlock()

    async def _unlock(self) -> None:
        # The API releases the locks of an attempt that has ended.
        if not self._attempt.aborted.done():
            await self._attempt.call("unlock", {"lock": self._lock, "ticket": self.ticket})
