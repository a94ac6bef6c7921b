"""A retry receives the record of a run without a key only if its `deps` are the same."""

import asyncio
import itertools
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import pydantic_ai
import pytest
from pydantic_ai import RunContext
from pydantic_ai.capabilities import AbstractCapability, durable_operation
from pydantic_ai.messages import ModelMessage, ModelResponse, TextPart, ToolCallPart, ToolReturnPart
from pydantic_ai.models.function import AgentInfo, FunctionModel

from muster import Agent, Flow, Retry
from muster.pydantic_ai import MusterDurability
from muster.testing import World

STOPPED = "PROMPT_CHANGED"


@dataclass
class Visit:
    customer: str
    request: int


class Desk:
    """`varies`: whether each run has a new request id."""

    def __init__(self, *, varies: bool, has_tool: bool = True) -> None:
        self.paid: list[str] = []
        self.told: list[tuple[str, str]] = []
        self.model_calls = 0
        self.failures: list[str] = []
        """The next calls of the 'model' or the 'tool' that fail."""
        self.hooks: list[Any] = []
        self.output_type: Any = str
        self._requests = itertools.count() if varies else itertools.repeat(0)
        self._has_tool = has_tool

    async def serve(self, customer: str, instructions: str = "Help.") -> None:
        async def pay(run: RunContext[Visit]) -> str:
            self._fail_if_due("tool")
            self.paid.append(run.deps.customer)
            return run.deps.customer

        clerk = pydantic_ai.Agent(
            FunctionModel(self._answer),
            deps_type=Visit,
            output_type=self.output_type,
            tools=[pay] if self._has_tool else [],
            capabilities=[*self.hooks, MusterDurability(retry=Retry(max_attempts=1))],
        )
        result = await clerk.run("Refund.", deps=Visit(customer, next(self._requests)), instructions=instructions)
        self.told.append((customer, result.output))

    async def _answer(self, messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        self._fail_if_due("model")
        self.model_calls += 1
        last = messages[-1].parts[-1]
        if isinstance(last, ToolReturnPart):
            return ModelResponse([TextPart(str(last.content))])
        return ModelResponse([ToolCallPart("pay", {}) if info.function_tools else TextPart("No.")])

    def _fail_if_due(self, what: str) -> None:
        if self.failures[:1] == [what]:
            raise ConnectionError(self.failures.pop(0))


Attempt = Callable[[], Awaitable[object]]


def in_turn(desk: Desk, *customers: str) -> Attempt:
    async def serve() -> None:
        for customer in customers:
            await desk.serve(customer)

    return serve


def submit(
    world: World,
    *attempts: Attempt,
    is_workflow: bool = False,
) -> str:
    """Each attempt but the last fails at its end."""
    agent = Agent("desk")
    remaining = list(attempts)

    async def handler() -> None:
        is_last = len(remaining) == 1
        await (remaining[0] if is_last else remaining.pop(0))()
        if not is_last:
            raise ConnectionError("The mail server is down")

    async def workflow(flow: Flow) -> None:
        await handler()

    if is_workflow:
        agent.workflow("refunds")(workflow)
    else:
        agent.capability("refunds")(handler)
    world.start(agent)
    return world.client.submit("refunds")


def outcome(world: World, task: str) -> str:
    def ended() -> str | None:
        found = world.client.task(task)
        if found["status"] != "completed" and (found.get("error") or {}).get("code") == STOPPED:
            return STOPPED
        return found["status"] if found["status"] in ("completed", "dead") else None

    return str(world.until(ended))


def replay(world: World, task: str) -> None:
    world.until(lambda: world.client.task(task)["status"] == "dead")
    world.client.retry(task)


@pytest.mark.parametrize("is_workflow", [False, True])
def test_a_retry_with_other_deps_is_held(muster_world: World, is_workflow: bool) -> None:
    desk = Desk(varies=True)
    assert outcome(muster_world, submit(muster_world, *[in_turn(desk, "ann")] * 2, is_workflow=is_workflow)) == STOPPED
    assert desk.paid == ["ann"]


@pytest.mark.parametrize("failure", ["model", "tool"])
def test_a_run_that_failed_halfway_repeats_nothing(muster_world: World, failure: str) -> None:
    desk = Desk(varies=False)
    desk.failures = [failure]
    task = submit(muster_world, *[in_turn(desk, "ann")] * 3)
    if failure == "model":
        replay(muster_world, task)
    assert outcome(muster_world, task) == "completed"
    assert (desk.paid, desk.model_calls) == (["ann"], 2)


def test_durable_operations_are_not_repeated(muster_world: World) -> None:
    lines: list[str] = []

    class Audit(AbstractCapability[Any]):
        id = "audit"

        @durable_operation("write")
        async def write(self, ctx: RunContext[Any], line: str) -> None:
            lines.append(line)

        async def before_run(self, ctx: RunContext[Any]) -> None:
            await self.write(ctx, "began")

        async def after_run(self, ctx: RunContext[Any], *, result: Any) -> Any:
            await self.write(ctx, "ended")
            return result

    desk = Desk(varies=False)
    desk.hooks = [Audit()]
    assert outcome(muster_world, submit(muster_world, *[in_turn(desk, "ann")] * 2)) == "completed"
    assert (desk.paid, lines) == (["ann"], ["began", "ended"])


def test_two_recorded_runs_require_equal_deps(muster_world: World) -> None:
    desk = Desk(varies=True)
    task = submit(muster_world, in_turn(desk, "ann", "bob"), in_turn(desk, "bob", "ann"))
    assert outcome(muster_world, task) == STOPPED
    assert desk.told == [("ann", "ann"), ("bob", "bob")]


def test_a_second_run_counts_even_without_an_answer(muster_world: World) -> None:
    desk = Desk(varies=True)

    async def first() -> None:
        await desk.serve("ann")
        desk.failures = ["model"]
        await desk.serve("bob")

    task = submit(muster_world, first, in_turn(desk, "bob"))
    replay(muster_world, task)
    assert outcome(muster_world, task) == STOPPED
    assert desk.told == [("ann", "ann")]


def test_another_request_with_other_deps_receives_no_record(muster_world: World) -> None:
    desk = Desk(varies=False)
    desk.failures = ["tool"]
    task = submit(muster_world, lambda: desk.serve("ann", "Help Ann."), lambda: desk.serve("bob", "Help Bob."))
    assert (outcome(muster_world, task), desk.paid, desk.told) == (STOPPED, [], [])


def test_the_result_of_an_output_function_stays_with_its_customer(muster_world: World) -> None:
    def address(run: RunContext[Visit], text: str) -> str:
        return run.deps.customer

    desk = Desk(varies=False, has_tool=False)
    desk.output_type = pydantic_ai.TextOutput(address)
    assert outcome(muster_world, submit(muster_world, in_turn(desk, "ann"), in_turn(desk, "bob"))) == "completed"
    assert desk.told == [("ann", "ann"), ("bob", "bob")]


def test_a_retry_may_continue_with_a_second_customer(muster_world: World) -> None:
    desk = Desk(varies=False)
    task = submit(muster_world, in_turn(desk, "ann"), in_turn(desk, "ann", "bob"))
    assert (outcome(muster_world, task), desk.paid) == ("completed", ["ann", "bob"])
    assert desk.told == [("ann", "ann"), ("ann", "ann"), ("bob", "bob")]


@pytest.mark.parametrize("varies", [False, True])
@pytest.mark.parametrize("customers", [("ann", "bob"), ("bob", "ann")])
def test_concurrent_runs_receive_only_an_exact_record(
    muster_world: World, varies: bool, customers: tuple[str, str]
) -> None:
    desk = Desk(varies=varies)
    task = submit(muster_world, in_turn(desk, "ann"), lambda: asyncio.gather(*map(desk.serve, customers)))
    assert (outcome(muster_world, task), desk.paid) == ((STOPPED, ["ann"]) if varies else ("completed", ["ann", "bob"]))
    assert all(customer == answer for customer, answer in desk.told)
