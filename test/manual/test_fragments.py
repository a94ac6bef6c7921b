"""Runs the manual's Python fragments with the names that their pages assume. python.full.test.ts starts this file."""

# The fragments use the imports that this file does not.
# ruff: noqa: F401

import json
import os
import time
from collections.abc import Awaitable, Callable
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import Mock

import httpx
import psycopg
import pytest
import sentry_sdk
import sqlalchemy
from langchain.agents import create_agent
from langchain_core.language_models import FakeListChatModel
from psycopg_pool import ConnectionPool
from pydantic_ai import Agent as Assistant
from pydantic_ai.models.test import TestModel as ScriptedModel
from sqlalchemy.orm import Session

import muster.testing
from muster import Agent, Client, DatabaseAdapter, Flow, HandlerCall, HandlerOutcome, NonRetryable, TaskFailed
from muster.langgraph import graph_capability
from muster.pydantic_ai import MusterDurability

EXAMPLES = json.loads(Path("examples.json").read_text())
SHOP_URL = os.environ["SHOP_URL"]


def run(name, **given):
    """Runs a fragment, and returns its variables."""
    names = {**globals(), **given}
    exec(EXAMPLES[name], names)
    return names


def rows(statement):
    with psycopg.connect(SHOP_URL) as connection:
        return [value for (value,) in connection.execute(statement)]


@pytest.fixture
def client():
    with Client() as client:
        yield client


@pytest.fixture
def pool():
    with ConnectionPool(SHOP_URL, min_size=1) as pool:
        yield pool


def test_the_middleware_reports_a_failure_to_sentry(client):
    events = []
    sentry_sdk.init(
        "http://key@localhost/1", default_integrations=False, before_send=lambda event, _: events.append(event)
    )
    agent = Agent("shop")
    run("middleware", agent=agent)

    @agent.capability
    def fail() -> None:
        raise NonRetryable("out of stock")

    with agent, pytest.raises(TaskFailed):
        client.call("fail", {})
    assert [event["tags"] for event in events] == [{"kind": "task", "name": "fail"}]


def test_a_call_under_a_breaker_outlasts_a_failed_connection(client):
    bank = Mock(**{"charge.side_effect": [ConnectionError("refused"), "paid"]})
    agent = Agent("cashier")
    run("breaker", agent=agent, bank=bank, SyncContext=muster.SyncContext)
    with agent:
        task = client.submit("charge", {"card": "visa"})
        assert client.result(task) == "paid"
    assert client.task(task)["outage"]["breaker"] == "bank"


def test_a_transaction_inserts_a_row_and_starts_its_task(client, pool):
    with pool.connection() as connection:
        connection.execute("CREATE TABLE orders (id integer, item text)")
    agent = Agent("shop")

    @agent.capability
    def fulfil(order: int) -> int:
        return order

    task = run("submit", client=client, pool=pool, order=7, item="lamp")["task"]
    with agent:
        assert client.result(task) == 7
    assert rows("SELECT item FROM orders") == ["lamp"]


def test_a_transactional_step_is_undone_if_the_charge_fails(client, pool):
    def entering(word):
        def enter(connection, value):
            connection.execute("INSERT INTO entries (text) VALUES (%s)", [f"{word} {value}"])
            connection.execute("NOTIFY entries")
            return 7

        return enter

    agent = Agent("shop")
    run("order", agent=agent, pool=pool, reserve=entering("reserve"), release=entering("release"))

    @agent.capability
    def charge(reservation: int) -> None:
        raise NonRetryable("declined")

    with agent, psycopg.connect(SHOP_URL, autocommit=True) as listener:
        listener.execute("LISTEN entries")
        client.submit("order", {"item": "lamp"})
        list(listener.notifies(timeout=60, stop_after=2))
    assert rows("SELECT text FROM entries WHERE text LIKE 're%' ORDER BY seq") == ["reserve lamp", "release 7"]


def test_the_adapter_of_sqlalchemy_commits_a_write_once(client):
    engine = sqlalchemy.create_engine(sqlalchemy.make_url(SHOP_URL).set(drivername="postgresql+psycopg"))
    database = run("sqlalchemy", engine=engine)["database"]

    def write(session):
        session.execute(sqlalchemy.text("INSERT INTO entries (text) VALUES ('once')"))

    for _ in range(2):
        client.transaction(database, "key", write)
    engine.dispose()
    assert rows("SELECT text FROM entries WHERE text = 'once'") == ["once"]


def test_a_graph_continues_a_conversation(client):
    agent = Agent("shop")
    run("conversation", agent=agent, client=client, model=FakeListChatModel(responses=["Hi", "Hi again"]))
    with agent:
        state = client.call("chat", {"user": "ann", "messages": [["user", "Again"]]}, order_key="ann")
    assert [message["content"] for message in state["messages"]] == ["Hello", "Hi", "Again", "Hi again"]


@dataclass
class Subject:
    customer: str


def pay() -> str:
    return "paid"


def test_each_customer_has_a_key(client):
    durability = eval(EXAMPLES["key"], globals())
    assistant = Assistant(ScriptedModel(), name="desk", deps_type=Subject, tools=[pay], capabilities=[durability])
    agent = Agent("shop")

    @agent.workflow
    async def refunds(customers: list[str], flow: Flow) -> None:
        for customer in customers:
            await assistant.run("Refund this customer.", deps=Subject(customer))

    with agent:
        client.call("refunds", {"customers": ["ann", "bob"]})
        with pytest.raises(TaskFailed, match="the same key"):
            client.call("refunds", {"customers": ["ann", "ann"]})


def test_the_check_tells_code_that_fits_from_code_that_does_not(muster_server):
    def shop(step):
        agent = Agent("shop")

        @agent.workflow
        async def refund(flow: Flow) -> None:
            await flow.step(step, time.time)
            await flow.approve("refund", "Refund?")

        return agent

    with muster.testing.World(muster_server) as world:
        world.start(shop("look up"))
        task = world.client.submit("refund", {})
        world.approval(task)
        Path("histories.jsonl").write_bytes(httpx.get(f"{world.url}/api/v1/workflow-export").raise_for_status().content)

    run("check", agent=shop("look up"))["test_running_workflows_can_continue"](muster_server)
    with pytest.raises(AssertionError, match="look up"):
        run("check", agent=shop("renamed"))["test_running_workflows_can_continue"](muster_server)
