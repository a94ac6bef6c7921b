"""The checkpointer for one attempt of a task. The API rejects its calls once the attempt has ended."""

import asyncio
import json
import math
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from concurrent.futures import Future
from contextlib import asynccontextmanager
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph._internal._constants import RETURN
from langgraph.checkpoint.base import ChannelVersions, Checkpoint, CheckpointMetadata, CheckpointTuple
from langgraph.checkpoint.serde.types import ERROR, INTERRUPT, RESUME

from .._attempt import Attempt, Failed
from ._delivery import Delivery
from ._link import LinkedAttempt, result_of, start
from ._saver import Json, Place, Saver
from ._values import Values

_FAILURE = (ERROR, "__error_source_node__")
_NOTE = "#note"
_MAX_REQUESTS = 8
_PATIENCE = 2
"""How long LangGraph may take to pass on a checkpoint. A subgraph with the durability 'exit' never does."""


class TaskSaver(Saver):
    def __init__(self, attempt: Attempt, values: Values) -> None:
        super().__init__(values)
        self.thread = attempt.id
        """The thread_id that the graph sees."""
        self.namespaces = {""}
        """Those of the graph, and of its subgraphs that use this checkpointer."""
        self.returned: set[tuple[str, str]] = set()
        """The checkpoints and positions at which tasks of the functional API have finished in earlier runs."""
        self.unsaved: set[str] = set()
        """The namespaces of the nodes that have returned, and whose writes are not stored yet."""
        self.notes: dict[str, Any] = {}
        """Muster's own data about the current step of the root graph. LangGraph does not see it."""
        self.before_next_question: Callable[[], Coroutine[Any, Any, None]] | None = None
        """Awaited before it is stored that a node has used an answer and has asked again."""
        self.metadata: Any = {}
        """Added to that of every checkpoint."""
        self.delivery: Delivery | None = None
        """That of the graph's current run."""
        self._stopped: Exception | None = None
        self._attempt = LinkedAttempt(attempt)
        self._root = Place(attempt.id, "", None)
        self._prefix = ""
        self._has_progressed = attempt.task["attempt"] == 1
        self._pending: set[Future[Any]] = set()
        self._steps: dict[str, float] = {}
        """By namespace: the step of the latest checkpoint that LangGraph has read or passed on."""
        self._stepped = threading.Condition()
        self._requests = asyncio.Semaphore(_MAX_REQUESTS)

    async def open(self, name: str, version: str) -> list[str]:
        """Takes over the thread. Returns the runs of nodes that have chunks."""
        # The graphs of the two languages cannot read each other's state.
        graph = {"name": name, "version": f"{version} (Python)"}
        opened = await asyncio.wrap_future(start(self._attempt.call("graph", graph)))
        self._prefix = opened["prefix"]
        return list(opened["emitted"])

    @asynccontextmanager
    async def turn(self) -> AsyncIterator[bool]:
        """Surrounds the run of the graph. Yields whether the graph has received the task's input."""
        yield await self.aget_tuple(self._root.config) is not None

    @property
    def is_busy(self) -> bool:
        return bool(self._pending)

    def before_node(self, namespace: str, step: int) -> None:
        """Blocks until everything that precedes a node of this step is stored, so that a crash cannot repeat it.

        LangGraph's durability 'sync' does not wait for the results of tasks, and fails in a subgraph that has no
        checkpointer.
        """
        self._settle()
        if namespace in self.namespaces:
            with self._stepped:
                if not self._stepped.wait_for(lambda: self._steps.get(namespace, -2) >= step - 1, _PATIENCE):
                    self._steps[namespace] = math.inf
            self._settle()

    def _reach(self, namespace: str, metadata: CheckpointMetadata) -> None:
        with self._stepped:
            self._steps[namespace] = metadata.get("step", math.inf)
            self._stepped.notify_all()

    def stop(self, error: Exception) -> Exception:
        """Fails the attempt. Nothing more is stored and no node begins, even if the graph catches the error."""
        self._stopped = self._stopped or error
        self._attempt.abort(Failed(self._stopped))
        return error

    def _settle(self) -> None:
        if self._stopped is not None:
            raise self._stopped
        for future in self._pending.copy():
            result_of(future, self._attempt)

    def note(self, key: str, value: Any) -> Future[None]:
        self.notes[key] = value
        return self._start(super()._write(self._root, [(_NOTE, value)], f"#{key}", "", number=-1))

    def note_now(self, key: str, value: Any) -> None:
        """Blocks."""
        result_of(self.note(key, value), self._attempt)

    def forget_answers(self, namespace: str, checkpoint: str, task: str) -> Future[None]:
        return self._start(super()._write(Place(self._root.thread, namespace, checkpoint), [(RESUME, [])], task, ""))

    def _start[T](self, call: Coroutine[Any, Any, T]) -> Future[T]:
        future = start(self._or_fail(call))
        self._pending.add(future)
        future.add_done_callback(self._pending.discard)
        return future

    def _wait[T](self, call: Coroutine[Any, Any, T]) -> T:
        return result_of(self._start(call), self._attempt)

    async def _or_fail[T](self, call: Coroutine[Any, Any, T]) -> T:
        try:
            return await call
        except Exception as error:
            # LangGraph would run further nodes, or let one catch the error.
            self._attempt.abort(Failed(error))
            raise

    async def _post(self, verb: str, thread: str, body: Json) -> Any:
        async with self._requests:
            if self._stopped is not None:
                raise self._stopped
            return await self._attempt.call(f"graph/{verb}", {**body, "namespace": self._prefix + body["namespace"]})

    async def _get(self, place: Place) -> CheckpointTuple | None:
        self.namespaces.add(place.namespace)
        if (found := await super()._get(place)) is None:
            return None
        if place.id is None:
            self._reach(place.namespace, found.metadata)
        writes = found.pending_writes or []
        if place.namespace == "" and place.id is None and self._root.id is None:
            self._root = Place.of(found.config)
            self.notes = {task[1:]: value for task, channel, value in writes if channel == _NOTE}
        if self.delivery is not None and place.id is None:
            writes = self.delivery.load(place.namespace, found)
        return found._replace(pending_writes=[write for write in writes if write[1] != _NOTE])

    def _tuple_of(self, thread: str, found: Json) -> CheckpointTuple:
        for row in found["writes"]:
            if not row["task"].startswith("#") and (write := json.loads(row["text"]))[0] == RETURN:
                self.returned.add((found["id"], write[1]))
        return super()._tuple_of(thread, {**found, "namespace": found["namespace"].removeprefix(self._prefix)})

    async def _put(
        self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata, changed: ChannelVersions
    ) -> RunnableConfig:
        self._reach(Place.of(config).namespace, metadata)
        stored = await super()._put(config, checkpoint, metadata | self.metadata, changed)
        place = Place.of(stored)
        if place.namespace == "":
            self._root, self.notes = place, {}
        # The graph got further than in all earlier attempts, so their failures no longer count.
        if metadata.get("source") == "loop" and not self._has_progressed:
            self._has_progressed = True
            await self._save(place, {"has_progressed": True})
        return stored

    def _write(
        self, place: Place, writes: Sequence[tuple[str, Any]], task: str, path: str, number: int | None = None
    ) -> Coroutine[Any, Any, None]:
        # A node may fail after it has written its state and before it has triggered its successors. With those writes,
        # LangGraph would take it as finished. With the answers that it has used, it would take them as given twice.
        if any(channel == ERROR for channel, _ in writes):
            writes = [write for write in writes if write[0] in _FAILURE]
        try:
            writes = writes if self.delivery is None else self.delivery.store(task, writes)
            saving = super()._write(place, writes, task, path)
        except Exception as error:
            self._attempt.abort(Failed(error))
            raise
        return self._save_node(task, saving, asks_again={INTERRUPT, RESUME} <= {name for name, _ in writes})

    async def _save_node(self, task: str, saving: Coroutine[Any, Any, None], *, asks_again: bool) -> None:
        try:
            if asks_again and self.before_next_question is not None:
                await self.before_next_question()
            await saving
            self.unsaved.difference_update([each for each in self.unsaved.copy() if task in each])
        finally:
            saving.close()
