"""Workflows and handlers that use what only Python has. With CHANGED=1, some have newer code."""

import asyncio
import os
import signal
import time
from dataclasses import dataclass
from datetime import date
from typing import Any

from muster import Agent, Context, Flow, LockHeld, Retry, StepFailed, SyncContext, TaskFailed

agent = Agent("flows")
IS_CHANGED = bool(os.environ.get("CHANGED"))


@dataclass
class Order:
    due: date


class Declined(Exception):
    def __init__(self, card: str, amount: int) -> None:
        super().__init__(f"{card} was declined")
        self.amount = amount


def order() -> Order:
    return Order(date(2030, 1, 2))


def charge() -> None:
    raise Declined("visa", 5)


@agent.capability
def broken() -> None:
    raise ValueError("no")


@agent.workflow
async def typed(flow: Flow) -> list[Any]:
    seen: list[Any] = [(await flow.step("order", order)).due.year]
    try:
        await flow.step("charge", charge)
    except Declined as error:
        seen += [str(error), error.amount]
    try:
        await flow.task("task", "broken", retry=Retry(max_attempts=1))
    except StepFailed as error:
        seen.append(error.details["step"])
    try:
        await flow.step("slow", time.sleep, 5, timeout=0.05)
    except Exception as error:
        seen.append(type(error).__name__)
    flow.context.log.info("before the approval")
    decision = await flow.approve("when", returns=Order)
    flow.context.log.info("after the approval")
    return [*seen, decision.data.due.month, decision.comment]


@agent.capability
def blocking(context: SyncContext) -> list[Any]:
    first = context.once("first", lambda: context.attempt)
    try:
        context.sleep("nap", 1.5)
    except Exception:
        return ["caught the suspension"]
    with context.lock("env:door") as lock:
        try:
            context.subtask("task", "broken", retry=Retry(max_attempts=1))
        except TaskFailed:
            return [first, context.attempt > 1, lock.token > 0]
    return []


@agent.workflow
async def impatient(flow: Flow) -> Any:
    """Cancels a wait for a lock and a wait for a message."""

    async def section() -> None:
        async with flow.lock("env:gate"):
            await flow.step("never", print, "entered the section")

    losers = [asyncio.create_task(section()), asyncio.create_task(flow.receive("said"))]
    await flow.sleep("patience", 0.05)
    for task in losers:
        task.cancel()
    await asyncio.wait(losers)
    try:
        async with flow.lock("env:other", timeout=0):
            return "not refused"
    except LockHeld:
        return await flow.receive("said")


@agent.workflow
async def late(flow: Flow) -> Any:
    """Begins another step before it looks at a failure, so that failure is not final."""
    flaky = asyncio.create_task(flow.step("flaky", lambda: 1 // (flow.context.attempt - 1)))
    await flow.sleep("wait", 0.3)
    await flow.step("other", int)
    return await flaky > -1


@agent.workflow
async def narrate(flow: Flow) -> None:
    emit = flow.context.emit
    await emit("a")
    await flow.step("b", emit, "b")
    await emit("c")
    if await flow.wait_for("go"):
        await emit("d")
        await flow.step("e", emit, "e")
    await flow.wait_for("last")
    await emit("f")


@agent.capability
async def retell(context: Context) -> None:
    await context.emit("a")
    await context.emit("b")
    await context.sleep("nap", 1.5)
    await context.emit("c")
    await context.hand_off("conclude", reason="done")


@agent.capability
async def conclude(context: Context) -> None:
    await context.emit("d")


@agent.workflow
async def interrupted(flow: Flow) -> list[str]:
    """Cancels a section whose step is running, and takes its lock."""
    order: list[str] = []

    async def slow() -> None:
        await asyncio.sleep(0.6)
        order.append("first")

    async def section() -> None:
        async with flow.lock("env:cancelled"):
            await asyncio.gather(flow.step("slow", slow), cancel_soon())

    async def cancel_soon() -> None:
        await flow.sleep("patience", 0.05)
        task.cancel()

    task = asyncio.create_task(section())
    await asyncio.wait([task])
    async with flow.lock("env:cancelled"):
        await flow.step("next", order.append, "second")
    return list(order)


@agent.workflow
async def grouped(flow: Flow) -> bool:
    """A failure cancels a section, as in a TaskGroup. That does not make the failure final."""
    entered = asyncio.Event()

    async def section() -> None:
        async with flow.lock("env:group"):
            entered.set()
            await flow.sleep("hold", 1.5)

    sibling = asyncio.create_task(section())
    await entered.wait()
    try:
        await flow.step("flaky", lambda: 1 // (flow.context.attempt - 1))
    except Exception:
        sibling.cancel()
        await asyncio.wait([sibling])
        raise
    await sibling
    return True


@agent.workflow
async def doomed(flow: Flow) -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(flow.task("task", "broken", retry=Retry(max_attempts=1)))


@agent.workflow
async def poll(flow: Flow) -> Any:
    return (await flow.vote("ship", "Ship it?", voters=["ann"], timeout=1.5))["decision"]


@agent.workflow
async def extended(flow: Flow) -> None:
    if IS_CHANGED:
        assert (await flow.step("added", order)).due.year
        await flow.approve("added too")
    await flow.step("book", str, "room", undo=lambda booked: print("released", booked))
    await flow.wait_for("go")


@agent.workflow
async def misuse(how: str, flow: Flow) -> None:
    async def nested() -> None:
        await flow.sleep("inner", 1)

    await flow.step("one", nested if how == "nested" else object if how == "result" else int)
    if how == "once":
        await flow.context.once("effect", int)
    await flow.task("task", "not a name")


@agent.workflow(strict=False)
async def edited(flow: Flow) -> list[str]:
    names = ["added", "kept"] if IS_CHANGED else ["removed", "kept"]
    results = [await flow.step(name, str, f"{name} {'new' if IS_CHANGED else 'old'}") for name in names]
    await flow.wait_for("go")
    return results


@agent.workflow(strict=False)
async def retyped(flow: Flow) -> None:
    await (flow.sleep("one", 0) if IS_CHANGED else flow.step("one", int))
    await flow.wait_for("go")


@agent.workflow
async def mailing(flow: Flow) -> list[int]:
    async def send() -> int:
        os.kill(os.getpid(), signal.SIGTERM)
        await asyncio.sleep(0.05)  # The event loop handles the signal.
        return 1

    return [await flow.step(f"send {number}", send) for number in range(3)]


async def first_version(flow: Flow) -> str:
    await flow.wait_for("go")
    return "first"


async def second_version() -> str:
    return "second"


async def ship_anywhere(sku: str) -> str:
    return f"{sku} anywhere"


@agent.workflow("ship-to", version="2", previous={"1": ship_anywhere})
async def ship_to(sku: str, country: str) -> str:
    return f"{sku} to {country}"


if IS_CHANGED:
    agent.workflow("versioned", version="2", previous={"1": first_version})(second_version)
else:
    agent.workflow("versioned")(first_version)

agent.run()
