"""Follows a graph through LangChain's callbacks: its nodes, its tools and its stops."""

import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any
from uuid import UUID

from langgraph.callbacks import GraphCallbackHandler, GraphInterruptEvent
from langgraph.errors import GraphBubbleUp, GraphInterrupt
from langgraph.types import Interrupt

from .._model_calls import MAX_DRAIN

if TYPE_CHECKING:
    from ._run import GraphRun
    from ._runs import Node
    from ._task_saver import TaskSaver

_POLL = 0.02
_MAX_IDLE_POLLS = 100
"""A subgraph whose stream has lost its reader neither continues nor ends."""


class Observer(GraphCallbackHandler):
    """Its methods block. LangChain calls them in a thread for async code, and directly for synchronous code."""

    # A chunk that is refused must fail the node.
    raise_error = True
    ignore_llm = ignore_chat_model = True

    def __init__(self, run: GraphRun) -> None:
        self.interrupts: Sequence[Interrupt] = ()
        self.has_hit_breakpoint = False
        self._run = run

    def on_interrupt(self, event: GraphInterruptEvent) -> None:
        self.interrupts = event.interrupts
        self.has_hit_breakpoint |= not event.interrupts

    def on_chain_start(self, serialized: Any, inputs: Any, *, run_id: UUID, **given: Any) -> None:
        outer = self._run.runs.node_of(given.get("parent_run_id"))
        self._run.halt.require_running(outer)
        run = self._run.runs.begin(run_id, given.get("parent_run_id"), given.get("metadata"))
        if run.node is not None and run.is_node:
            self._run.require_hooks()
            self._run.before_effect(outer, f"'{run.node.name}' ({run.node.task_id})")
            self._run.output.begin(run.node)
            if self._run.saver is not None:
                self._run.saver.before_node(run.node.namespace.rpartition("|")[0], given["metadata"]["langgraph_step"])

    def on_chain_end(self, outputs: Any, *, run_id: UUID, **_: Any) -> None:
        self._end(run_id, None)

    def on_chain_error(self, error: BaseException, *, run_id: UUID, **_: Any) -> None:
        self.has_hit_breakpoint |= isinstance(error, GraphInterrupt) and not error.args[0]
        self._end(run_id, error)

    def _end(self, id: UUID, error: BaseException | None) -> None:
        run = self._run.runs.get(id)
        try:
            if run is None or run.node is None or not run.is_node:
                return
            self._run.halt.on_node_end(run, run.node)
            if isinstance(error, Exception) and self._run.saver is not None and not run.blocks_loop:
                self._await_subgraphs(run.node, self._run.saver)
            if error is None and self._run.saver is not None:
                self._run.saver.unsaved.add(run.node.namespace)
            # An interrupt or a command for the parent graph is no failure.
            counts = error is None or isinstance(error, GraphBubbleUp)
            self._run.output.end(run.node, counts=counts, may_wait=not run.blocks_loop)
            if isinstance(error, GraphInterrupt):
                self._run.asks.on_question(run.node)
                self._run.unshown.extend(error.args[0])
            elif isinstance(error, Exception) and not counts:
                self._run.asks.on_failure(run.node)
        finally:
            self._run.runs.end(id)

    def _await_subgraphs(self, node: Node, saver: TaskSaver) -> None:
        """gather() ends a node when one subgraph asks or fails. Its next run would repeat the work of the others."""
        runs = self._run.runs
        deadline = time.monotonic() + MAX_DRAIN
        idle_polls = 0
        while (subgraphs := runs.subgraphs_of(node)) and idle_polls < _MAX_IDLE_POLLS and time.monotonic() < deadline:
            idle_polls = 0 if saver.is_busy or runs.has_run_within(subgraphs) else idle_polls + 1
            if self._run.attempt.stopped.wait(_POLL):
                return

    def on_tool_start(self, serialized: Any, input_str: str, *, run_id: UUID, **given: Any) -> None:
        # A middleware may retry a call that has outlasted its attempt.
        self._run.attempt.check()
        self._run.before_effect(
            self._run.runs.node_of(given.get("parent_run_id")), f"the tool '{serialized.get('name')}'"
        )
        self._run.runs.begin(run_id, given.get("parent_run_id"))

    def on_retriever_start(self, serialized: Any, query: str, *, run_id: UUID, **given: Any) -> None:
        self._run.runs.begin(run_id, given.get("parent_run_id"))

    def on_tool_end(self, output: Any, *, run_id: UUID, **_: Any) -> None:
        self._run.runs.end(run_id)

    def on_retriever_end(self, documents: Any, *, run_id: UUID, **_: Any) -> None:
        self._run.runs.end(run_id)

    def on_tool_error(self, error: BaseException, *, run_id: UUID, **_: Any) -> None:
        self._run.runs.end(run_id)

    def on_retriever_error(self, error: BaseException, *, run_id: UUID, **_: Any) -> None:
        self._run.runs.end(run_id)
