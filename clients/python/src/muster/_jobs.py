"""The handlers that an agent runs besides its tasks."""

import asyncio
from collections.abc import Coroutine
from typing import Any

from ._blocking import cancel
from ._transport import log


class Jobs:
    def __init__(self) -> None:
        self._running: set[asyncio.Task[None]] = set()

    def start(self, job: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(job)
        self._running.add(task)
        task.add_done_callback(self._ended)
        return task

    def _ended(self, task: asyncio.Task[None]) -> None:
        self._running.discard(task)
        if not task.cancelled() and task.exception() is not None:
            log.warning("The outcome of a handler was not reported: %r", task.exception())

    async def drain(self, seconds: float, hurry: asyncio.Event) -> None:
        """Waits for the jobs that are running now."""
        if not self._running:
            return
        waits: list[asyncio.Task[Any]] = [
            asyncio.create_task(asyncio.wait(set(self._running))),
            asyncio.create_task(hurry.wait()),
        ]
        await asyncio.wait(waits, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
        await cancel(*waits)

    async def abandon(self) -> None:
        await cancel(*self._running)
