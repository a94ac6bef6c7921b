"""A handler that a cancellation cannot stop. test/python/lending.full.test.ts drives it."""

import asyncio
import time
from contextlib import suppress

from muster import Agent, Context

agent = Agent("stubborn", concurrency=2, drain_timeout=0)


@agent.capability
def persists(seconds: float) -> float:
    """Returns when it started."""
    start = time.time()
    print(f"persists for {seconds:g}", flush=True)
    time.sleep(seconds)
    return start


@agent.capability
async def locks(seconds: float, context: Context) -> float:
    """Returns when it got the lock."""
    async with context.lock("db:stock"):
        start = time.time()
        print(f"locks for {seconds:g}", flush=True)
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(seconds)
        await asyncio.sleep(start + seconds - time.time())
        return start


agent.run()
