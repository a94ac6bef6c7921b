"""Buffers the chunks and log lines of an attempt, and sends them in numbered batches."""

import asyncio
import json
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from contextvars import ContextVar
from typing import Any

from ._json import dumps, present
from ._transport import log
from .errors import LeaseLost, MusterError

_DELAY = 0.05
_BATCH_BYTES = 128 * 1024
_BATCH_ITEMS = {"chunks": 1000, "logs": 250}
_MAX_BUFFERED = 2000


_Run = dict[str, Any]
"""One run of the code of a step, as the API expects it."""
_current_run: ContextVar[_Run | None] = ContextVar("muster.run", default=None)


class Output:
    def __init__(self, write: Callable[[Mapping[str, Any]], Awaitable[None]]) -> None:
        self._write = write
        self._buffers: dict[str, deque[tuple[str, _Run | None]]] = {"chunks": deque(), "logs": deque()}
        self._batch = 0
        self._runs = 0
        self._sending: asyncio.Task[None] | None = None
        self._is_due = asyncio.Event()
        self._error: MusterError | None = None
        self._is_closed = False

    async def emit(self, chunk: object) -> None:
        """Waits only while the buffer is full. Raises the error of an earlier batch."""
        if self._error is not None or len(self._buffers["chunks"]) >= _MAX_BUFFERED:
            await self.flush()
        text, run = dumps(chunk, "The chunk"), _current_run.get()
        if run is not None and "run" not in run:
            self._runs += 1
            run["run"] = self._runs
        self._add("chunks", text, run)

    @asynccontextmanager
    async def step(self, name: str, kind: str) -> AsyncIterator[None]:
        """The chunks of the block are discarded if it raises. Otherwise later attempts keep them."""
        run: _Run = {"name": name, "kind": kind}
        token = _current_run.set(run)
        state = "failed"
        try:
            yield
            state = "done"
        finally:
            _current_run.reset(token)
            if "run" in run:
                self._add("chunks", "", {**run, "state": state})
        if "run" in run:
            await self.flush()

    def log(self, line: str) -> None:
        """Adds a line in JSON. Logging never waits, so a full buffer drops its oldest line, as the task's log does."""
        if len(self._buffers["logs"]) >= _MAX_BUFFERED:
            self._buffers["logs"].popleft()
        self._add("logs", line)

    async def flush(self) -> None:
        """Waits until everything is stored. Raises if chunks were refused."""
        if self._sending is not None:
            self._is_due.set()
            await asyncio.shield(self._sending)
        if self._error is not None:
            raise self._error

    def close(self) -> None:
        """Drops what is unsent. The API accepts no output after the attempt has ended."""
        self._is_closed = True
        if self._sending is not None:
            self._sending.cancel()

    def _add(self, kind: str, item: str, run: _Run | None = None) -> None:
        if self._is_closed:
            return
        self._buffers[kind].append((item, run))
        if self._sending is None:
            self._sending = asyncio.create_task(self._send())

    async def _send(self) -> None:
        timer = asyncio.get_running_loop().call_later(_DELAY, self._is_due.set)
        try:
            await self._is_due.wait()
            while any(self._buffers.values()):
                for kind, buffer in self._buffers.items():
                    if buffer:
                        await self._send_batch(kind, buffer)
        finally:
            timer.cancel()
            self._is_due.clear()
            self._sending = None

    async def _send_batch(self, kind: str, buffer: deque[tuple[str, _Run | None]]) -> None:
        items: list[Any] = []
        size = 0
        run = buffer[0][1]
        while buffer and buffer[0][1] is run and len(items) < _BATCH_ITEMS[kind]:
            if size > 0 and size + len(buffer[0][0]) > _BATCH_BYTES:
                break
            # An empty item marks the end of a run.
            if text := buffer.popleft()[0]:
                size += len(text)
                items.append(json.loads(text))
        self._batch += 1
        try:
            await self._write({"batch": self._batch, kind: items, **present(step=run)})
        except MusterError as error:
            buffer.clear()
            if kind == "chunks":
                self._error = error
            elif not isinstance(error, LeaseLost):
                log.warning("Log lines of a task were not stored: %s", error)
