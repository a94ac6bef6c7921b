"""A time limit of asyncio around a handler's waits takes one branch, and the same one as without suspensions."""

import asyncio
import itertools
import random
from collections import defaultdict
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any

import anyio
import pytest

from muster import Agent, Context
from muster.testing import World

HOUR = 3600


async def within(form: str, limit: float, waits: list[int], context: Context) -> None:
    async def work() -> None:
        for number, hours in enumerate(waits):
            await context.sleep(f"wait {number}", hours * HOUR)
            await context.once(f"note {number}", str)

    await limited(form, limit, work, context)


async def limited(form: str, limit: float, work: Callable[[], Coroutine[Any, Any, None]], context: Context) -> None:
    if form == "wait_for":
        await asyncio.wait_for(work(), limit)
    elif form == "gather":
        await asyncio.wait_for(asyncio.gather(work(), context.sleep("other", 60)), limit)
    elif form == "later":
        working = asyncio.create_task(work())
        await context.once("meanwhile", str)
        await context.once("and then", str)
        await asyncio.wait_for(working, limit)
    elif form == "anyio":
        with anyio.fail_after(limit):
            async with anyio.create_task_group() as group:
                group.start_soon(lambda _: work(), None)
    else:
        tasks = [asyncio.create_task(work()), asyncio.create_task(asyncio.sleep(limit))]
        _, (loser,) = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        loser.cancel()
        if loser is tasks[0]:
            raise TimeoutError


def test_generated_limits(muster_world: World) -> None:
    agent = Agent("shop", concurrency=20)
    effects: list[tuple[str, str]] = []

    @agent.capability
    async def order(form: str, waits: list[int], context: Context) -> None:
        try:
            await within(form, 3.5 * HOUR, waits, context)
            await context.once("ship", effects.append, (context.id, "shipped"))
        except TimeoutError:
            await context.once("refund", effects.append, (context.id, "refunded"))
        await context.sleep("survey", 24 * HOUR)

    muster_world.start(agent)
    draw = random.Random(1)
    expected = []
    for form in ["wait_for", "gather", "anyio", "race", "later"] * 2:
        waits = draw.choices([1, 2, 4], k=draw.randint(1, 2))
        task = muster_world.client.submit("order", {"form": form, "waits": waits})
        expected.append((task, "shipped" if sum(waits) < 3.5 else "refunded"))
    for task, _ in expected:
        muster_world.result(task)
    assert sorted(effects) == sorted(expected)


@pytest.mark.parametrize("reacts", [False, True])
def test_a_retry_has_a_new_limit_unless_the_handler_has_acted_on_it(muster_world: World, reacts: bool) -> None:
    agent = Agent("shop")
    effects: list[str] = []

    @agent.capability
    async def order(context: Context) -> None:
        try:
            await within("wait_for", 2 * HOUR, [3], context)
        except TimeoutError:
            if reacts:
                await context.once("refund", effects.append, "refunded")
            raise
        effects.append("shipped")

    muster_world.start(agent)
    muster_world.client.submit("order")
    muster_world.advance(24 * HOUR)
    assert effects == ["refunded" if reacts else "shipped"]


@pytest.mark.parametrize("form", ["wait_for", "anyio", "race"])
@pytest.mark.parametrize("then", ["waits", "raises", "refunds and raises"])
def test_a_limit_around_once_takes_one_branch(muster_world: World, form: str, then: str) -> None:
    agent = Agent("shop")
    effects: list[str] = []
    expiries: list[int] = []

    async def ship() -> None:
        if not expiries:
            await asyncio.Event().wait()
        effects.append("shipped")

    @agent.capability
    async def order(context: Context) -> None:
        async def work() -> None:
            await context.once("pack", str)
            await context.once("ship", ship)

        try:
            await limited(form, HOUR if expiries else 0.2, work, context)
        except TimeoutError:
            expiries.append(context.attempt)
            if then != "raises":
                await context.once("refund", effects.append, "refunded")
            if then != "waits" and len(expiries) == 1:
                raise
        await context.sleep("survey", HOUR)

    muster_world.start(agent)
    muster_world.result(muster_world.client.submit("order"))
    is_retried = then == "raises"
    assert effects == ["refunded"] * (then != "raises") + ["shipped"] * is_retried


def test_generated_limits_that_begin_during_once(muster_world: World) -> None:
    """The handler starts a shipment, and waits for it `polls` times. The carrier responds after `delay` of these."""
    agent = Agent("shop", concurrency=20)
    branches: defaultdict[str, list[str]] = defaultdict(list)
    calls: list[str] = []

    @agent.capability
    async def order(form: str, polls: int, delay: int, cancels: bool, context: Context) -> None:
        has_begun, responds = asyncio.Event(), asyncio.Event()

        async def ship() -> None:
            calls.append(context.id)
            has_begun.set()
            await responds.wait()

        async def shipment() -> None:
            await (shipping if cancels else asyncio.shield(shipping))

        shipping = asyncio.create_task(context.once("ship", ship))
        await context.once("invoice", has_begun.wait)
        await context.client.task(context.id)
        branch = "refunded"
        for poll in range(polls):
            if poll == delay:
                responds.set()
            with suppress(TimeoutError):
                await limited(form, HOUR if poll == delay else 0.05, shipment, context)
                branch = f"shipped in poll {poll}"
                break
            await context.once(f"apologize {poll}", str)
        branches[context.id].append(branch)
        responds.set()
        await asyncio.wait([shipping])
        await context.sleep("survey", HOUR)
        await context.sleep("reminder", HOUR)

    muster_world.start(agent)
    draw = random.Random(1)
    expected = {}
    for form, cancels in itertools.product(["wait_for", "anyio", "race"], [True, False, False]):
        polls, delay = (1, 1) if cancels else (draw.randint(1, 3), draw.randint(0, 3))
        task = muster_world.client.submit("order", {"form": form, "polls": polls, "delay": delay, "cancels": cancels})
        expected[task] = [f"shipped in poll {delay}" if delay < polls else "refunded"]
    for task in expected:
        muster_world.result(task)
    assert dict(branches) == expected
    assert sorted(calls) == sorted(expected)


def test_a_replay_without_the_expired_limit_continues(muster_world: World) -> None:
    agent = Agent("shop")
    responds = asyncio.Event()

    @agent.capability
    async def order(context: Context) -> bool:
        shipping = asyncio.create_task(context.once("ship", responds.wait))
        if not responds.is_set():
            await asyncio.wait([shipping], timeout=0.05)
            responds.set()
        shipped = await shipping
        await context.sleep("survey", HOUR)
        return shipped

    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("order")) is True
