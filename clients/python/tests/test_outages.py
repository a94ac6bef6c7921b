"""The outage of a service costs a task no attempts, and the error of a command shows its output."""

import asyncio
import subprocess
import sys
from datetime import timedelta

import httpx
import pytest

from muster import Agent, Breaker, Context, Flow, Retry, SyncContext, TaskFailed
from muster.testing import World

MINUTE = timedelta(minutes=1)
REQUEST = httpx.Request("GET", "http://bank.invalid")


class Bank:
    def __init__(self) -> None:
        self.is_down = True
        self.calls = 0

    def charge(self, card: str) -> str:
        self.calls += 1
        if self.is_down:
            raise httpx.ConnectError("refused")
        httpx.Response({"bad": 500, "unknown": 404}.get(card, 200), request=REQUEST).raise_for_status()
        return card


@pytest.fixture
def bank(muster_world: World) -> Bank:
    agent, bank = Agent("cashier"), Bank()

    @agent.capability
    def in_thread(card: str, context: SyncContext) -> str:
        with context.breaker("bank", Breaker(open_for=5)):
            return bank.charge(card)

    @agent.capability
    async def on_loop(card: str, context: Context) -> str:
        try:
            async with context.breaker("bank"):
                return bank.charge(card)
        except Exception as error:
            raise RuntimeError("The card was not charged") from error

    @agent.capability
    def unprotected(card: str) -> str:
        return bank.charge(card)

    @agent.workflow
    async def in_step(flow: Flow, card: str) -> str:
        async def charge() -> str:
            async with flow.context.breaker("bank"):
                return bank.charge(card)

        return await flow.step("charge", charge, retry=Retry(max_attempts=2))

    muster_world.start(agent)
    return bank


@pytest.mark.parametrize("name", ["in_thread", "on_loop", "unprotected", "in_step"])
def test_tasks_outlast_an_outage(muster_world: World, bank: Bank, name: str) -> None:
    client = muster_world.client
    tasks = [client.submit(name, {"card": f"card-{n}"}) for n in range(7)]
    muster_world.advance(2 * MINUTE)
    reasons = [client.why(task) for task in tasks]
    assert [why.reason for why in reasons].count("breaker_open") >= 6
    assert any(f"'{name if name == 'unprotected' else 'bank'}'" in why.sentence for why in reasons)
    assert bank.calls < 20

    bank.is_down = False
    assert [muster_world.result(task) for task in tasks] == [f"card-{n}" for n in range(7)]


@pytest.mark.parametrize("name", ["in_thread", "unprotected"])
def test_a_bad_input_dies_beside_a_healthy_service(muster_world: World, bank: Bank, name: str) -> None:
    client, bank.is_down = muster_world.client, False
    bad = client.submit(name, {"card": "bad"})
    muster_world.advance(5)
    assert client.task(bad)["status"] == "retrying"
    assert muster_world.result(client.submit(name, {"card": "good"})) == "good"
    muster_world.advance(MINUTE)
    assert client.task(bad)["status"] == "dead"


def test_rejected_calls_open_nothing(muster_world: World, bank: Bank) -> None:
    client, bank.is_down = muster_world.client, False
    tasks = [client.submit("in_thread", {"card": "unknown"}) for _ in range(6)]
    muster_world.advance(10)
    assert {client.task(task)["status"] for task in tasks} == {"dead"}


def test_a_call_that_hangs_until_the_time_limit_costs_no_attempt(muster_world: World) -> None:
    agent = Agent("cashier")

    @agent.capability(timeout=0.2, retry=Retry(max_attempts=2))
    async def hang(context: Context) -> int:
        async with context.breaker("bank"):
            if context.attempt < 4:
                await asyncio.Event().wait()
        return context.attempt

    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("hang")) == 4


def test_the_error_of_a_command_ends_with_its_output(muster_world: World) -> None:
    agent = Agent("tester")
    program = "print('ok\\n' * 5000 + 'FAILED: 2 != 3\\npassword=' + 'hunter' * 2); exit('1 failed')"

    @agent.capability(retry=Retry(max_attempts=1))
    def run_suite() -> None:
        subprocess.run([sys.executable], input=program.encode(), check=True, capture_output=True)

    muster_world.start(agent)
    with pytest.raises(TaskFailed) as failed:
        muster_world.result(muster_world.client.submit("run_suite"))
    error = failed.value.details["error"]
    assert error["message"].endswith("ok\nFAILED: 2 != 3\npassword=[redacted]\nstderr:\n1 failed")
    assert error["stack"].splitlines()[1].endswith("in run_suite")
