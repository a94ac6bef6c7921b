"""The capability, which connects the durability interface of Pydantic AI to the steps of the running attempt."""

import asyncio
import copy
import dataclasses
import functools
from collections.abc import AsyncIterable, Callable, Mapping, Sequence
from typing import Any, ClassVar

from pydantic_ai import RunContext
from pydantic_ai.agent import AgentRunResult
from pydantic_ai.capabilities import AbstractCapability
from pydantic_ai.durable_exec import (
    JSON_CODEC,
    BaseDurabilityCapability,
    DurabilityEngineSpec,
    DurableOperation,
    DurableOperationBackend,
    JournalOperationNamer,
    ModelRequestId,
    ToolsetCallToolId,
    ToolsetGetInstructionsId,
    ToolsetGetToolsId,
    conversation_id_from_run_id,
    durable_unit_scope,
    replay_scope,
)
from pydantic_ai.exceptions import UnexpectedModelBehavior
from pydantic_ai.messages import AgentStreamEvent, ModelResponse, ToolCallPart
from pydantic_ai.models import Model
from pydantic_ai.output import OutputContext
from pydantic_ai.tools import DeferredToolRequests, DeferredToolResults, ToolDefinition
from pydantic_ai.toolsets import AbstractToolset, ExternalToolset

from .. import _step_code
from .._attempt import current_attempt
from .._model_calls import Prices
from .._options import Retry
from .._step_code import not_supported
from .._steps import Steps, current_steps
from .._tagged import tagged
from .._unknown_options import unknown_option
from ..errors import InvalidInput, UnrecordableResult
from ._call import Call, current_call
from ._chunks import arguments_of, emit_text
from ._conversations import Conversations
from ._deps import deps_digest
from ._finished import WholeRun
from ._messages import digest_of, essence_of
from ._metered import metered
from ._run import ApprovalTerms, Options, Run
from ._toolset import RecordedToolset
from ._typed import typed_result, with_types

_MAX_NAME = 24


@dataclasses.dataclass
class _State:
    """Of one attempt."""

    conversations: Conversations
    runs: dict[str | None, Run] = dataclasses.field(default_factory=dict)
    """Those in progress, by id."""


def idempotency_key() -> str:
    """Inside a tool: a key for other services, which is the same if a crash or a retry makes the tool run again."""
    if (key := _step_code.idempotency_key.get()) is None:
        raise not_supported("Only a tool that runs as a step has an idempotency key", "run the agent in a workflow")
    return key


def _recording() -> Steps | None:
    """A request is not stored, and the code of a step is recorded as a whole."""
    steps = current_steps()
    if steps is None or steps.attempt.requester is not None or _step_code.idempotency_key.get() is not None:
        return None
    return steps


def _state() -> _State:
    steps = _recording()
    assert steps is not None
    if asyncio.get_running_loop() is not steps.attempt.loop:
        raise not_supported(
            "A durable agent cannot run in a thread or with run_sync()",
            "make the handler an `async def`, and await agent.run()",
        )
    if _State not in steps.libraries:
        steps.libraries[_State] = _State(Conversations(steps))
    state: _State = steps.libraries[_State]
    return state


def _run_of(ctx: RunContext[Any] | None) -> Run:
    run = _state().runs.get(ctx.run_id if ctx else None)
    if run is None:
        raise not_supported("A durable agent has used its model or its tools outside a run", "do that in a step")
    return run


@dataclasses.dataclass(frozen=True)
class _Bound:
    operation: DurableOperation[Any, Any, Any]

    async def __call__(self, params: Any, *, config: object = None) -> Any:
        operation, id = self.operation, self.operation.operation_id
        ctx = getattr(params, "ctx", None) or getattr(params, "run_context", None)
        run = _run_of(ctx)

        async def body() -> object:
            with durable_unit_scope():
                outcome = await operation.handler(params)
                value: Any = operation.result_codec.dump(outcome)
            if isinstance(id, ToolsetCallToolId) and value["kind"] in ("tool_return", "tool_content_result"):
                return with_types(value, outcome.result, getattr(params, "tool", None))
            return value

        if isinstance(id, ModelRequestId):
            value = await run.call_model(params, id.streaming, body)
        elif isinstance(id, ToolsetCallToolId):
            value = await run.call_tool(params.name, params.tool_args, params.ctx, body)
            if "typed" in value:
                outcome = operation.result_codec.load(value)
                outcome.result = typed_result(value, params.name, getattr(params, "tool", None))
                return outcome
        elif isinstance(id, ToolsetGetToolsId | ToolsetGetInstructionsId):
            value = await run.keep(
                f"get_{'tools' if isinstance(id, ToolsetGetToolsId) else 'instructions'} {id.toolset_id}", body
            )
        else:
            # Concurrent tool calls have operations of the same kind.
            what = JournalOperationNamer("").operation_name(id).lstrip("_")
            value = await run.keep(f"{what} {getattr(ctx, 'tool_call_id', None) or ''}".strip(), body)
        return operation.result_codec.load(value)


class _Backend(DurableOperationBackend[Mapping[str, Any]]):
    """CallableOperationBackend would hide the parameters of an operation, from which its step is named."""

    def bind(self, operation: DurableOperation[Any, Any, Any]) -> Any:
        return _Bound(operation)

    def config_for_tool(self, operation: object, *, tool: object, tool_name: str) -> Mapping[str, Any]:
        return {}

    def registrations(self) -> Sequence[Callable[..., object]]:
        return ()


def _unrecordable(error: Exception) -> BaseException:
    refusal = UnrecordableResult(
        f"The result of a tool cannot be stored: {error}. The tool has run, and is not called again. Next: return "
        "data, such as a dict, a dataclass or a Pydantic model."
    )
    refusal.partial = tagged("omitted", "the result of a tool")
    return refusal


class MusterDurability(BaseDurabilityCapability[Any]):
    """Makes the model calls and tool calls of an agent steps of the workflow or handler that runs it.

    `key` identifies a run in its task, so that its prompt, model and `deps` may change: any string, or a function of
    the RunContext if a task runs the agent more than once. Without it, the first request and `deps` identify the run.

    `name` numbers the conversations of this agent separately, as 'model <name> 1'. `retry` overrides the task's retry
    policy for model calls. With `emit`, answers and tool results go to the task's stream, before any output validator
    sees them. `prices` are in USD per million tokens, by model name. `approvals` has the terms of the approvals of each
    tool. `models` registers further models that a run may select.
    """

    engine_spec: ClassVar[DurabilityEngineSpec] = DurabilityEngineSpec(
        engine_name="Muster",
        durable_unit_noun="step",
        durable_container_noun="workflow",
        codec=JSON_CODEC,
        serialization_failure=_unrecordable,
        # Opening and closing a connection is I/O, so it belongs to the steps that need it.
        toolset_lifecycles={"function": "enter-always", "mcp": "enter-outside-durable", "dynamic": "enter-never"},
        unsupported_runtime_toolset_kinds=frozenset({"mcp", "dynamic"}),
    )

    def __init__(
        self,
        *,
        key: str | Callable[[RunContext[Any]], str] | None = None,
        name: str | None = None,
        retry: Retry | None = None,
        emit: bool = False,
        prices: Prices | None = None,
        approvals: Mapping[str, ApprovalTerms] | None = None,
        models: Mapping[str, Model] | None = None,
    ) -> None:
        if name is not None and not (isinstance(name, str) and 1 <= len(name) <= _MAX_NAME and name.isprintable()):
            raise InvalidInput(f"The name {name!r} must be a string of 1 to {_MAX_NAME} printable characters.")
        if not (key is None or isinstance(key, str) or callable(key)):
            raise InvalidInput(f"`key` must be a string or a function, but is {key!r}.")
        for tool, terms in (approvals or {}).items():
            if problem := unknown_option(terms, ApprovalTerms.__annotations__):
                raise InvalidInput(f"The approvals of '{tool}' are invalid. {problem}")
        # Pydantic AI requires a name, which no step uses.
        super().__init__(name=name or "agent", models=models, event_stream_handler=self._emit)
        self._series = f"{name} " if name else ""
        self._options = Options(retry, emit, approvals or {}, prices)
        self._key = key
        self._agent_name: str | None = None

    def for_agent(self, agent: Any) -> AbstractCapability[Any]:
        # A name that a run infers later depends on the variable through which it is first called.
        named = copy.copy(self)
        named._agent_name = agent.name
        return super(MusterDurability, named).for_agent(agent)

    @property
    def in_durable_context(self) -> bool:
        return _recording() is not None

    def get_durable_operation_backend(self) -> DurableOperationBackend[Any]:
        return _Backend()

    def get_default_run_id(self) -> str | None:
        if (steps := _recording()) is None:
            return None
        steps.counts[MusterDurability] += 1
        return f"{steps.attempt.id}-{steps.counts[MusterDurability]}"

    def get_default_conversation_id(self, run_id: str) -> str | None:
        return conversation_id_from_run_id(run_id) if self.in_durable_context else None

    async def wrap_run(self, ctx: RunContext[Any], *, handler: Any) -> AgentRunResult[Any]:
        if not self.in_durable_context:
            return await super().wrap_run(ctx, handler=handler)
        state = _state()
        if ctx.run_id in state.runs:
            raise InvalidInput(f"Two concurrent runs have the id '{ctx.run_id}'. Next: omit `run_id`.")
        conversations = state.conversations
        key = self._key_of(ctx)
        start = conversations.start(
            self._series,
            digest_of([self._agent_name, essence_of(ctx.messages), ctx.prompt]),
            deps=deps_digest(ctx.deps),
            keyed=None if key is None else digest_of([self._agent_name, key]),
            key=key or "",
            prompt=ctx.prompt if isinstance(ctx.prompt, str) else "",
        )
        capabilities: list[AbstractCapability[Any]] = []
        if ctx.root_capability is not None:
            ctx.root_capability.apply(capabilities.append)
        run = Run(conversations, start, self._options, ctx, current_call.get(Call()), capabilities)
        state.runs[ctx.run_id] = run
        try:
            await conversations.load()
            with replay_scope():
                enter = functools.partial(super().wrap_run, ctx, handler=handler)
                return await WholeRun(conversations, run, ctx, capabilities).result(start, enter)
        except Exception as error:
            if isinstance(error, UnexpectedModelBehavior):
                conversations.steps.rejections.append((error, run.unused_answer()))
            conversations.release_identity(start)
            raise
        finally:
            del state.runs[ctx.run_id]

    def _key_of(self, ctx: RunContext[Any]) -> str | None:
        if self._key is None:
            return None
        key: object = self._key if isinstance(self._key, str) else self._key(ctx)
        if not isinstance(key, str):
            raise InvalidInput(f"The function `key` must return a string, but has returned {key!r}.")
        return key

    def get_wrapper_model(self, model: Model) -> Model | None:
        attempt = current_attempt.get()
        # Outside a step, the model only answers questions about itself.
        return None if attempt is None or self.in_durable_context else metered(model, attempt, self._options.prices)

    def get_wrapper_toolset(self, toolset: AbstractToolset[Any]) -> AbstractToolset[Any] | None:
        wrapped = super().get_wrapper_toolset(toolset)
        if not self.in_durable_context:
            return wrapped
        # The visitor does not see the toolsets that Pydantic AI has made durable.
        return (wrapped or toolset).visit_and_replace(
            lambda leaf: leaf if isinstance(leaf, ExternalToolset) else RecordedToolset(leaf, _run_of, _unrecordable)
        )

    async def wrap_tool_execute(
        self, ctx: RunContext[Any], *, call: ToolCallPart, tool_def: ToolDefinition, args: Any, handler: Any
    ) -> Any:
        # The tools of a run inside a step are different effects, so they cannot share the key of that step.
        key, steps = _step_code.idempotency_key.get(), current_steps()
        if key is not None and steps is not None:
            key = f"{key}/{digest_of([call.tool_name, arguments_of(call)])}"
            earlier = [
                each for message in ctx.messages if isinstance(message, ModelResponse) for each in message.tool_calls
            ]
            same = [each.tool_call_id for each in earlier if (each.tool_name, each.args) == (call.tool_name, call.args)]
            key += f"-{len(same) - same[::-1].index(call.tool_call_id) if call.tool_call_id in same else 0}"
        token = _step_code.idempotency_key.set(key)
        try:
            return await super().wrap_tool_execute(ctx, call=call, tool_def=tool_def, args=args, handler=handler)
        finally:
            _step_code.idempotency_key.reset(token)

    async def wrap_output_process(
        self, ctx: RunContext[Any], *, output_context: OutputContext, output: Any, handler: Any
    ) -> Any:
        run = _state().runs.get(ctx.run_id) if self.in_durable_context and not ctx.partial_output else None
        return await (handler(output) if run is None else run.settle_output(output_context, output, handler))

    async def handle_deferred_tool_calls(
        self, ctx: RunContext[Any], *, requests: DeferredToolRequests
    ) -> DeferredToolResults | None:
        if not requests.approvals or current_steps() is None:
            return None
        if not self.in_durable_context:
            raise not_supported(
                f"A step or a request cannot await the approval of the tool '{requests.approvals[0].tool_name}'",
                "run the agent directly in a workflow, or from a tool with `durable=False`",
            )
        return DeferredToolResults(approvals=await _run_of(ctx).approve(requests.approvals, ctx))

    @property
    def has_wrap_run_event_stream(self) -> bool:
        """Makes run() stream its requests."""
        return self._options.emit and self.in_durable_context

    def wrap_run_event_stream(
        self, ctx: RunContext[Any], *, stream: AsyncIterable[AgentStreamEvent]
    ) -> AsyncIterable[AgentStreamEvent]:
        """The steps emit their own chunks, so the other events of a run need no steps."""
        return stream

    async def _emit(self, ctx: RunContext[Any], events: AsyncIterable[AgentStreamEvent]) -> None:
        """Runs in the step of a streamed request."""
        steps = current_steps()
        if steps is not None and self._options.emit:
            await emit_text(steps.attempt, events)
