"""Follows a graph through LangChain's callbacks: its nodes, its model calls and its stops."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from uuid import UUID

from langchain_core.messages import BaseMessage, HumanMessage
from langchain_core.outputs import LLMResult
from langgraph.callbacks import GraphCallbackHandler, GraphInterruptEvent
from langgraph.constants import TAG_NOSTREAM
from langgraph.errors import GraphBubbleUp, GraphInterrupt
from langgraph.types import Interrupt

from .._model_calls import ModelCall
from ._link import LinkedAttempt, result_of, start
from ._metering import model_of, prompt_of, usage_of
from ._output import ModelText

if TYPE_CHECKING:
    from ._run import GraphRun


@dataclass
class _Call:
    metered: ModelCall
    text: ModelText | None
    has_streamed: bool = False


class Observer(GraphCallbackHandler):
    """Its methods block. LangChain calls them in a thread for async code, and directly for synchronous code."""

    # A spent budget must stop the call, and a chunk that is refused must fail the node.
    raise_error = True

    def __init__(self, run: GraphRun) -> None:
        self.interrupts: Sequence[Interrupt] = ()
        self.has_hit_breakpoint = False
        self._run = run
        self._attempt = LinkedAttempt(run.attempt)
        self._calls: dict[UUID, _Call] = {}

    def on_interrupt(self, event: GraphInterruptEvent) -> None:
        self.interrupts = event.interrupts
        self.has_hit_breakpoint |= not event.interrupts

    def on_chain_start(self, serialized: Any, inputs: Any, *, run_id: UUID, **given: Any) -> None:
        run = self._run.runs.begin(run_id, given.get("parent_run_id"), given.get("metadata"))
        if run.node is not None and run.is_node:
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
            # An interrupt or a command for the parent graph is no failure.
            counts = error is None or isinstance(error, GraphBubbleUp)
            self._run.output.end(run.node, counts=counts, may_wait=not run.blocks_loop)
            if isinstance(error, GraphInterrupt):
                self._run.asks.on_question(run.node)
            elif isinstance(error, Exception) and not counts:
                self._run.asks.on_failure(run.node)
        finally:
            self._run.runs.end(id)

    def on_tool_start(self, serialized: Any, input_str: str, *, run_id: UUID, **given: Any) -> None:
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

    def on_llm_start(self, serialized: Any, prompts: list[str], *, run_id: UUID, **given: Any) -> None:
        self.on_chat_model_start(serialized, [[HumanMessage(text) for text in prompts]], run_id=run_id, **given)

    def on_chat_model_start(
        self, serialized: Any, messages: list[list[BaseMessage]], *, run_id: UUID, **given: Any
    ) -> None:
        spec, runs = self._run.spec, self._run.runs
        node = runs.begin(run_id, given.get("parent_run_id")).node
        metadata, parameters = given.get("metadata") or {}, given.get("invocation_params") or {}
        try:
            model, prompt = (
                model_of(serialized or {}, metadata, parameters),
                prompt_of(messages[0], metadata, parameters),
            )
            metered = ModelCall(self._attempt, model, prompt, step=node.name if node else None, prices=spec.prices)
            result_of(start(metered.begin()), self._attempt)
        except BaseException:
            runs.end(run_id)
            raise
        is_streamed = spec.stream and self._attempt.requester is None and TAG_NOSTREAM not in (given.get("tags") or ())
        self._calls[run_id] = _Call(
            metered, self._run.output.text_of(node, run_id.hex) if node and is_streamed else None
        )
        # Its node was cancelled while the call waited for the budget.
        if runs.get(run_id) is None:
            self.on_llm_error(InterruptedError("The call was not made."), run_id=run_id)

    def on_llm_new_token(self, token: Any, *, run_id: UUID, **given: Any) -> None:
        if (call := self._calls.get(run_id)) is None:
            return
        message = getattr(given.get("chunk"), "message", None)
        text = str(token if message is None else message.text)
        call.has_streamed = True
        call.metered.receive(text + "".join(part["args"] or "" for part in getattr(message, "tool_call_chunks", ())))
        if call.text is not None:
            call.text.add(text)

    def on_llm_end(self, response: LLMResult, *, run_id: UUID, **_: Any) -> None:
        if (call := self._calls.pop(run_id, None)) is None:
            return
        try:
            if not call.has_streamed:
                for answer in response.generations[0][:1]:
                    call.metered.receive(answer.text + str(getattr(getattr(answer, "message", None), "tool_calls", "")))
                    if call.text is not None:
                        call.text.add(answer.text)
            if call.text is not None:
                call.text.end("done")
            result_of(start(call.metered.end(usage_of(response))), self._attempt)
        finally:
            self._run.runs.end(run_id)

    def on_llm_error(self, error: BaseException, *, run_id: UUID, **_: Any) -> None:
        if (call := self._calls.pop(run_id, None)) is None:
            return
        # The code has read a part of a stream, and has closed it.
        is_closed = isinstance(error, GeneratorExit)
        if call.text is not None:
            call.text.end("done" if is_closed else "failed")
        try:
            result_of(start(call.metered.fail(asyncio.CancelledError() if is_closed else error)), self._attempt)
        finally:
            self._run.runs.end(run_id)
