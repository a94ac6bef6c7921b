"""The steps of one run of an agent. They have the names and the results of those of `muster/ai`.

A result also has the field `value`, which the run receives: JSON in a string, since the API would reorder the keys of
an object and round large integers.
"""

import asyncio
import json
import re
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from typing import Any, TypedDict

from pydantic_ai import RunContext
from pydantic_ai.capabilities import ModelFallback
from pydantic_ai.durable_exec import JSON_CODEC, ModelRequestParams, record_durable_unit
from pydantic_ai.exceptions import (
    ApprovalRequired,
    FallbackExceptionGroup,
    ModelHTTPError,
    UsageLimitExceeded,
    UserError,
)
from pydantic_ai.messages import ModelResponse, ToolCallPart
from pydantic_ai.output import OutputContext
from pydantic_ai.tools import ToolApproved, ToolDenied
from pydantic_ai.toolsets import FunctionToolset

from .. import _waits
from .._attempt import Attempt
from .._failure import failure_of
from .._json import present
from .._model_calls import Prices
from .._options import Retry, code_of
from .._step_code import Code, Placeholder, not_supported
from .._steps import Json
from .._time import Duration
from . import _chunks
from ._call import Call
from ._containers import containers_in, parts_of
from ._conversations import Conversations
from ._hook_changes import HookChanges
from ._loss import loss, report
from ._messages import digest_of, instructions_of, new_messages, schemas_of, shown, shown_answer, text_of
from ._metered import Try, tries, unpriced
from ._output import Output
from ._records import Start, identity_step
from ._typed import may_read_results
from ._usage import catch_up, usage_of

Body = Callable[[], Awaitable[Any]]
"""Performs an operation, and returns its result as JSON."""

_NAME_IN_STEP = 32


class ApprovalTerms(TypedDict, total=False):
    """The options of the approvals of one tool."""

    timeout: Duration
    risk: float


@dataclass(frozen=True)
class Options:
    retry: Retry | None
    emit: bool
    approvals: Mapping[str, ApprovalTerms]
    prices: Prices | None


@dataclass(frozen=True)
class _Record(Code):
    """Its function returns the result as the history stores it."""

    @property
    def near(self) -> Sequence[object]:
        """The classes of HTTP errors with a category have the names of other classes, so a name does not find them."""
        kinds = [ModelHTTPError]
        for kind in kinds:
            kinds.extend(kind.__subclasses__())
        return kinds

    async def run(self, attempt: Attempt, key: str, scope: str = "step") -> Any:
        made = []

        async def make() -> None:
            made.append(await self.function())

        await Code(self.name, make, has_result=False).run(attempt, key, scope)
        return made[0]


class Run:
    def __init__(
        self,
        conversations: Conversations,
        start: Start,
        options: Options,
        ctx: RunContext[Any],
        call: Call,
        capabilities: Sequence[object],
    ) -> None:
        self._conversations = conversations
        self._steps = conversations.steps
        self._start = start
        self.call = call
        self.roles: dict[str, str] = {}
        """Of its steps, by name."""
        self.near: list[object] = [ctx.deps, *_leaves_of(call.output_type), *call.validators]
        """What leads to the classes of its output."""
        self._state = {"deps": ctx.deps, "metadata": ctx.metadata}
        # Release 0.2 repeated this code in every replay, so programs may rely on the variables that it sets.
        self.output_state = {**self._state, "output_type": call.output_type, "validators": call.validators}
        self._hooks: HookChanges | None = None
        self._is_streamed = False
        self._options = options
        self._falls_back = any(isinstance(each, ModelFallback) for each in capabilities)
        self._has_result_hooks = any(map(may_read_results, capabilities))
        self.conversation: str | None = None
        self._identifying = asyncio.Lock()
        self._round = 0
        self._calls: list[str | None] = []
        """The ids of the tool calls of the last answer."""
        self._reused: Sequence[str] = ()
        """Those among them that an earlier answer in the task has used."""
        self._asks_retry: set[str] = set()
        """The tool steps whose result asks the model for another call."""
        self._counts: Counter[str] = Counter()
        self._parameters: dict[str, Mapping[str, Any]] = {}
        """By the name of each tool that the model was last offered."""
        self._instructions = ""
        self._emits = False
        self.records_output = False
        """False after an answer that release 0.2 has recorded: its history has no step for the output."""

    def notice_changes(self, hooks: list[Any]) -> None:
        self._hooks = HookChanges(self._conversations.deps, {**self._state, "hooks": hooks})

    def has_other_effects(self) -> bool:
        """Whether the caller may have noticed more of the run than its result and its steps."""
        if self._is_streamed or self._conversations.deps.diverged:
            return True
        return self._hooks is None or self._hooks.has_any()

    def unused_answer(self) -> list[str]:
        """The step of the last model call and those after it. If a tool has had an effect or needed an approval, that
        answer stays, and only the calls that have asked for a retry are unused.
        """
        names, step = list(self.roles), f"model {self._position}"
        since = names[names.index(step) :] if step in self.roles else []
        ends = [self._steps.begun[name].completion for name in since if name in self._steps.begun]
        is_recorded = all(end.done() and not end.cancelled() and "error" not in end.result() for end in ends)
        tools = [name for name in since if self.roles[name] == "tool"]
        retried = [name for name in tools if name in self._asks_retry]
        return since if is_recorded and retried == tools else retried

    async def pass_steps(self, steps: Sequence[tuple[str, Json]]) -> None:
        """Replays recorded steps, given with their roles, without the code around them."""
        deps = self._conversations.deps
        for role, command in steps:
            self._declare(command["name"], role)
            deps.expect(command["name"], self.output_state)

        async def replay(command: Json) -> None:
            completion = await self._steps.begin(command)
            self._conversations.call_ids.update(_call_ids_in(completion.get("output")))
            deps.repeat(command["name"])

        await asyncio.gather(*(replay(command) for _, command in steps))

    async def call_model(self, request: ModelRequestParams, is_streamed: bool, body: Body) -> Any:
        settings, parameters = request.model_settings, request.model_request_parameters
        instructions, model = instructions_of(request.messages), request.run_context.model.model_name
        first = [instructions, schemas_of(parameters), settings, model]
        await self._identify(first, instructions, request.run_context.model, has_tools=bool(parameters.function_tools))
        assert self.conversation is not None
        self._conversations.require_calls(self.conversation, self._round)
        self._round += 1
        self._is_streamed |= is_streamed
        self._parameters = {
            tool.name: tool.parameters_json_schema.get("properties", {}) for tool in parameters.function_tools
        }
        position, told = self._position, "" if instructions == self._instructions else instructions
        emits = is_streamed and self._options.emit

        key = self._start.keyed and {"keyed": self._start.keyed, "uses": self._start.uses}
        named = present(identity=key, label=self._start.key[:80].encode(errors="replace").decode() or None)

        async def ask() -> Json:
            made: list[Try] = []
            token = tries.set(made)
            try:
                value = await body()
            except FallbackExceptionGroup as group:
                # The step is retried if any of the models may answer later.
                hopeful = [error for error in group.exceptions if failure_of(error)["retryable"]]
                if 0 < len(hopeful) < len(group.exceptions):
                    raise hopeful[0] from hopeful[0].__cause__
                raise
            finally:
                tries.reset(token)
            response = _response_in(value)
            if emits:
                for call in response.tool_calls:
                    await self._emit(_chunks.tool_input(self._stream_id(call.tool_call_id), call))
                await self._emit({"type": "finish-step"})
            outputs = {tool.name for tool in parameters.output_tools}
            calls_tools = any(call.tool_name not in outputs for call in response.tool_calls)
            ids = {call.tool_call_id for call in response.tool_calls}
            reused = sorted(ids & self._conversations.call_ids)
            self._conversations.call_ids |= ids
            return {
                **_usage_in(made, response),
                "prompt": {"all": self._start.messages, "calls_tools": calls_tools, **named},
                "messages": new_messages(request.messages, told),
                "answer": shown_answer(response),
                "value": _packed(value),
                "records_output": True,
                **present(emitted=emits or None, reusedIds=reused or None),
            }

        own = self._options.retry.to_json() if self._options.retry else {}
        # ModelFallback asks the next model only once the step has failed.
        retry = None if self._falls_back and not own else {**self._conversations.history.retry, **own}
        if retry is not None:
            retry["never_retry"] = [*retry.get("never_retry", ()), *map(code_of, (UserError, UsageLimitExceeded))]
        record = await self._step(f"model {position}", "model", ask, retry=retry, records_start=True)
        value = json.loads(record["value"])
        self._calls = [call.tool_call_id for call in _response_in(value).tool_calls]
        self._conversations.call_ids.update(_call_ids_in(record))
        self._reused = record.get("reusedIds", ())
        self._instructions, self._emits = instructions, record.get("emitted", False)
        self.records_output = record.get("records_output", False)
        return value

    async def call_tool(self, name: str, arguments: Mapping[str, Any], ctx: RunContext[Any], body: Body) -> Any:
        await self._continue_answer(ctx)
        id, history = ctx.tool_call_id, self._conversations.history
        step, approval = self._tool_step(name, id), self._approval_step(self._key(name, id))
        # A deployment does not release a call from the approval that it has asked for.
        if approval not in self._steps.begun and history.precedes(approval, step):
            raise ApprovalRequired
        first, step = step, self._next_tool_step(name, id)
        self._counts[first] += 1
        input, stream_id = shown(arguments), self._stream_id(id)
        emits = self._emits

        async def call() -> Json:
            before = usage_of(ctx.usage)
            tools = _tools_of(ctx)
            # Some providers number the calls of every answer from zero, and a tool may put the id into a key.
            if id in self._reused:
                ctx.tool_call_id = f"{id}_{digest_of(first)[:8]}"
            try:
                value = await body()
            finally:
                ctx.tool_call_id = id
            after = usage_of(ctx.usage)
            output, error = _outcome_of(value)
            if emits and value["kind"] not in ("approval_required", "call_deferred"):
                await self._emit(
                    _chunks.tool_error(stream_id, error) if error else _chunks.tool_output(stream_id, output)
                )
            lost = self._loss_in(value, tools ^ _tools_of(ctx))
            optional = present(usage=None if after == before else after, lost=lost)
            return {"tool": name, "input": input, "output": output, "value": _packed(value), **optional}

        record = await self._changing_step(step, "tool", call, records_start=True)
        if "lost" in record:
            report(self._steps.attempt, loss(step, record["lost"]))
        catch_up(ctx.usage, record.get("usage", {}))
        value = json.loads(record["value"])
        if value["kind"] in ("model_retry", "validation_error"):
            self._asks_retry.add(step)
        return value

    def _loss_in(self, outcome: Json, changed_tools: set[str]) -> str | None:
        """What the record of a tool call lacks, apart from changes to `deps`."""
        if changed_tools:
            return (
                f"it has added or removed the tool '{min(changed_tools)}'. Next: give `durable=False` and "
                "`sequential=True` to a tool that changes a toolset"
            )
        if "lost_class" in outcome and self._has_result_hooks:
            return (
                f"hooks receive the {outcome['lost_class']} in its result as plain JSON. Next: return a dict, or a "
                "storable value of up to 256 KiB without secrets"
            )
        return None

    async def settle_output(self, context: OutputContext, proposed: Any, process: Callable[[Any], Any]) -> Any:
        if not self.records_output:
            return await process(proposed)
        counted = f"output {self._position}"
        self._counts[counted] += 1
        place = f"{self._position}/{self._counts[counted]}"
        output = Output(self._conversations, self.output_state, self.near, place, context, self.mark)
        with self._recording_changes():
            return await output.settle(proposed, process)

    def _recording_changes(self) -> AbstractContextManager[None]:
        return nullcontext() if self._hooks is None else self._hooks.excepted()

    def _declare(self, step: str, role: str) -> None:
        self.roles[step] = role
        self._steps.declare(step, role)

    async def approve(self, calls: Sequence[ToolCallPart], ctx: RunContext[Any]) -> dict[str, Any]:
        """The decisions, by the id of each call."""
        await self._continue_answer(ctx)
        decisions = await asyncio.gather(*(self._approve(call) for call in calls))
        return {call.tool_call_id: decision for call, decision in zip(calls, decisions, strict=True)}

    async def keep(self, what: str, body: Body) -> Any:
        """Records another operation, such as the listing of a toolset. It may precede the first request."""
        self._counts[what] += 1
        name = f"{self._conversations.operation_steps(self._start, what)}/{self._counts[what]}"

        async def perform() -> Json:
            return {"value": _packed(await body())}

        return json.loads((await self._changing_step(name, "bookkeeping", perform))["value"])

    async def _approve(self, call: ToolCallPart) -> bool | ToolApproved | ToolDenied:
        name, id = call.tool_name, call.tool_call_id
        key, tool = self._key(name, id), self._tool_step(name, id)
        step = self._approval_step(key)
        # The tool had started before a deployment made it require an approval.
        if tool not in self._steps.begun and self._conversations.history.precedes(tool, step):
            return True
        if step in self._steps.begun:
            raise not_supported(
                f"A call of the tool '{name}' asks for a second approval", "check ctx.tool_call_approved"
            )
        terms, stream_id = self._options.approvals.get(name, {}), self._stream_id(id)
        task = self._conversations.history.workflow
        question = f"Call {name} with {_packed(_chunks.arguments_of(call))}?"
        if self._emits:
            await self._emit(_chunks.approval(stream_id, task, key, "waiting"))
        self._declare(step, "tool")
        decision = await _waits.approve(self._steps, step, key, question, terms.get("risk"), terms.get("timeout"), None)
        if self._emits:
            await self._emit(_chunks.approval(stream_id, task, key, decision.outcome))
        if decision and (approved := self._approved_with(call, decision.data)):
            return approved
        if self._emits:
            await self._emit({"type": "tool-output-denied", "toolCallId": stream_id})
        if decision:
            return ToolDenied("The tool was not called, because its approval has data that are not its arguments.")
        why = "nobody approved it in time" if decision.outcome == "expired" else "a person refused it"
        return ToolDenied(
            f"The tool was not called, because {why}{f': {decision.comment}' if decision.comment else '.'}"
        )

    def _approved_with(self, call: ToolCallPart, data: Any) -> bool | ToolApproved:
        """An approver's data replaces the arguments that it names. The tool's schema then validates them."""
        recorded = self._conversations.history.steps.get(self._next_tool_step(call.tool_name, call.tool_call_id))
        if data is None or data == {} or (recorded and recorded["has_ended"]):
            return True
        arguments, edits = call.args_as_dict(), data if isinstance(data, dict) else {}
        # At defaults 0.2, an approval may have data that are not the tool's arguments.
        if self._steps.attempt.began_at_0_2:
            known = self._parameters.get(call.tool_name, {}).keys() | arguments.keys()
            edits = {name: value for name, value in edits.items() if name in known}
            if not edits:
                return True
        return bool(edits) and ToolApproved(override_args={**arguments, **edits})

    async def _identify(self, request: Any, instructions: str, model: object, *, has_tools: bool) -> None:
        """Finds the conversation when it is first needed."""
        async with self._identifying:
            if self.conversation is not None:
                return
            digest = digest_of([self._start.messages, request])
            self.conversation, identity = await self._conversations.resolve(
                self._start, digest, instructions, has_tools=has_tools, mark=self.mark
            )
            if self._steps.attempt.is_checked:
                self._conversations.report(self.conversation, identity, unpriced(model, self._options.prices))

            await self.mark(identity_step(self.conversation), prompt=identity)

    async def mark(self, step: str, **fields: Any) -> Json:
        """Stores a bookkeeping step, unless the history has it. Returns the stored fields."""

        async def record() -> Json:
            return fields

        return await self._step(step, "bookkeeping", record)

    async def _continue_answer(self, ctx: RunContext[Any]) -> None:
        """A run may begin with the tool calls at the end of its message history. They form its first round."""
        if self._round == 0:
            self._round = 1
            answers = [message for message in ctx.messages if isinstance(message, ModelResponse)]
            self._calls = [call.tool_call_id for call in answers[-1].tool_calls] if answers else []
        await self._identify(None, "", ctx.model, has_tools=True)

    async def _changing_step(self, name: str, role: str, body: Callable[[], Awaitable[Json]], **fields: Any) -> Json:
        """A step that runs code of the application, which may change `deps`."""
        deps = self._conversations.deps

        async def watched() -> Json:
            with deps.watching(name, self._state, is_tool=True) as changed:
                result = await body()
            return result | changed

        with self._recording_changes():
            deps.expect(name, self._state)
            try:
                record = await self._step(name, role, watched, **fields)
            except Exception as error:
                deps.repeat_failed(name, self._state, error)
                raise
            deps.require_recorded(name, record)
            deps.repeat(name)
        return record

    async def _step(self, name: str, role: str, body: Callable[[], Awaitable[Json]], **fields: Any) -> Json:
        has_run = False

        async def run() -> Json:
            nonlocal has_run
            has_run = True
            return await body()

        if name in self._steps.begun:
            raise not_supported(f"Two steps are named '{name}'", "rename the step that your own code begins")
        self._declare(name, role)
        completion = await self._steps.begin(present(kind="step", name=name, **fields), _Record(name, run))
        record_durable_unit(executed=has_run)
        record: Json = self._steps.output_of(completion)
        if isinstance(record, Placeholder):
            raise not_supported(
                f"Compensation cannot pass step '{name}', which did not run", "undo later steps manually"
            )
        return record

    @property
    def _position(self) -> str:
        return f"{self.conversation}" if self._round == 1 else f"{self.conversation}.{self._round}"

    def _place(self, name: str, id: str | None, suffix: str = "") -> str:
        """A call that the model has not made, such as that of one tool by another, follows those of the answer."""
        if id not in self._calls:
            self._calls.append(id)
        label = re.sub(r"\s", "_", name[:_NAME_IN_STEP])
        return f"{label}{suffix} {self._position}/{self._calls.index(id) + 1}"

    def _tool_step(self, name: str, id: str | None, suffix: str = "") -> str:
        return f"tool {self._place(name, id, suffix)}"

    def _next_tool_step(self, name: str, id: str | None) -> str:
        """A tool that has asked for an approval itself runs a second time."""
        runs = self._counts[self._tool_step(name, id)]
        return self._tool_step(name, id, f"#{runs + 1}" if runs else "")

    def _key(self, name: str, id: str | None) -> str:
        return f"approve {self._place(name, id)}"

    def _approval_step(self, key: str) -> str:
        return f"#approval 1:{key}" if self._steps.versions is None else key

    def _stream_id(self, id: str | None) -> str:
        return _chunks.stream_id(self._conversations.history.workflow, self._position, id or "")

    async def _emit(self, chunk: Json) -> None:
        await self._steps.attempt.output.emit(chunk)


def _call_ids_in(record: object) -> list[str]:
    """Empty unless it is the record of a model call."""
    content = record.get("answer", {}).get("content", ()) if isinstance(record, dict) else ()
    return [part["toolCallId"] for part in content if "toolCallId" in part]


def _tools_of(ctx: RunContext[Any]) -> set[str]:
    toolsets: list[object] = []
    if ctx.tool_manager is not None:
        ctx.tool_manager.toolset.apply(toolsets.append)
    return {name for each in toolsets if isinstance(each, FunctionToolset) for name in list(each.tools)}


def _leaves_of(output_type: object) -> list[object]:
    """The classes and functions in lists and in markers such as ToolOutput."""
    found = containers_in([output_type], lambda value: None if callable(value) else parts_of(value))
    return [part for each in found.values() for part in each.parts.values()]


def _packed(value: Any) -> str:
    """Escapes only lone surrogates, which UTF-8 cannot represent."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode(errors="backslashreplace").decode()


def _response_in(value: Json) -> ModelResponse:
    """The result of a streamed request may have the response in a field."""
    response: ModelResponse = JSON_CODEC.load(ModelResponse, value.get("response", value))
    return response


def _usage_in(made: Sequence[Try], response: ModelResponse) -> Json:
    """A capability may answer without a request, or through a batch."""
    cost: Counter[str] = Counter()
    for each in made:
        cost.update(each.charge.cost)
    last = made[-1] if made else None
    reported = {"input": response.usage.input_tokens, "output": response.usage.output_tokens}
    reasons = ["preferred", *["fallback"] * len(made)]
    asked = [
        {"model": each.model.model_name, "reason": reason, "outcome": each.outcome}
        for each, reason in zip(made, reasons, strict=False)
    ]
    return {
        "provider": last.model.system if last else response.provider_name or "",
        "model": last.model.model_name if last else response.model_name or "",
        "reason": "fallback" if len(made) > 1 else "preferred",
        "tokens": dict(last.charge.tokens if last else {}) or reported,
        "cost": {unit: round(amount, 9) for unit, amount in cost.items()},
        **present(tries=asked if len(made) > 1 else None),
    }


def _outcome_of(value: Json) -> tuple[Any, str | None]:
    """What people see as the result of a tool call, and the error that the model is told."""
    if "result" in value:
        result = value["result"]
        is_wrapped = isinstance(result, dict) and value["kind"] != "tool_content_result" and "return_value" in result
        return shown(result["return_value"] if is_wrapped else result), None
    told = value.get("message") or value.get("errors")
    error = None if told is None else str(shown(text_of(told)))
    return {value["kind"]: error or True}, error
