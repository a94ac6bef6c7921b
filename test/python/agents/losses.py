"""A workflow whose `undo` returns once a file exists."""

import asyncio
import time
from pathlib import Path

from muster import Agent, Flow, NonRetryable

agent = Agent("losses", concurrency=4)


def refund(gate: str) -> None:
    print("effect: refund")
    while not Path(gate).exists():
        time.sleep(0.02)


async def refund_async(gate: str) -> None:
    await asyncio.to_thread(refund, gate)


def charge(gate: str) -> str:
    print("effect: charge")
    return gate


@agent.workflow("order")
async def order(gate: str, kind: str, flow: Flow) -> None:
    await flow.step("charge", charge, gate, undo=refund if kind == "def" else refund_async)
    if await flow.wait_for("fate") == "dead":
        raise NonRetryable("Sold out")


agent.run()
