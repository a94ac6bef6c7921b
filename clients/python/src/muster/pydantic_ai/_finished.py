"""Makes a finished run one recorded result, which every replay returns.

A replay does not enter the run if its key identifies it, and its own steps are all that the caller has noticed of it.
It then only passes those steps, so that concurrent code continues in its original order.
"""

import json
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import ContextVar
from typing import Any

from pydantic_ai import RunContext
from pydantic_ai.agent import AgentRunResult

from .._steps import Json, has_failed
from ..errors import InvalidInput
from ._conversations import Conversations
from ._records import Start, result_step
from ._result import read_result, write_result
from ._run import Run

_within: ContextVar[tuple[Run, ...]] = ContextVar("muster.pydantic_ai.runs", default=())


class WholeRun:
    """`hooks`: the other capabilities of the run."""

    def __init__(self, conversations: Conversations, run: Run, ctx: RunContext[Any], hooks: list[Any]) -> None:
        self._conversations = conversations
        self._steps = conversations.steps
        self._history = conversations.history
        self._run = run
        self._messages = ctx.messages
        self._given = list(ctx.messages)
        self._hooks = hooks

    async def result(self, start: Start, enter: Callable[[], Awaitable[AgentRunResult[Any]]]) -> AgentRunResult[Any]:
        run = self._run
        may_skip = start.keyed is not None and run.call.wants_only_result and not self._steps.attempt.is_checked
        if may_skip and (past := self._conversations.with_key(start)) and (passed := self._steps_to_pass(past.name)):
            self._conversations.take(past, start)
            return await self._skip(past.name, passed)
        if may_skip:
            run.notice_changes(self._hooks)
        token = _within.set((*_within.get(), run))
        try:
            result = await enter()
        finally:
            _within.reset(token)
        if run.conversation is None or not run.records_output:
            return result
        step = result_step(run.conversation)
        if not self._history.has_ended(step):
            await self._record(step, result, may_skip=may_skip)
            return result
        stored = await run.mark(step)
        if all(self._history.precedes(name, step) for name in run.roles if name != step):
            # The result that was just computed has the classes of the current code.
            with suppress(InvalidInput):
                recorded = self._restored(stored)
                result.output = recorded.output
                result.all_messages()[:] = recorded.all_messages()
        return result

    async def _record(self, step: str, result: AgentRunResult[Any], *, may_skip: bool) -> None:
        run = self._run
        if (value := write_result(result, self._given, run.near)) is None:
            return
        begun = [name for name, each in self._steps.begun.items() if run in each.variables.get(_within, ())]
        has_failure = any(has_failed(self._steps.begun[name]) for name in run.roles)
        is_closed = may_skip and not has_failure and run.roles.keys() >= set(begun) and not run.has_other_effects()
        passed = [[role, self._command_of(name)] for name, role in run.roles.items()] if is_closed else []
        is_in_state = run.output_state.get("output") is result.output
        await run.mark(step, value=value, is_in_state=is_in_state, prompt={"steps": json.dumps(passed)})

    def _restored(self, stored: Json) -> AgentRunResult[Any]:
        result = read_result(stored["value"], self._given, self._run.near)
        if stored["is_in_state"]:
            result.output = self._run.output_state.get("output", result.output)
        return result

    def _command_of(self, name: str) -> Json:
        """An approval counts only for the same question."""
        command = self._steps.begun[name].command
        return command if command["kind"] == "approval" else {"kind": "step", "name": name}

    def _steps_to_pass(self, conversation: str) -> list[Any]:
        """Empty if the run must be entered, as after compensation has dropped one of its steps."""
        step = result_step(conversation)
        history = self._history
        passed = json.loads(history.steps[step]["prompt"]["steps"]) if history.has_ended(step) else []
        names = [command["name"] for _, command in passed]
        if not all(history.has_ended(name) and history.precedes(name, step) for name in names):
            return []
        return list(passed)

    async def _skip(self, conversation: str, passed: list[Any]) -> AgentRunResult[Any]:
        await self._run.pass_steps(passed)
        stored = await self._run.mark(result_step(conversation))
        result = self._restored(stored)
        # capture_run_messages() returns this list.
        self._messages[:] = result.all_messages()
        return result
