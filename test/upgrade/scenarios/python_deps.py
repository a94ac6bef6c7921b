"""The Pydantic AI code of the scenarios in python-ai.ts whose tools change `deps`."""

from dataclasses import dataclass, field
from typing import Any
from uuid import uuid4

from pydantic_ai import Agent, RunContext
from pydantic_ai.models.function import FunctionModel
from python_ai import reply
from python_effects import effect

from muster import Flow
from muster.pydantic_ai import MusterDurability


@dataclass
class Item:
    order: int
    tags: set[str]


@dataclass
class Cart:
    customer: str
    request: str = ""
    items: list[Item] = field(default_factory=list)


def add(run: RunContext[Cart], scenario: str, order: int) -> str:
    run.deps.items.append(Item(order, {"gift"}))
    return effect(scenario, f"add for {run.deps.customer}")


def pay(run: RunContext[Cart], scenario: str, order: int) -> str:
    return effect(scenario, f"pay for {len(run.deps.items)}")


def shopper(**options: Any) -> Agent[Cart, str]:
    agent = Agent(
        FunctionModel(reply, model_name="clerk"),
        name="shopper",
        deps_type=Cart,
        tools=[add],
        capabilities=[MusterDurability(prices={"clerk": {"input": 100, "output": 100}}, **options)],
    )
    agent.tool(requires_approval=True)(pay)
    return agent


async def shop(agent: Agent[Cart, str], scenario: str, request: str) -> Any:
    """Ann's run finishes, and Bob's waits for approval."""
    results = []
    for customer, tools in [("ann", "add"), ("bob", "add pay")]:
        cart = Cart(customer, request)
        run = await agent.run(f"{scenario}: {tools}", deps=cart)
        results.append([run.output, len(run.all_messages()), cart.items == [Item(7, {"gift"})]])
    return results


async def carts(scenario: str, flow: Flow) -> Any:
    return await shop(shopper(), scenario, "")


async def keyed_carts(scenario: str, flow: Flow) -> Any:
    """The `deps` differ in every replay, so only the keys match."""
    return await shop(shopper(key=lambda run: f"cart {run.deps.customer}"), scenario, str(uuid4()))
