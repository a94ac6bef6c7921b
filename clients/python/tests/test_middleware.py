"""A middleware sees how every kind of handler ends, and changes nothing unless it raises."""

import asyncio
import queue
from collections.abc import Awaitable, Callable
from datetime import timedelta

import pytest

from muster import Agent, Flow, HandlerCall, HandlerOutcome, NonRetryable, Retry, TaskFailed
from muster.testing import World

CallNext = Callable[[], Awaitable[HandlerOutcome]]
Seen = queue.Queue[tuple[HandlerCall, HandlerOutcome]]


def recorded() -> tuple[Agent, Seen]:
    agent = Agent("shop")
    seen: Seen = queue.Queue()

    @agent.middleware
    async def record(call: HandlerCall, call_next: CallNext) -> str:
        seen.put((call, await call_next()))
        return "another result"

    return agent, seen


def test_it_tells_a_suspension_from_a_failure(muster_world: World) -> None:
    agent, seen = recorded()

    @agent.workflow
    async def remind(flow: Flow) -> str:
        await flow.sleep("a day", timedelta(days=1))
        return "reminded"

    muster_world.start(agent)
    task = muster_world.client.submit("remind")
    assert muster_world.result(task) == "reminded"
    calls = [seen.get(timeout=30) for _ in range(2)]
    assert [(call.kind, call.id, outcome.status) for call, outcome in calls] == [
        ("workflow", task, "suspended"),
        ("workflow", task, "completed"),
    ]


def test_it_sees_the_failures_of_tasks_requests_and_events(muster_world: World) -> None:
    agent, seen = recorded()
    error = NonRetryable("out of stock")

    @agent.capability
    def ship() -> None:
        raise error

    @agent.on("order.paid")
    async def paid(data: int) -> None:
        raise error

    muster_world.start(agent)
    client = muster_world.client
    with pytest.raises(TaskFailed, match="out of stock"):
        muster_world.result(client.submit("ship"))
    with pytest.raises(Exception, match="out of stock"):
        client.request("shop", "ship")
    client.publish("order.paid", 1)
    calls = [seen.get(timeout=30) for _ in range(3)]
    assert [(call.kind, call.name) for call, _ in calls] == [
        ("task", "ship"),
        ("request", "ship"),
        ("event", "order.paid"),
    ]
    assert all(outcome == HandlerOutcome("failed", error=error) for _, outcome in calls)


def test_a_timeout_is_a_failure(muster_world: World) -> None:
    agent, seen = recorded()

    @agent.capability(timeout=0.05, retry=Retry(max_attempts=1))
    async def hang() -> None:
        await asyncio.Event().wait()

    muster_world.start(agent)
    muster_world.client.submit("hang")
    _, outcome = seen.get(timeout=30)
    assert (outcome.status, type(outcome.error).__name__) == ("failed", "TaskTimeout")


def test_an_inner_middleware_refuses_a_call(muster_world: World) -> None:
    agent, seen = recorded()
    ran = []

    @agent.middleware
    async def refuse(call: HandlerCall, call_next: CallNext) -> None:
        raise NonRetryable("closed today")

    @agent.capability
    def ship() -> None:
        ran.append("ship")

    muster_world.start(agent)
    with pytest.raises(TaskFailed, match="closed today"):
        muster_world.result(muster_world.client.submit("ship"))
    assert (seen.get(timeout=30)[1].status, ran) == ("failed", [])
