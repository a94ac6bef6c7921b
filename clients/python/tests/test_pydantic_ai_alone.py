"""A generated agent has the same results and effects on Muster, with a suspension at every wait, as without it."""

import asyncio
import json
import random
import uuid
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

import httpx
import pydantic
import pydantic_ai
import pytest
from pydantic_ai import ModelRetry, RunContext
from pydantic_ai.messages import ModelMessage, ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import AgentInfo, FunctionModel
from pydantic_ai.tools import DeferredToolRequests, DeferredToolResults

from muster import Agent, Context, Flow, TaskFailed
from muster.pydantic_ai import MusterDurability
from muster.testing import World

Rounds = list[list[tuple[str, dict[str, Any]]]]


class Order(pydantic.BaseModel):
    item: str
    id: str = pydantic.Field(default_factory=lambda: uuid.uuid4().hex)


class Coupon(pydantic.BaseModel):
    percent: int = 0


class Wallet:
    def __init__(self) -> None:
        self.cents = 0


@dataclass
class Cart:
    prices: list[int] = field(default_factory=list)
    notes: dict[Any, Any] = field(default_factory=dict)
    tags: set[int] = field(default_factory=set)
    coupon: Coupon | None = None
    wallet: Wallet = field(default_factory=Wallet)

    def __str__(self) -> str:
        return f"{self.prices} {self.notes} {sorted(self.tags)} {self.coupon!r} {self.wallet.cents}"


EDITS: list[Callable[[Cart, int], object]] = [
    lambda cart, n: cart.prices.append(n),
    lambda cart, n: cart.prices.extend([n, n]),
    lambda cart, n: cart.prices and cart.prices.pop(n % len(cart.prices)),
    lambda cart, n: cart.prices.clear(),
    lambda cart, n: setattr(cart, "prices", [n, *cart.prices]),
    lambda cart, n: cart.notes.setdefault(n % 3, []).append((n, 1.0)),
    lambda cart, n: cart.notes.pop(n % 3, None),
    lambda cart, n: cart.tags.symmetric_difference_update({n % 4}),
    lambda cart, n: setattr(cart, "coupon", None if n % 3 == 0 else Coupon(percent=n)),
    lambda cart, n: setattr(cart.coupon or Coupon(), "percent", n),
    lambda cart, n: setattr(cart.wallet, "cents", cart.wallet.cents + n),
]


def following(rounds: Rounds) -> FunctionModel:
    async def reply(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        done = sum(each.kind == "response" for each in messages)
        if done < len(rounds):
            return ModelResponse([ToolCallPart(name, arguments) for name, arguments in rounds[done]])
        if info.output_tools:
            return ModelResponse([ToolCallPart(info.output_tools[0].name, {"item": "lamp"})])
        return ModelResponse([TextPart("Done.")])

    return FunctionModel(reply)


class ApprovesAll(pydantic_ai.capabilities.AbstractCapability[Any]):
    async def handle_deferred_tool_calls(self, ctx: RunContext[Any], *, requests: DeferredToolRequests) -> Any:
        return DeferredToolResults(approvals={call.tool_call_id: True for call in requests.approvals})


async def shop(seed: int, capability: Any, effects: list[str], wait: Callable[[str], Awaitable[object]]) -> list[str]:
    draw = random.Random(seed)

    def edits() -> list[tuple[str, dict[str, Any]]]:
        return [("edit", {"kind": draw.randrange(len(EDITS)), "n": draw.randrange(99)}) for _ in range(3)]

    rounds: Rounds = [edits(), edits(), [("pay", {})], edits()]
    rejections, has_function = draw.randrange(2), draw.random() < 0.5

    async def edit(run: RunContext[Cart], kind: int, n: int) -> None:
        EDITS[kind](run.deps, n)

    async def pay(run: RunContext[Cart]) -> None:
        effects.append(f"paid {run.deps}")

    async def book(run: RunContext[Cart], order: Order) -> Order:
        effects.append("booked")
        run.deps.tags.add(100)
        return order

    clerk: Any = pydantic_ai.Agent(
        following(rounds),
        deps_type=Cart,
        output_type=book if has_function else Order,
        tools=[edit, pydantic_ai.Tool(pay, requires_approval=True)],
        capabilities=[capability],
    )

    @clerk.output_validator  # type: ignore[untyped-decorator]
    async def in_stock(order: Order) -> Order:
        effects.append("checked")
        if effects.count("checked") <= rejections:
            raise ModelRetry("Sold out.")
        return order

    cart = Cart()
    result = await clerk.run("Buy a lamp.", deps=cart)
    await wait(result.output.id)
    return [str(cart), str(result.usage.requests)]


def approve_all(world: World, tasks: list[str]) -> None:
    def step() -> bool:
        states = {task: world.client.task(task)["status"] for task in tasks}
        for approval in world.client.approvals():
            if states[approval.task] == "suspended":
                world.client.approve(approval.task)
        return all(state in ("completed", "dead") for state in states.values())

    world.until(step, timeout=120)


def test_generated_agents(muster_world: World) -> None:
    agent = Agent("shop", defaults="0.3", concurrency=20)
    effects: dict[int, list[str]] = {seed: [] for seed in range(8)}
    ids: dict[int, set[str]] = {seed: set() for seed in effects}

    async def serve(seed: int, waits: Flow | Context) -> list[str]:
        async def wait(id: str) -> None:
            ids[seed].add(id)
            await waits.approve("ship")

        return await shop(seed, MusterDurability(), effects[seed], wait)

    @agent.workflow
    async def as_workflow(seed: int, flow: Flow) -> list[str]:
        return await serve(seed, flow)

    @agent.capability
    async def as_handler(seed: int, context: Context) -> list[str]:
        return await serve(seed, context)

    muster_world.start(agent)
    tasks = [muster_world.client.submit("as_handler" if seed % 3 else "as_workflow", {"seed": seed}) for seed in ids]
    approve_all(muster_world, tasks)
    for seed, task in enumerate(tasks):
        alone: list[str] = []
        expected = asyncio.run(shop(seed, ApprovesAll(), alone, lambda _: asyncio.sleep(0)))
        assert (seed, muster_world.result(task), effects[seed], len(ids[seed])) == (seed, expected, alone, 1)


def test_an_output_function_may_hand_over_to_an_agent_that_waits(muster_world: World) -> None:
    agents = [Agent("earlier", defaults="0.2"), Agent("later", defaults="0.3")]
    seen: dict[str, set[str]] = {}

    async def pay() -> None:
        pass

    async def hand_over(item: str) -> Order:
        tools = [pydantic_ai.Tool(pay, requires_approval=True)]
        await pydantic_ai.Agent(following([[("pay", {})]]), tools=tools, capabilities=[MusterDurability()]).run(item)
        return Order(item=item)

    async def sell(flow: Flow) -> None:
        front = pydantic_ai.Agent[Any, Order](following([]), output_type=hand_over, capabilities=[MusterDurability()])
        seen.setdefault(flow.id, set()).add((await front.run("Sell.")).output.id)
        await flow.approve("ship")

    for number, agent in enumerate(agents):
        agent.workflow(f"sell-{number}")(sell)
    muster_world.start(*agents)
    tasks = [muster_world.client.submit(f"sell-{number}") for number in range(2)]
    approve_all(muster_world, tasks)
    assert [(muster_world.result(task), len(seen[task])) for task in tasks] == [(None, 1)] * 2


def test_state_that_tasks_share_is_neither_stored_nor_rewound(muster_world: World) -> None:
    agent = Agent("desk", defaults="0.3")
    visitors: list[str] = []

    async def visit(run: RunContext[dict[str, Any]]) -> None:
        run.deps["visitors"].append(f"visitor {len(visitors)}")
        while len(visitors) < 2:
            await asyncio.sleep(0.01)

    @agent.workflow
    async def greet(flow: Flow) -> None:
        model, durability = following([[("visit", {})]]), MusterDurability(key="greet")
        greeter: Any = pydantic_ai.Agent(model, deps_type=dict, tools=[visit], capabilities=[durability])
        await greeter.run("Hello.", deps={"visitors": visitors})
        await flow.approve("leave")

    muster_world.start(agent)
    tasks = [muster_world.client.submit("greet") for _ in range(2)]
    muster_world.until(lambda: len(muster_world.client.approvals()) == 2)
    assert "visitor 0" not in httpx.get(f"{muster_world.url}/api/v1/workflow-export", trust_env=False).text
    approve_all(muster_world, tasks)
    assert visitors == ["visitor 0", "visitor 1"]


def test_a_change_that_cannot_be_stored_stops_the_run(muster_world: World) -> None:
    agent = Agent("desk", defaults="0.3")
    calls: list[str] = []

    async def connect(run: RunContext[Cart]) -> None:
        calls.append("connect")
        run.deps.notes["socket"] = object()

    @agent.workflow
    async def work() -> None:
        model = following([[("connect", {})]] * 2)
        await pydantic_ai.Agent(model, deps_type=Cart, tools=[connect], capabilities=[MusterDurability()]).run(
            "Go.", deps=Cart()
        )

    muster_world.start(agent)
    with pytest.raises(TaskFailed, match=r"deps\.notes\.socket cannot be stored"):
        muster_world.result(muster_world.client.submit("work"))
    assert calls == ["connect"]


@pytest.mark.parametrize(("level", "other"), [("0.2", [500]), ("0.3", [])])
def test_the_data_of_an_approver_edits_the_call(muster_world: World, level: Any, other: list[int]) -> None:
    agent = Agent("desk", defaults=level)
    given = [{"usd": 50}, {"usd": "half"}, {"ticket": 7}, "yes", None]
    paid: dict[str, list[int]] = {json.dumps(data): [] for data in given}

    @agent.workflow
    async def support(data: str) -> None:
        async def refund(usd: int) -> None:
            paid[data].append(usd)

        model, tools = following([[("refund", {"usd": 500})]]), [pydantic_ai.Tool(refund, requires_approval=True)]
        await pydantic_ai.Agent(model, tools=tools, capabilities=[MusterDurability()]).run("Refund.")

    muster_world.start(agent)
    tasks = [muster_world.client.submit("support", {"data": data}) for data in paid]
    for task, data in zip(tasks, given, strict=True):
        muster_world.approval(task)
        muster_world.client.approve(task, data=data)
        muster_world.result(task)
    assert list(paid.values()) == [[50], [], other, other, [500]]
