"""Reserves, charges and streams the calls of LangChain models that the code of a task makes.

Invariant: each call has exactly one Meter. LangChain adds that of the context to every run that has not inherited one.
"""

import asyncio
import copy
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any
from uuid import UUID

from langchain_core.callbacks import AsyncCallbackManager, BaseCallbackHandler
from langchain_core.messages import BaseMessage, HumanMessage
from langchain_core.outputs import LLMResult
from langchain_core.tracers.context import register_configure_hook
from langgraph.constants import TAG_NOSTREAM

from .._attempt import Attempt, before_handler, current_attempt, paying_attempt
from .._model_calls import ModelCall, Usage
from .._pools import metering
from .._step_code import running_step
from .._untrusted import Delivery, before_listener, current_work
from ._link import LinkedAttempt, is_on_loop, result_of, start, widen_executor
from ._metering import is_cut_off, model_of, prompt_of, usage_in, usage_of
from ._output import ModelText

if TYPE_CHECKING:
    from ._run import GraphRun


@dataclass
class _Call:
    metered: ModelCall
    limit: int | None
    outer: _Call | None
    """The call whose model has made this one, as a router does."""
    text: ModelText | None = None
    has_streamed: bool = False
    delegates: bool = False
    inner: list[Usage] = field(default_factory=list)
    """The usage of the calls that its model has made, which are charged themselves."""

    def has_relayed(self, usage: Usage | None) -> bool:
        """Whether its model has only passed on the answers or the failure of other models."""
        if usage is None or usage.input is None:
            return self.delegates
        counts = [(each.input or 0, each.output or 0) for each in self.inner]
        total = tuple(map(sum, zip(*counts, strict=True)))
        return (usage.input, usage.output or 0) in [*counts, total]


class Meter(BaseCallbackHandler):
    """Its methods block, like those of Observer. `graph` is None in an ordinary handler or workflow."""

    # A spent budget must stop the call.
    raise_error = True
    ignore_chain = ignore_agent = ignore_retriever = ignore_retry = ignore_custom_event = True

    def __init__(self, attempt: Attempt, graph: GraphRun | None = None) -> None:
        self._attempt = attempt
        self._graph = graph
        self._calls: dict[UUID, _Call] = {}

    def on_llm_start(self, serialized: Any, prompts: list[str], *, run_id: UUID, **given: Any) -> None:
        self.on_chat_model_start(serialized, [[HumanMessage(text) for text in prompts]], run_id=run_id, **given)

    def on_chat_model_start(
        self, serialized: Any, messages: list[list[BaseMessage]], *, run_id: UUID, **given: Any
    ) -> None:
        if paying_attempt(self._attempt) is None:
            return
        if (graph := self._graph) is None:
            self._attempt.loop.call_soon_threadsafe(widen_executor)
            self._begin(run_id, serialized, messages[0], given, running_step.get())
            return
        # A call with callbacks of its own has no parent.
        node = graph.runs.begin(run_id, given.get("parent_run_id")).node or graph.runs.current_node
        try:
            call = self._begin(run_id, serialized, messages[0], given, node.name if node else None)
        except BaseException:
            self._forget(run_id)
            raise
        is_streamed = graph.spec.stream and self._attempt.requester is None
        if node and is_streamed and TAG_NOSTREAM not in (given.get("tags") or ()):
            call.text = graph.output.text_of(node, run_id.hex)
        # Its node was cancelled while the call waited for the budget.
        if graph.runs.get(run_id) is None:
            self.on_llm_error(InterruptedError("The call was not made."), run_id=run_id)

    def _begin(self, id: UUID, serialized: Any, messages: list[BaseMessage], given: Any, step: str | None) -> _Call:
        metadata, parameters = given.get("metadata") or {}, given.get("invocation_params") or {}
        graph, prompt = self._graph, prompt_of(messages, metadata, parameters)
        metered = ModelCall(
            LinkedAttempt(self._attempt),
            model_of(serialized or {}, metadata, parameters),
            prompt,
            step=step or metadata.get("langgraph_node"),
            prices={**((graph and graph.spec.prices) or {}), **metadata.get("muster_prices", {})} or None,
            is_in_graph=graph is not None or "langgraph_node" in metadata,
            prices_syntax="prices=%s" if graph else "metadata={'muster_prices': %s} of the model",
            sends_limit=False,
        )
        outer = self._outer_call()
        if outer is not None and not outer.delegates:
            outer.delegates = True
            # This call could wait forever for the reservation of the outer one.
            result_of(start(outer.metered.end(None)), self._attempt)
        blocks_loop = graph.runs.blocks_loop if graph else is_on_loop(self._attempt)
        result_of(start(metered.begin(blocks_loop=blocks_loop)), self._attempt)
        self._calls[id] = _Call(metered, prompt.max_output_tokens, outer)
        return self._calls[id]

    def is_open(self, id: UUID) -> bool:
        return id in self._calls

    def _outer_call(self) -> _Call | None:
        call = next(filter(None, map(self._calls.get, reversed(_begun.get()))), None)
        # The reader of a stream shares its context with the model.
        return None if call is None or (call.has_streamed and not call.delegates) else call

    def on_llm_new_token(self, token: Any, *, run_id: UUID, **given: Any) -> None:
        if (call := self._calls.get(run_id)) is None:
            return
        message = getattr(given.get("chunk"), "message", None)
        text = str(token if message is None else message.text)
        call.has_streamed = True
        blocks = message.content if message is not None and isinstance(message.content, list) else ()
        call.metered.has_reasoned |= any(type(b) is dict and b.get("type") in ("thinking", "reasoning") for b in blocks)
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
            usage = usage_of(response)
            if call.outer is not None and usage is not None:
                call.outer.inner.append(usage)
            if not call.has_relayed(usage):
                result_of(start(call.metered.end(usage, is_cut_off=is_cut_off(response))), self._attempt)
        finally:
            self._forget(run_id)

    def on_llm_error(self, error: BaseException, *, run_id: UUID, **given: Any) -> None:
        if (call := self._calls.pop(run_id, None)) is None:
            return
        # The code has read a part of a stream, and has closed it.
        is_closed = isinstance(error, GeneratorExit)
        if call.text is not None:
            call.text.end("done" if is_closed else "failed")
        try:
            usage = usage_in(error, given.get("response"), call.limit)
            cause = asyncio.CancelledError() if is_closed else error
            if not call.delegates:
                result_of(start(call.metered.fail(cause, usage)), self._attempt)
        finally:
            self._forget(run_id)

    def _forget(self, id: UUID) -> None:
        if self._graph is not None:
            self._graph.runs.end(id)


class _Nesting(BaseCallbackHandler):
    """LangChain does not report that one model calls another. Unlike a Meter, this runs in the caller's context."""

    run_inline = True
    ignore_chain = ignore_agent = ignore_retriever = ignore_retry = ignore_custom_event = True

    def on_llm_start(self, *args: Any, run_id: UUID, **given: Any) -> None:
        # The calls of one generate() all begin in one context.
        if (meter := current_meter.get()) and given.get("batch_size", 1) == 1:
            _begun.set((*filter(meter.is_open, _begun.get()), run_id))

    def on_chat_model_start(self, *args: Any, **given: Any) -> None:
        self.on_llm_start(*args, **given)


def _meter_handler(attempt: Attempt) -> None:
    current_meter.set(Meter(attempt))
    _nesting.set(_Nesting())


class _ListenerGuard(BaseCallbackHandler):
    """A listener has no attempt, and so no Meter."""

    raise_error = run_inline = True
    ignore_chain = ignore_agent = ignore_retriever = ignore_retry = ignore_custom_event = True

    def on_llm_start(self, *args: Any, **given: Any) -> None:
        paying_attempt(current_attempt.get())

    def on_chat_model_start(self, *args: Any, **given: Any) -> None:
        paying_attempt(current_attempt.get())


_start_text = AsyncCallbackManager.on_llm_start


async def _start_text_in_all(
    manager: AsyncCallbackManager, serialized: Any, prompts: list[str], run_id: UUID | None = None, **given: Any
) -> Any:
    """If one handler runs inline, LangChain tells no other, such as a Meter, that the call of a text model begins."""
    if current_work.get() is None or len(prompts) != 1:
        return await _start_text(manager, serialized, prompts, run_id, **given)
    for is_inline in (True, False):
        part = copy.copy(manager)
        part.handlers = [handler for handler in manager.handlers if bool(handler.run_inline) is is_inline]
        (run,) = await _start_text(part, serialized, prompts, run_id, **given)
        run_id = run.run_id
    run.handlers = manager.handlers
    return [run]


_begun: ContextVar[tuple[UUID, ...]] = ContextVar("muster.begun_calls", default=())
"""The calls that have begun in this context, outermost first. Some may have ended."""
_nesting: ContextVar[_Nesting | None] = ContextVar("muster.nesting", default=None)
_guard: ContextVar[_ListenerGuard | None] = ContextVar("muster.listener_guard", default=None)
current_meter: ContextVar[Meter | None] = ContextVar("muster.meter", default=None)

AsyncCallbackManager.on_llm_start = _start_text_in_all  # type: ignore[method-assign,assignment]
register_configure_hook(current_meter, inheritable=True, handle_class=Meter)
register_configure_hook(_guard, inheritable=False)
register_configure_hook(_nesting, inheritable=False)
metering.extend([current_meter, _guard, _nesting, _begun])
before_listener.append(lambda: _guard.set(_ListenerGuard()))
before_handler.append(_meter_handler)
# A handler or listener is importing this module.
if (_importer := current_attempt.get()) is not None:
    _meter_handler(_importer)
elif isinstance(current_work.get(), Delivery):
    _guard.set(_ListenerGuard())
