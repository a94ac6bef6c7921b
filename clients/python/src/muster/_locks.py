"""Locks. Those of a workflow are steps and are held across waits; those of a handler end with its attempt."""

import asyncio
import hashlib
import math
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass

from ._json import present
from ._steps import Json, Steps, held_locks
from .errors import LockHeld, MusterError

_HOLD = 30
_MAX_WAIT = 30


@dataclass(frozen=True)
class Lock:
    """A lock that the code holds."""

    name: str
    token: int
    """A fencing token, which increases with every grant. Send it with each write that the lock protects."""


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
        yield Lock(lock, granted["token"])
    except BaseException as error:
        held_locks.set(outer)
        if not isinstance(error, asyncio.CancelledError):
            await fail_section(isinstance(error, Exception))
        elif steps.is_running:
            steps.spawn(end_cancelled_section())
        raise
    held_locks.set(outer)
    steps.output_of(await unlock(False))


@asynccontextmanager
async def attempt_lock(steps: Steps, lock: str, mode: str, timeout: float | None) -> AsyncIterator[Lock]:
    """Renews the lock in the background. If it is lost, the attempt fails."""
    attempt = steps.attempt
    give_up_at = attempt.loop.time() + (math.inf if timeout is None else timeout)

    async def acquire(wait: float) -> int | None:
        body = {"lock": lock, "mode": mode, "wait_seconds": wait, "hold_seconds": _HOLD}
        token: int | None = (await attempt.call("lock", body, wait=wait)).get("fencing_token")
        return token

    async def renew(token: int) -> None:
        try:
            while True:
                await asyncio.sleep(_HOLD / 3)
                if await acquire(0) != token:
                    raise MusterError(f"Lock '{lock}' expired or was released.", code="LOCK_LOST", retryable=True)
        except MusterError as error:
            attempt.fail(error)

    renewal = None
    try:
        while (token := await acquire(max(0, min(_MAX_WAIT, give_up_at - attempt.loop.time())))) is None:
            if attempt.loop.time() >= give_up_at:
                raise LockHeld(f"Lock '{lock}' is held by another task. Next: wait longer, or retry later.")
        renewal = steps.spawn(renew(token))
        yield Lock(lock, token)
    finally:
        if renewal is not None:
            renewal.cancel()
        # The API releases the locks of an attempt that has ended.
        if not attempt.aborted.done():
            await attempt.call("unlock", {"lock": lock})
