"""Shows in a thread that a tool is running, so that the next turn waits for its result instead of calling it again.

The thread's lock cannot show that, because it ends when the task is cancelled, times out or is lost.
"""

import asyncio
import time
import uuid
from concurrent.futures import Future

from langgraph.checkpoint.base import CheckpointTuple

from .._attempt import Attempt
from .._transport import log
from ..errors import MusterError
from ._link import start
from ._saver import Place, Saver

_RUNNING = "#running"
"""The channel of a pending write that holds the Unix time at which the lease of a tool call expires."""
_LEASE = 20
_RENEWAL = 5
_MAX_OVERTIME = 600
"""How long a tool that hangs can block its thread after the end of its attempt."""


def has_running_tool(last: CheckpointTuple) -> bool:
    return any(channel == _RUNNING and expiry > time.time() for _, channel, expiry in last.pending_writes or ())


class RunningTool:
    """Holds the lease during its block, which must first wait for the future that it receives."""

    def __init__(self, threads: Saver, place: Place, attempt: Attempt) -> None:
        self._threads = threads
        self._place = place
        self._attempt = attempt
        self._name = f"{_RUNNING} {uuid.uuid4().hex}"
        self._ended: Future[None] = Future()

    def __enter__(self) -> Future[None]:
        announced = start(self._store(time.time() + _LEASE))
        start(self._renew(announced))
        return announced

    def __exit__(self, *_: object) -> None:
        self._ended.set_result(None)

    async def _renew(self, announced: Future[None]) -> None:
        await asyncio.wait([asyncio.wrap_future(announced)])
        ended = asyncio.wrap_future(self._ended)
        overtime = 0
        is_running = True
        while is_running:
            await asyncio.wait([ended], timeout=_RENEWAL)
            overtime += _RENEWAL if self._attempt.stopped.is_set() else 0
            is_running = not ended.done() and overtime < _MAX_OVERTIME
            try:
                await self._store(time.time() + _LEASE if is_running else 0)
            except MusterError as error:
                log.warning("Could not update the lease of a tool in thread '%s': %s", self._place.thread, error)

    async def _store(self, expiry: float) -> None:
        await self._threads._write(self._place, [(_RUNNING, expiry)], self._name, "", number=-1)
