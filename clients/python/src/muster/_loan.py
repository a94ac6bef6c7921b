"""Lends the limit slots of a handler to the tasks that it waits for, which could otherwise never start."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from typing import Any

from ._loop import pause, unobserved
from ._transport import log
from .errors import LeaseLost, MusterError, WaitTimeout

_LEND_AFTER = 0.005
_POLL = 0.1
_RETRY = 1
_RENEWAL = 10
_MAX_AWAITED = 100


class Loan:
    """The slots are lent while the handler has a wait. Requests are sent one at a time, to keep their order."""

    def __init__(self, send: Callable[[Mapping[str, Any]], Awaitable[Any]]) -> None:
        self._send = send
        self._awaited: list[str] = []
        """One entry per wait."""
        self._announced: set[str] = set()
        """The awaited tasks that the API has confirmed for the current loan."""
        self._may_be_lent = False
        self._may_continue = asyncio.Event()
        self._applying: asyncio.Task[None] | None = None
        self._renewal: asyncio.TimerHandle | None = None
        self._is_closed = False

    @asynccontextmanager
    async def during(self, task: str) -> AsyncIterator[None]:
        """Wraps a wait. The last one ends when the handler has its slots again, unless it times out or is cancelled."""
        self._awaited.append(task)
        self._changed()
        is_interrupted = False
        try:
            yield
        except BaseException as error:
            # The awaited task may have the slot, and the handler must be able to cancel that task.
            is_interrupted = isinstance(error, WaitTimeout) or not isinstance(error, Exception)
            raise
        finally:
            self._awaited.remove(task)
            self._changed()
            if not is_interrupted:
                await self._may_continue.wait()

    def close(self) -> None:
        """Call this when the attempt ends, which frees its slots."""
        self._is_closed = True
        self._may_continue.set()
        for pending in (self._applying, self._renewal):
            if pending is not None:
                pending.cancel()

    def _changed(self) -> None:
        if self._is_closed or self._awaited or not self._may_be_lent:
            self._may_continue.set()
        else:
            self._may_continue.clear()
        if not self._is_closed and (self._applying is None or self._applying.done()):
            self._applying = asyncio.create_task(self._apply())

    async def _apply(self) -> None:
        while not self._is_closed:
            try:
                if not self._announced.issuperset(self._awaited):
                    await self._lend()
                elif self._may_be_lent and not self._awaited:
                    await self._take_back()
                else:
                    return
            except LeaseLost:
                return  # The attempt is aborted, and the worker closes the loan.
            except MusterError as error:
                log.warning("The limit slots of a waiting handler were not lent or taken back: %s", error)
                if not self._awaited and not error.retryable:
                    self._end()
                else:
                    await pause(_RETRY)

    async def _lend(self) -> None:
        if not self._may_be_lent:
            await pause(_LEND_AFTER)
        if awaited := list(set(self._awaited) - self._announced)[:_MAX_AWAITED]:
            self._may_be_lent = True
            await self._send({"lend": True, "awaited": awaited})
            self._announced.update(awaited)
            with unobserved():
                self._renewal = self._renewal or asyncio.get_running_loop().call_later(_RENEWAL, self._renew)

    def _renew(self) -> None:
        """Lends again, since the awaited tasks may wait for others by now."""
        self._renewal = None
        self._announced.clear()
        self._changed()

    async def _take_back(self) -> None:
        self._announced.clear()
        if (await self._send({"lend": False}))["done"]:
            self._end()
        else:
            await pause(_POLL)

    def _end(self) -> None:
        self._announced.clear()
        self._may_be_lent = False
        self._may_continue.set()
