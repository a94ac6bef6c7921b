"""Lets a task continue a named thread. The task works on a copy, and adds its final state to the thread once."""

import hashlib

from langgraph.checkpoint.base import CheckpointTuple

from .._context import Context
from ..errors import InvalidInput, NonRetryable
from ._saver import MusterSaver, Place
from ._task_saver import TaskSaver
from ._values import Values

_BASE = "muster_base"
"""In the metadata of the task's checkpoints: the id of the thread's checkpoint from which the task has started."""


class _ThreadSaver(MusterSaver):
    def __init__(self, values: Values) -> None:
        super().__init__()
        self._values = values


class Conversation:
    def __init__(self, name: object, context: Context, saver: TaskSaver, values: Values) -> None:
        if not isinstance(name, str) or not name:
            raise InvalidInput(f"`thread` returned {name!r}. Next: return the name of a thread.")
        self._context = context
        self._saver = saver
        self._threads = _ThreadSaver(values)
        self._thread = Place(name, "", None)
        self._own = Place(context.id, "", None)

    async def join(self) -> bool:
        """Returns whether the graph has received the task's input."""
        if (own := await self._saver.aget_tuple(self._own.config)) is not None:
            self._saver.metadata[_BASE] = base = own.metadata.get(_BASE)
            has_begun = own.checkpoint["id"] != base
            if not (has_begun and await self._has_added(own)):
                await self._unchanged_end()
            return has_begun
        if (last := await self._threads.aget_tuple(self._thread.config)) is not None:
            self._saver.metadata[_BASE] = last.checkpoint["id"]
            await self._saver.aput(self._own.config, last.checkpoint, {**last.metadata, "source": "update"}, {})
        return False

    async def add_turn(self) -> None:
        own = await self._saver.aget_tuple(self._own.config)
        if own is None or await self._has_added(own):
            return
        digest = hashlib.sha256(self._thread.thread.encode(errors="replace")).hexdigest()[:24]
        async with self._context.lock(f"graph-thread:{digest}"):
            end = await self._unchanged_end()
            await self._threads.aput(end.config, own.checkpoint, own.metadata, own.checkpoint["channel_versions"])

    async def _has_added(self, own: CheckpointTuple) -> bool:
        return await self._threads.aget_tuple(self._thread._replace(id=own.checkpoint["id"]).config) is not None

    async def _unchanged_end(self) -> Place:
        last = await self._threads.aget_tuple(self._thread.config)
        if last is not None and last.checkpoint["id"] != self._saver.metadata.get(_BASE):
            raise NonRetryable(
                f"Thread '{self._thread.thread}' has changed since this task began, so the task cannot add to it. "
                "Next: submit the task again, and give all tasks of the thread the same order_key.",
                code="GRAPH_CHANGED",
            )
        return self._thread if last is None else Place.of(last.config)
