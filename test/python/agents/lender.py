"""Handlers that wait for tasks under their own limit. test/python/lending.full.test.ts drives them."""

import asyncio
from contextlib import suppress

from muster import Agent, AsyncClient, Context, SyncContext, _attempt
from muster.errors import WaitTimeout

_attempt._ACTIVITY_INTERVAL = 0.5

agent = Agent("lender", drain_timeout=0)


@agent.capability(limits=["model"])
async def page(context: Context) -> str:
    await context.emit("page")
    return "page"


@agent.capability(limits=["model"])
async def gathers(context: Context) -> list[str]:
    return list(await asyncio.gather(context.client.call("page"), context.client.call("page")))


@agent.capability
def blocks(context: SyncContext) -> list[str]:
    return [context.client.call("page"), context.client.call("page")]


@agent.capability(limits=["model"])
async def streams(context: Context) -> list[object]:
    client = context.client
    tasks = await client.submit_many("page", [{}, {}])
    return [chunk.data for task in tasks async for chunk in client.stream(task)]


@agent.capability(limits=["model"])
async def awaits(task: str, context: Context) -> object:
    return await context.client.result(task)


@agent.capability(limits=["model"])
async def delegates(context: Context) -> object:
    """Waits for one subtask, while another one takes the slot."""
    await context.client.submit("manual", limits=["model"])
    return await context.client.call("unlimited")


@agent.capability
async def falls_back(shared: bool, context: Context) -> str:
    """Does without a task that is late."""
    async with AsyncClient() as outer:
        client = outer if shared else context.client
        task = await client.submit("manual")
        with suppress(WaitTimeout):
            await client.result(task, timeout=0)
        return task


@agent.capability(limits=["model"])
async def gives_up(how: str, context: Context) -> str:
    """Stops waiting for a subtask that has the slot."""
    client = context.client
    task = await client.submit("manual", limits=["model"])
    waiting = asyncio.create_task(client.result(task))
    while (await client.task(task))["status"] != "running":
        pass
    waiting.cancel()
    try:
        await (client.result(task, timeout=0.05) if how == "timeout" else waiting)
    except (WaitTimeout, asyncio.CancelledError) as error:
        return type(error).__name__
    return "no error"


agent.run()
