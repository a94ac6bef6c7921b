"""One Python agent."""

import asyncio
import os
import time

import meter
from muster import Agent

agent = Agent("bench-python", concurrency=meter.SLOTS)


@agent.capability(os.environ["QUEUE"])
async def work(n: int) -> int:
    began = time.monotonic()
    if meter.SECONDS:
        await asyncio.sleep(meter.SECONDS)
    meter.record(began)
    return n


agent.run()
