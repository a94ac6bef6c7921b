"""An agent with one slot, and a workflow that is large enough to be cached."""

import asyncio
import os
import resource

from muster import Agent, Flow

agent = Agent(os.environ.get("NAME", "python"), concurrency=1)
seen: list[str] = []
shared: dict[str, asyncio.Lock | asyncio.Semaphore] = {"lock": asyncio.Lock(), "semaphore": asyncio.BoundedSemaphore()}
if limit := int(os.environ.get("MEMORY_LIMIT", "0")):
    # Linux does not enforce this limit.
    resource.setrlimit(resource.RLIMIT_RSS, (limit, limit))


@agent.workflow
async def large(flow: Flow) -> list[str]:
    seen.append("run")
    try:
        await asyncio.gather(*(flow.step(f"step {n}", int, n) for n in range(64)))
        async with flow.lock(f"test:{flow.id}"):
            for name in ("a", "b"):
                await flow.wait_for(name)
                await flow.step(f"after {name}", seen.append, name)
                await flow.context.emit(name)
    finally:
        print(f"{flow.id} has ended")
    return seen


@agent.workflow
async def guarded(kind: str, flow: Flow) -> str:
    await asyncio.gather(*(flow.step(f"step {n}", int, n) for n in range(64)))
    async with shared[kind]:
        await flow.wait_for("a")
    return kind


@agent.capability
async def busy(path: str) -> None:
    seen.append("busy begins")
    print("is busy")
    while not await asyncio.to_thread(os.path.exists, path):
        await asyncio.sleep(0.02)
    seen.append("busy ends")


agent.run()
