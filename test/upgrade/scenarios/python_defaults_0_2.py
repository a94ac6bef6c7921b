"""The code of the scenarios in python-defaults-0.2.ts."""

import asyncio
import sys
from dataclasses import dataclass, field
from queue import Queue
from typing import Any
from uuid import uuid4

from langgraph.types import interrupt
from pydantic_ai import Agent, RunContext, TextOutput
from pydantic_ai.capabilities import AbstractCapability, Hooks, durable_operation
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.models.test import TestModel
from python_ai import book, look_up, refund, reply
from python_effects import effect, hangs
from python_graphs import State, last, starting_with_first

import muster
from muster import Context, Flow, NonRetryable
from muster.langgraph import graph_capability, task_context
from muster.pydantic_ai import MusterDurability

IS_RELEASE = sys.argv[1] == "release"
keys: dict[str, str] = {}
"""By scenario: the key that a deployment has given to its run."""
attempted: set[str] = set()


def is_first_attempt(scenario: str) -> bool:
    is_first = IS_RELEASE and scenario not in attempted
    attempted.add(scenario)
    return is_first


@dataclass
class Visit:
    customer: str
    request: str = ""
    mailbox: Any = None
    notes: list[str] = field(default_factory=list)


@dataclass
class Parcel:
    order: int

    def __str__(self) -> str:
        return f"parcel {self.order}"


class Audit(AbstractCapability[Any]):
    id = "audit"

    @durable_operation("write")
    async def write(self, ctx: RunContext[Any], line: str) -> None:
        effect(str(ctx.prompt).split(":")[0], line)

    async def before_run(self, ctx: RunContext[Any]) -> None:
        await self.write(ctx, "began")

    async def after_run(self, ctx: RunContext[Any], *, result: Any) -> Any:
        await self.write(ctx, "ended")
        return result


def connect(run: RunContext[Visit], scenario: str, order: int) -> str:
    run.deps.mailbox = run.deps.mailbox or Queue()
    return effect(scenario, "connect")


def pack(scenario: str, order: int) -> Parcel:
    effect(scenario, "pack")
    return Parcel(order)


async def ship(scenario: str, order: int) -> str:
    return await hangs(scenario, f"ship {order}")


def clerk(scenario: str, *capabilities: Any, **options: Any) -> Agent[Any, Any]:
    durability = MusterDurability(key=keys.get(scenario), prices={"clerk": {"input": 100, "output": 100}})
    agent = Agent(
        FunctionModel(reply, model_name="clerk"),
        name="clerk",
        tools=[look_up, book, connect, pack],
        capabilities=[durability, *capabilities],
        **options,
    )
    agent.tool_plain(requires_approval=True)(refund)
    agent.tool_plain(requires_approval=True)(ship)
    return agent


async def answer(agent: Agent[Any, Any], scenario: str, tools: str, **options: Any) -> Any:
    return (await agent.run(f"{scenario}: {tools}", **options)).output


async def twins(scenario: str, work: Flow | Context) -> Any:
    """Two equal runs precede the approval, and a third follows it."""
    agent = clerk(scenario, Audit())
    answers = [await answer(agent, scenario, "look_up") for _ in range(2)]
    await work.approve("continue", "Continue?")
    return [*answers, await answer(agent, scenario, "look_up")]


async def dying_twins(scenario: str, work: Flow) -> Any:
    agent = clerk(scenario, Audit())
    answers = [await answer(agent, scenario, "look_up") for _ in range(2)]
    if IS_RELEASE:
        raise NonRetryable("The warehouse is closed")
    return answers


async def undone_twins(scenario: str, work: Flow) -> Any:
    await work.step("reserve", effect, scenario, "reserve", undo=lambda _: effect(scenario, "release"))
    agent = clerk(scenario, Audit())
    for _ in range(2):
        await answer(agent, scenario, "look_up")
    await work.step("charge", effect, scenario, "charge", undo=lambda _: effect(scenario, "repay"))
    await work.approve("continue", "Continue?")
    raise NonRetryable("Sold out")


async def skipped_twin(scenario: str, work: Context) -> Any:
    """The replay of the dead letter makes only one of two equal runs, so their order does not identify it."""
    agent = clerk(scenario)
    if IS_RELEASE:
        await answer(agent, scenario, "look_up")
    second = await answer(agent, scenario, "look_up")
    if IS_RELEASE:
        raise NonRetryable("The warehouse is closed")
    return second


async def audited(scenario: str, work: Flow | Context) -> Any:
    return await answer(clerk(scenario, Audit()), scenario, "look_up refund", deps=Visit("ann"))


async def varying_instructions(scenario: str, work: Flow) -> Any:
    await work.step("reserve", effect, scenario, "reserve", undo=lambda _: effect(scenario, "release"))
    return await answer(clerk(scenario, Audit(), instructions=f"It is {uuid4()}."), scenario, "look_up refund")


async def varying_deps(scenario: str, work: Context) -> Any:
    return await answer(clerk(scenario, Audit()), scenario, "look_up refund", deps=Visit("ann", str(uuid4())))


async def replaced_run(scenario: str, work: Flow) -> Any:
    """No replay reaches the run of the first attempt."""
    agent = clerk(scenario)
    if is_first_attempt(scenario):
        await Agent(TestModel(), capabilities=[MusterDurability(prices={"test": {"input": 0, "output": 0}})]).run("Hi")
        raise ConnectionError
    first = await answer(agent, scenario, "look_up")
    await work.approve("continue", "Continue?")
    return [first, await answer(agent, scenario, "connect", deps=Visit("ann"))]


async def renamed_step(scenario: str, work: Flow) -> Any:
    if is_first_attempt(scenario):
        await work.step("draft", effect, scenario, "draft")
        raise ConnectionError
    written = await work.step("write", effect, scenario, "write")
    await work.approve("continue", "Continue?")
    return [written, await work.step("last", effect, scenario, "last")]


async def lost_changes(scenario: str, work: Flow) -> Any:
    return await answer(clerk(scenario), scenario, "connect refund connect", deps=Visit("ann"))


async def lost_class(scenario: str, work: Flow) -> Any:
    async def as_text(ctx: RunContext[Any], *, result: Any, **_: Any) -> str:
        return result if isinstance(result, str) else "packed"

    return await answer(clerk(scenario, Hooks(after_tool_execute=as_text)), scenario, "pack refund")


async def unstorable_outputs(scenario: str, work: Flow) -> Any:
    def opened(text: str) -> Any:
        return (word for word in text.split())

    def noted(run: RunContext[Visit], text: str) -> str:
        run.deps.mailbox = Queue()
        run.deps.notes.append(text)
        return text

    visit = Visit("ann")
    words = await answer(clerk(scenario, output_type=TextOutput(opened)), scenario, "look_up")
    await answer(clerk(scenario, output_type=TextOutput(noted)), scenario, "look_up look_up", deps=visit)
    await work.approve("continue", "Continue?")
    return [list(words), visit.notes]


async def shipping(scenario: str, work: Flow) -> Any:
    return await answer(clerk(scenario), scenario, "ship")


async def own_spending(scenario: str, work: Context) -> Any:
    async def summarize() -> str:
        run = await Agent(FunctionModel(reply, model_name="clerk"), tools=[look_up]).run(f"{scenario}: look_up")
        await work.spend(tokens=200)
        return run.output

    await work.once("summary", summarize)
    await work.approve("continue", "Continue?")
    return await work.once("last", effect, scenario, "last")


async def restarted_limit(scenario: str, work: Context) -> Any:
    """The time limit expires in the first attempt, and not in its retry."""
    is_slow = is_first_attempt(scenario)

    async def quote() -> str:
        await asyncio.sleep(3600 if is_slow else 0)
        return effect(scenario, "quote")

    try:
        quoted = await asyncio.wait_for(work.once("quote", quote), 0.2 if is_slow else 3600)
    except TimeoutError:
        await work.once("report", effect, scenario, "report")
        raise
    await work.approve("continue", "Continue?")
    return quoted


async def reordered_keys(scenario: str, work: Flow) -> Any:
    ranks = {2: "ann", 1: "bob"}
    await work.task("rank", "work", {"scenario": scenario, "name": "rank", "ranks": ranks})
    await work.approve("continue", "Continue?")
    return ranks


async def publish(state: State) -> State:
    """Notifies the author of either decision."""
    scenario = state["scenario"]
    decision = interrupt("Publish it?")
    return {"log": [decision, await task_context().once("notify", hangs, scenario, "notify")]}


def review(state: State) -> State:
    return {"log": [interrupt("Publish it?"), interrupt("Archive it?")]}


CODE = {
    code.__name__: code
    for code in (
        twins,
        dying_twins,
        undone_twins,
        skipped_twin,
        audited,
        varying_instructions,
        varying_deps,
        replaced_run,
        renamed_step,
        lost_changes,
        lost_class,
        unstorable_outputs,
        shipping,
        own_spending,
        restarted_limit,
        reordered_keys,
    )
}


def offer_defaults_0_2(agent: muster.Agent) -> None:
    graph_capability(agent, "python_publish", starting_with_first(publish, last))
    graph_capability(agent, "python_review", starting_with_first(review, last))

    @agent.workflow
    async def python_earlier_flow(scenario: str, name: str, flow: Flow) -> Any:
        return await CODE[name](scenario, flow)

    @agent.capability
    async def python_earlier_handler(scenario: str, name: str, context: Context) -> Any:
        return await CODE[name](scenario, context)

    @agent.capability
    def python_deploy_key(scenario: str, key: str) -> None:
        keys[scenario] = key
