"""Workflows that use the timers of asyncio. LOOP=uvloop selects that loop."""

import asyncio
import logging
import os
from typing import Any

import anyio

from muster import Agent, Context, Flow

agent = Agent("timers", concurrency=50)
first = asyncio.FIRST_COMPLETED


async def by_wait_for(wait: Any, seconds: float) -> Any:
    try:
        return await asyncio.wait_for(wait, seconds)
    except TimeoutError:
        return "expired"


async def by_wait(wait: Any, seconds: float) -> Any:
    done, _ = await asyncio.wait([asyncio.create_task(wait)], timeout=seconds)
    return done.pop().result() if done else "expired"


async def by_race(wait: Any, seconds: float) -> Any:
    tasks = [asyncio.create_task(wait), asyncio.create_task(asyncio.sleep(seconds, "expired"))]
    done, _ = await asyncio.wait(tasks, return_when=first)
    return done.pop().result()


async def by_anyio(wait: Any, seconds: float) -> Any:
    with anyio.move_on_after(seconds):
        return await wait
    return "expired"


async def by_callback(wait: Any, seconds: float) -> Any:
    task = asyncio.create_task(wait)
    timer = asyncio.get_running_loop().call_later(seconds, task.cancel)
    await asyncio.wait([task])
    timer.cancel()
    return "expired" if task.cancelled() else task.result()


@agent.workflow
async def limited(how: str, seconds: float, flow: Flow) -> list[Any]:
    """The second wait makes the code replay the outcome of the first."""
    seen = await globals()[f"by_{how}"](flow.wait_for("answer"), seconds)
    recorded = await flow.step("seen", lambda: seen)
    await flow.wait_for("end")
    return [recorded, seen]


@agent.workflow
async def napping(flow: Flow) -> str:
    await asyncio.sleep(0.01)
    await flow.step("before", lambda: None)
    await asyncio.sleep(3)
    await flow.wait_for("end")
    return "awake"


@agent.workflow
async def many(count: int, flow: Flow) -> int:
    """Every limit is cancelled, and only the event remains to wait for."""
    for number in range(count):
        await asyncio.wait_for(flow.step(f"step {number}", lambda: None), 86_400)
    await flow.wait_for("end")
    return count


@agent.workflow
async def own_requests(flow: Flow) -> None:
    """The timers of the package and of a step's code are not those of the workflow."""
    step = asyncio.create_task(flow.step("slow", asyncio.sleep, 1.1))
    await flow.context.emit("hello")
    await flow.context.spend(usd=1)
    await flow.context.extend(600)
    await step


@agent.workflow
async def outside(flow: Flow) -> str:
    """A limit on something that is not a step does not suspend the workflow."""
    return str(await asyncio.wait_for(asyncio.to_thread(os.popen("sleep 2; echo done").read), 60)).strip()


@agent.workflow
async def clock(flow: Flow) -> float:
    began = asyncio.get_running_loop().time()
    await flow.sleep("wait", 2)
    return asyncio.get_running_loop().time() - began


@agent.workflow
async def unordered(how: str, as_tasks: bool, flow: Flow) -> list[int]:
    async def branch(number: int) -> int:
        if how == "timer":
            return await asyncio.wait_for(flow.step(f"step {number}", lambda: number), 60)
        if how == "later lock":
            await flow.step(f"first {number}", lambda: None)
        async with flow.lock(f"own:{number}" if how == "own lock" else "one:lock"):
            return number

    branches = [asyncio.create_task(branch(number)) if as_tasks else branch(number) for number in range(3)]
    return sorted([await each for each in asyncio.as_completed(branches)])


@agent.capability
async def handler(how: str, context: Context) -> list[str]:
    seen = str(await globals()[f"by_{how}"](context.approve("answer"), 1.5))
    recorded = await context.once("seen", lambda: seen)
    await context.approve("end")
    return [recorded, seen]


@agent.workflow
async def endless(flow: Flow) -> None:
    await asyncio.sleep(400 * 86_400)


@agent.workflow
async def undone(flow: Flow) -> None:
    await by_anyio(flow.wait_for("never"), 0.1)
    await asyncio.wait_for(flow.step("book", lambda: 7, undo=lambda seat: print("released", seat)), 60)
    await asyncio.sleep(3600)


if os.environ["LOOP"] == "uvloop":
    import uvloop

    logging.basicConfig()
    logging.getLogger("muster").setLevel(logging.INFO)
    uvloop.run(agent.serve())
else:
    agent.run()
