"""The agent of test/python/agent.full.test.ts."""

import asyncio
import logging
import multiprocessing
import os
import sys
import time
from pathlib import Path

import httpx

from muster import Agent, Context, NonRetryable, Retry, SyncContext

agent = Agent("py", concurrency=3, drain_timeout=float(os.environ.get("DRAIN", 40)))


@agent.capability
async def hold(context: Context, until: str = "/nonexistent") -> int:
    """Waits for a file."""
    print("holding", context.id)
    try:
        while not Path(until).exists():
            await asyncio.sleep(0.02)
    except asyncio.CancelledError:
        print("cancelled", context.id)
        raise
    return context.attempt


@agent.capability
def spin(context: SyncContext) -> None:
    print("holding", context.id)
    while not context.cancelled:
        time.sleep(0.02)
    print("cancelled", context.id)


@agent.capability
def delegate(context: SyncContext) -> None:
    child = context.client.submit("hold", requires_approval=True, detached=True)
    print("holding", context.id)
    try:
        context.client.result(child)
    finally:
        print("cancelled", context.id)


@agent.capability
async def flood(context: Context) -> None:
    for number in range(2500):
        context.log.info("Line %d", number)


@agent.capability
async def block(seconds: float, context: Context) -> int:
    time.sleep(seconds)
    return context.attempt


@agent.capability(timeout=0.05, retry=Retry(max_attempts=1))
async def slow() -> None:
    await asyncio.Event().wait()


@agent.capability
def fork() -> None:
    with multiprocessing.get_context("fork").Pool(1) as pool:
        pool.apply(os.getpid)
        pool.apply_async(time.sleep, [600]).wait(0.1)


class Unprintable(Exception):
    def __str__(self) -> str:
        raise RuntimeError

    @property
    def response(self) -> None:
        raise RuntimeError


@agent.capability(retry=Retry(max_attempts=2, base=0.001, never_retry=[LookupError]))
def fail(how: str, context: SyncContext) -> str:
    if how == "throttled" and context.attempt < 3:
        response = httpx.Response(429, headers={"retry-after": "0.01"}, request=httpx.Request("GET", "/"))
        response.raise_for_status()
    if how == "exit":
        sys.exit(3)
    if how == "unprintable":
        raise Unprintable
    errors = {"plain": ValueError("🙂" * 3000), "final": NonRetryable("No."), "listed": KeyError("k")}
    if how in errors:
        raise errors[how]
    return "done"


@agent.capability(expose=["mcp"])
def report(context: SyncContext) -> float:
    context.progress(0.5, "half")
    context.log.info("Read %d files", 2, extra={"repo": "muster", "ns": [2**63 - 1]})
    logging.getLogger("library").warning("Slow")
    with context.reserve(usd=4):
        pass
    with context.reserve(usd=4) as reservation:
        reservation.settle(usd=1)
    return context.spend(usd=2)["usd"]


agent.run()
