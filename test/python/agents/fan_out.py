"""Runs two tasks for each of many items, with all items in parallel."""

import asyncio

from muster import Agent, Flow

agent = Agent("python")


@agent.workflow
async def in_python(flow: Flow, count: int) -> list[object]:
    async def item(n: int) -> object:
        return await flow.task(f"summarize {n}", "echo", await flow.task(f"fetch {n}", "echo", {"n": n}))

    return await asyncio.gather(*map(item, range(count)))


agent.run()
