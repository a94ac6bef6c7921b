"""Runs a task as a turn of a named thread, under that thread's lock.

Each checkpoint is stored with the task, and then in the thread. The task's record rejects the writes of an attempt that
has ended, and outlasts the retention period of a thread. Invariant: a turn continues only while it is the latest.
"""

import hashlib
import itertools
import time
from collections.abc import AsyncIterator, Coroutine, Sequence
from contextlib import asynccontextmanager
from contextvars import ContextVar
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph._internal._config import patch_configurable
from langgraph._internal._constants import CONFIG_KEY_RESUMING, NULL_TASK_ID
from langgraph.channels import UntrackedValue
from langgraph.checkpoint.base import ChannelVersions, Checkpoint, CheckpointMetadata, CheckpointTuple
from langgraph.checkpoint.serde.types import ERROR, TASKS
from langgraph.constants import START
from langgraph.pregel import Pregel

from .._context import Context
from .._filters import ALL
from .._step_code import not_supported
from .._waits import sleep
from ..errors import InvalidInput, NonRetryable, TaskNotFound
from ._running_tools import RunningTool, has_running_tool
from ._saver import MusterSaver, Place
from ._task_saver import TaskSaver
from ._unfinished import INNER, REVIEW, TOOL, Writes, answered_by, closing_writes, intercepted
from ._values import Values

_BASE = "muster_base"
"""In the metadata of the task's checkpoints: the id of the thread's checkpoint from which the task has started."""
_TASK = "muster_task"
"""In the metadata of the thread's checkpoints: the task of their turn."""
_MAX_POLL = 30

outermost_call: ContextVar[Any] = ContextVar("muster.outermost_call", default=None)
"""The conversation's own tool call, in which a sub-agent may make others."""


class _ThreadSaver(MusterSaver):
    """It names the tenant instead of the task, since a tool may return after Redis has lost its task."""

    def __init__(self, values: Values, tenant: str | None) -> None:
        super().__init__(tenant=tenant)
        self._values = values

    def _calling_task(self) -> None:
        return None


class TurnSaver(TaskSaver):
    def __init__(self, context: Context, values: Values, graph: Pregel[Any, Any, Any, Any], name: object) -> None:
        if not isinstance(name, str) or not name:
            raise InvalidInput(f"`thread` returned {name!r}. Next: return the name of a thread.")
        super().__init__(context._attempt, values)
        self.thread = name
        self._context = context
        self._graph = graph
        self._threads = _ThreadSaver(values, context.tenant)
        self._is_latest = False
        self._earlier: dict[str, CheckpointTuple] = {}
        """By id: the checkpoints of earlier turns that a graph has loaded."""
        self._states: dict[str, set[str]] = {}
        """By namespace: the channels whose writes a later turn may apply."""
        self._kept: set[tuple[str, str]] = set()
        """The tool calls whose writes are in the thread."""

    @asynccontextmanager
    async def turn(self) -> AsyncIterator[bool]:
        """Yields whether the graph has received the task's input. A suspension or a failure releases the lock."""
        digest = hashlib.sha256(repr([self._context.tenant, self.thread]).encode(errors="replace")).hexdigest()[:24]
        root = Place(self.thread, "", None).config
        own = await self.aget_tuple(root)
        for number in itertools.count(self._context.attempt):
            async with self._context.lock(f"graph-thread:{digest}"):
                last = await self._threads.aget_tuple(root)
                if own is not None or last is None or not await self._is_in_progress(last):
                    self.metadata[_BASE] = base = own.metadata.get(_BASE) if own else last and last.checkpoint["id"]
                    self._is_latest = own is None or await self._has_no_successor(own, last)
                    yield own is not None and own.checkpoint["id"] != base
                    return
            await sleep(self._context._steps, f"#graph turn:{self._context.attempt}/{number}", min(number, _MAX_POLL))

    async def _is_in_progress(self, last: CheckpointTuple) -> bool:
        """As in LangGraph, new input replaces a turn that waits for a person."""
        client, owner = self._context.client, last.metadata.get(_TASK)
        if not isinstance(owner, str) or owner == self._context.id or self._has_ended(last.checkpoint):
            return False
        try:
            task = await client.task(owner)
        except TaskNotFound:
            return has_running_tool(last)
        if task["status"] in ("completed", "dead", "cancelled"):
            return has_running_tool(last)
        ancestor = self._context.id
        while ancestor := (await client.task(ancestor)).get("parent", ""):
            if ancestor == owner:
                what = f"Task '{owner}' is a turn of thread '{self.thread}', so its subtask cannot be one too"
                raise not_supported(what, "give the subtask's graph another thread")
        return not any(each.task == owner for each in await client.approvals(tenant=self._context.tenant or ALL))

    def _has_ended(self, checkpoint: Checkpoint) -> bool:
        updated = checkpoint.get("updated_channels") or ()
        return not any(
            it == TASKS or it.startswith("branch:to:") or it in self._graph.trigger_to_nodes for it in updated
        )

    async def _has_no_successor(self, own: CheckpointTuple, last: CheckpointTuple | None) -> bool:
        """False if the turn has finished, and only its result is missing."""
        if (
            last is None
            or last.checkpoint["id"] == self.metadata[_BASE]
            or last.metadata.get(_TASK) == self._context.id
        ):
            return True
        is_finished = own.checkpoint["id"] != self.metadata[_BASE] and self._has_ended(own.checkpoint)
        if is_finished and await self._threads.aget_tuple(Place(self.thread, "", own.checkpoint["id"]).config):
            return False
        raise NonRetryable(
            f"A later turn has continued thread '{self.thread}', so this one cannot. "
            "Next: submit the task again, and give all tasks of the thread the same order_key.",
            code="GRAPH_CHANGED",
        ) from NonRetryable("A later turn has continued", code="TURN_OVERTAKEN")

    def _is_shared(self, namespace: str) -> bool:
        """True for the root graph, and for subgraphs with checkpointer=True. Other namespaces have the id of a node."""
        return self._is_latest and ":" not in namespace

    async def _get(self, place: Place) -> CheckpointTuple | None:
        own = await super()._get(place)
        if not self._is_shared(place.namespace) or (own is not None and place.id is not None):
            return own
        shared = await self._threads._get(place)
        if own is not None:
            # An attempt has ended between the two writes, the thread has expired, or release 0.2 has begun the turn.
            if shared is None or shared.checkpoint["id"] != own.checkpoint["id"]:
                parent = place.config if shared is None else shared.config
                await self._share(parent, own.checkpoint, own.metadata, own.checkpoint["channel_versions"])
            return own
        if shared is None or place.id is not None:
            return shared
        self._earlier[shared.checkpoint["id"]] = shared
        return shared._replace(pending_writes=[])

    async def _put(
        self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata, changed: ChannelVersions
    ) -> RunnableConfig:
        stored = await super()._put(config, checkpoint, metadata, changed)
        if self._is_shared(Place.of(config).namespace):
            await self._share(config, checkpoint, metadata, changed)
        return stored

    async def _share(self, parent: RunnableConfig, checkpoint: Checkpoint, metadata: Any, changed: Any) -> None:
        await self._threads._put(parent, checkpoint, metadata | {_TASK: self._context.id}, changed)

    def enter(self, loop: Any) -> None:
        keys = [loop.stream_keys] if isinstance(loop.stream_keys, str) else loop.stream_keys
        tracked = (key for key in keys if not isinstance(loop.specs[key], UntrackedValue))
        self._states["|".join(loop.checkpoint_ns)] = set(tracked)
        if (earlier := self._earlier.pop(loop.checkpoint["id"], None)) is None:
            return
        # A subgraph whose node is resumed would resume the earlier turn, and ignore its input.
        loop.config = patch_configurable(loop.config, {CONFIG_KEY_RESUMING: False})
        if not self._has_ended(earlier.checkpoint):
            loop.checkpoint_pending_writes += [(NULL_TASK_ID, *it) for it in closing_writes(loop.channels, earlier)]

    def before_checkpoint(self, loop: Any) -> None:
        """The thread has no writes from which a DeltaChannel could be rebuilt. Unchanged pieces are not sent again."""
        if self._is_shared("|".join(loop.checkpoint_ns)):
            loop._delta_channels_forced_snapshot.update(loop._delta_channel_names)

    def running_tool(self) -> RunningTool:
        return RunningTool(self._threads, self._root._replace(thread=self.thread), self._attempt)

    async def keep_inner(self, call: str, description: str) -> None:
        """Stores that a sub-agent has finished a call of its own within this one."""
        place = self._root._replace(thread=self.thread)
        await self._threads._write(place, [(INNER, [call, description])], f"{INNER} {time.time_ns()}", "")

    def keep(self, namespace: str, checkpoint: str, writes: Writes) -> Coroutine[Any, Any, None]:
        """Stores the writes that answer a tool call, for the next turn if this one does not finish its step.

        It also works after the end of the attempt, since a tool in a thread cannot be stopped.
        """
        state = [(channel, value) for channel, value in writes if channel in self._states.get(namespace, ())]
        answered = {(checkpoint, id) for id in answered_by(state)} if self._is_shared(namespace) else set()
        calls = sorted(answered - self._kept)
        self._kept.update(calls)
        place = Place(self.thread, namespace, checkpoint)
        name = hashlib.sha256(repr(calls).encode()).hexdigest()[:24]
        return _in_sequence(*([self._threads._write(place, [(TOOL, state)], f"{TOOL} {name}", "")] if calls else []))

    def _write(
        self, place: Place, writes: Sequence[tuple[str, Any]], task: str, path: str, number: int | None = None
    ) -> Coroutine[Any, Any, None]:
        saving = super()._write(place, writes, task, path, number)
        if path.endswith(REVIEW) and (outer := outermost_call.get()):
            saving = _in_sequence(*(self.keep_inner(outer["id"], each) for each in intercepted(writes)), saving)
        # Only a node has a path. The input of a turn may contain results too.
        is_result = bool(path) and START not in path and not any(channel == ERROR for channel, _ in writes)
        return _in_sequence(self.keep(place.namespace, str(place.id), writes), saving) if is_result else saving


async def _in_sequence(*calls: Coroutine[Any, Any, None]) -> None:
    try:
        for call in calls:
            await call
    finally:
        for call in calls:
            call.close()
