"""An agent that writes to the application's database. With DIES, it kills itself before or after a step's commit."""

import os
import signal
from contextlib import contextmanager
from dataclasses import dataclass
from decimal import Decimal

import psycopg
from psycopg.rows import dict_row

from muster import Agent, Context, Flow, NonRetryable

URL = os.environ["SHOP_URL"]
ENTER = "INSERT INTO entries (text) VALUES (%s)"
agent = Agent("shop")


@dataclass
class Receipt:
    price: Decimal
    is_of_victim: bool


class Doomed(psycopg.Connection):
    @contextmanager
    def transaction(self):
        with super().transaction():
            yield
            die("before")
        die("after")


def die(when):
    if os.environ.get("DIES") == when:
        os.kill(os.getpid(), signal.SIGKILL)


def enter(connection, text) -> Receipt:
    connection.execute(ENTER, [text])
    return Receipt(Decimal("1.10"), "DIES" in os.environ)


async def enter_async(connection, text) -> str:
    await connection.execute(ENTER, [text])
    return text


def connect_async():
    return psycopg.AsyncConnection.connect(URL)


@agent.workflow
async def book(text: str, flow: Flow) -> list:
    receipt = await flow.transaction("enter", lambda: Doomed.connect(URL, row_factory=dict_row), enter, text)
    return [repr(receipt.price), receipt.is_of_victim]


@agent.workflow
async def decline(text: str, flow: Flow) -> None:
    async def release(entered):
        key = flow.context.idempotency_key
        await flow.context.client.transaction(connect_async, key, enter_async, f"{entered} released")

    await flow.transaction("enter", connect_async, enter_async, text, undo=release)
    raise NonRetryable("declined")


@agent.workflow
async def misspelled(flow: Flow) -> None:
    await flow.transaction("enter", lambda: psycopg.connect(f"{URL}_typo"), enter, "never")


@agent.capability
async def delegate(text: str, context: Context) -> str:
    await context.mark_untrusted("web")
    async with await connect_async() as connection:
        await context.client.publish("order.placed", text, transaction=connection)
        return await context.client.submit("note", text, transaction=connection)


agent.run()
