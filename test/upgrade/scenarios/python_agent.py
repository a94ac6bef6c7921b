"""The code of the scenarios in python.ts. Its argument is 'release' or 'current', and it prints each effect as JSON."""

import asyncio
import os
import sys
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any
from uuid import UUID

from pydantic import BaseModel, Field
from python_ai import offer_assistant
from python_defaults_0_2 import offer_defaults_0_2
from python_deps import carts, keyed_carts
from python_effects import effect
from python_graphs import offer_graphs

from muster import Agent, Flow, NonRetryable, SyncContext

agent = Agent("python")
offer_graphs(agent)
offer_assistant(agent)
offer_defaults_0_2(agent)


class Size(Enum):
    LARGE = "large"


@dataclass
class Order:
    id: UUID
    due: date
    size: Size
    weights: dict[str, float]
    note: str | None = None


class Invoice(BaseModel):
    total: Decimal = Field(alias="grandTotal")
    term: timedelta


class Receipt(BaseModel):
    number: int = Field(serialization_alias="receiptNumber")


class Declined(Exception):
    def __init__(self, card: str, amount: int) -> None:
        super().__init__(f"{card} was declined")
        self.amount = amount


ORDER = Order(UUID(int=7), date(2001, 2, 3), Size.LARGE, {"box": 2.0})
# By step: its return annotation, and its result.
VALUES: dict[str, tuple[Any, Any]] = {
    "none": (None, None),
    "json": (Any, {"text": "é😀", "list": [1, 0.5, True, None], "$type": "mine"}),
    "float": (float, 2.0),
    "datetime": (datetime, datetime(2001, 2, 3, 4, 5, 6, 7, UTC)),
    "dataclass": (Order, ORDER),
    "union": (list[Order | int], [ORDER, 1]),
    "tuple": (tuple[int, str], (1, "a")),
    "set": (set[int], {1, 2}),
    "bytes": (bytes, b"abcd"),
    "keys": (dict[int, str], {1: "a"}),
    "alias": (Invoice, Invoice(grandTotal=Decimal("1.10"), term=timedelta(days=30))),
    "serialization alias": (Receipt, Receipt(number=3)),
}


async def values(scenario: str, flow: Flow) -> Any:
    changed = {}
    for name, (hint, value) in VALUES.items():

        def produce(name=name, value=value):
            effect(scenario, name)
            return value

        produce.__annotations__["return"] = hint
        read = await flow.step(name, produce)
        if read != value or type(read) is not type(value):
            changed[name] = repr(read)

    def charge() -> None:
        effect(scenario, "charge")
        raise Declined("visa", 5)

    try:
        await flow.step("charge", charge)
    except Declined as error:
        caught = [str(error), error.amount]
    decision = await flow.approve("ship", "Ship it?", returns=Receipt)
    return {"changed": changed, "caught": caught, "number": decision.data.number}


async def killed(scenario: str, flow: Flow) -> Any:
    async def deploy() -> str:
        effect(scenario, f"key {flow.context.idempotency_key}")
        result = effect(scenario, "deploy")
        if sys.argv[1] == "release":
            await asyncio.Event().wait()
        return result

    built = await flow.map("build", "work", [{"scenario": scenario, "name": name} for name in "ab"])
    await flow.update("built", builds=2)
    async with flow.lock("env:python"):
        return [built, await flow.step("deploy", deploy)]


async def waits(scenario: str, flow: Flow) -> Any:
    return await asyncio.gather(
        flow.sleep("nap", timedelta(minutes=10)),
        flow.task("child", "queued", {"scenario": scenario, "name": "child"}),
        flow.receive("said"),
        flow.wait_for("paid"),
    )


async def undone(scenario: str, flow: Flow) -> Any:
    def book() -> Order:
        effect(scenario, "book")
        return ORDER

    await flow.step("book", book, undo=lambda order: effect(scenario, f"release {order.due.year}"))
    await flow.approve("continue")
    raise NonRetryable("Sold out")


@agent.workflow
async def python_flow(scenario: str, name: str, flow: Flow) -> Any:
    workflows = {code.__name__: code for code in (values, killed, waits, undone, carts, keyed_carts)}
    return await workflows[name](scenario, flow)


@agent.capability
def python_handler(scenario: str, context: SyncContext) -> Any:
    def first() -> Order:
        effect(scenario, "first")
        return ORDER

    return [
        context.once("first", first) == ORDER,
        context.subtask("child", "work", {"scenario": scenario, "name": "child"}),
        bool(context.approve("publish", "Publish it?")),
        context.once("last", effect, scenario, "last"),
    ]


@agent.capability
def python_caller(scenario: str, context: SyncContext) -> Any:
    def submit(name: str) -> str:
        return context.client.submit("work", {"scenario": scenario, "name": name})

    def card() -> str:
        result = effect(scenario, "card")
        if sys.argv[1] == "release":
            raise Declined("visa", 5)
        return result

    children = [submit("twin"), submit("twin"), context.once("inner", submit, "inner")]
    reply = context.client.request("main", "work", {"scenario": scenario, "name": "asked"})
    try:
        payment = context.once("card", card)
    except Declined:
        payment = context.once("debit", effect, scenario, "debit")
    context.approve("continue", "Continue?")
    return [sorted(children), reply, payment, context.client.result(submit("twin"))]


with agent:
    os.write(1, b"ready\n")
    # The input ends when the parent exits.
    sys.stdin.read()
    os._exit(0)
