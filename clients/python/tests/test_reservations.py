"""A reservation that must wait for a larger budget interrupts no other step."""

import asyncio
import time

import httpx

from muster import Agent, Flow
from muster.testing import World


def test_a_step_beside_a_refused_reservation_runs_once(muster_world: World) -> None:
    agent = Agent("desk")
    paid: list[str] = []

    def pay() -> None:
        paid.append("ann")
        # Long enough for the refusal to arrive first.
        time.sleep(0.5)

    @agent.workflow
    async def order(flow: Flow) -> None:
        async def search() -> None:
            async with flow.context.reserve(usd=5):
                pass

        await asyncio.gather(flow.step("pay", pay), flow.step("search", search))

    muster_world.start(agent)
    client = muster_world.client
    task = client.submit("order", budget={"usd": 1}, on_budget_spent="ask")
    muster_world.until(lambda: client.task(task)["status"] == "suspended")
    httpx.post(f"{muster_world.url}/api/v1/budgets/{task}/raise", json={"limits": {"usd": 10}}).raise_for_status()
    muster_world.result(task)
    assert paid == ["ann"]
