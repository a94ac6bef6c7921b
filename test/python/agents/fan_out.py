"""Workflows with many items, all of which are open at the same time."""

import asyncio
from collections import Counter
from typing import Any

from muster import Agent, Flow, MusterError

agent = Agent("python")


@agent.workflow
async def in_python(flow: Flow, count: int) -> list[object]:
    async def item(n: int) -> object:
        return await flow.task(f"summarize {n}", "echo", await flow.task(f"fetch {n}", "echo", {"n": n}))

    return await asyncio.gather(*map(item, range(count)))


runs: Counter[str] = Counter()


@agent.workflow
async def slow_python(flow: Flow, count: int) -> int:
    """Returns how often its code has run, after the event 'stop'."""
    runs[flow.id] += 1
    waits = [
        asyncio.ensure_future(wait)
        for n in range(count)
        for wait in (
            flow.task(f"task {n}", "echo", {"n": n}, requires_approval=True),
            flow.approve(f"approval {n}", f"Item {n}?"),
            flow.wait_for(f"event {n}"),
        )
    ]
    for wait in waits:
        wait.add_done_callback(lambda done: done.cancelled() or done.exception())
    await flow.wait_for("stop")
    return runs[flow.id]


@agent.workflow
async def locks_python(flow: Flow, count: int) -> list[object]:
    async def item(n: int) -> object:
        async with flow.context.lock("account:all"):
            return await flow.task(f"book {n}", "echo", {"n": n})

    return await asyncio.gather(*map(item, range(count)))


@agent.workflow
async def queued_python(flow: Flow, count: int) -> int:
    """Returns how often its code has run, after the event 'stop'."""
    runs[flow.id] += 1

    async def take(n: int) -> None:
        async with flow.context.lock(f"account:{min(n, 2)}"):
            pass

    waits = [
        asyncio.ensure_future(wait)
        for n in range(count)
        for wait in (take(n), flow.vote(f"vote {n}", f"Item {n}?", voters=[f"voter-{n}"], timeout=3600))
    ]
    for wait in waits:
        wait.add_done_callback(lambda done: done.cancelled() or done.exception())
    await flow.wait_for("stop")
    return runs[flow.id]


@agent.workflow
async def held_python(flow: Flow, count: int) -> list[str]:
    async def item(n: int) -> str:
        try:
            async with flow.context.lock(f"item:{count}-{n}"):
                await flow.wait_for(f"event {n}")
                return await flow.step(f"book {n}", lambda: "booked")
        except MusterError as error:
            return error.code

    return await asyncio.gather(*map(item, range(count)))


@agent.workflow
async def library_python(flow: Flow, count: int) -> int:
    """Begins its steps as a library does. Returns how many roles its turns have sent."""
    steps, sent = flow._steps, 0
    call = steps.attempt.call

    async def count_roles(verb: str, body: Any, **options: Any) -> Any:
        nonlocal sent
        sent += len(body.get("listed_roles", ()))
        return await call(verb, body, **options)

    steps.attempt.call = count_roles  # type: ignore[method-assign, assignment]
    for n in range(count):
        steps.declare(f"fetch {n}", "tool")
    await asyncio.gather(*(flow.task(f"fetch {n}", "echo", {"n": n}) for n in range(count)))
    return sent


agent.run()
