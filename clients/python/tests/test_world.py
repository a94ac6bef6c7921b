"""What a test can do with the fixture `muster_world`."""

import asyncio
import gc
import subprocess
import sys
import threading
import weakref
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import pytest

from muster import Agent, AsyncClient, Client, Context, Flow, NonRetryable, Retry, SyncContext, TaskFailed, Vote
from muster.errors import InvalidInput, WaitTimeout
from muster.testing import AsyncWorld, World

DAY = timedelta(days=1)

# Like an application, this module creates them before any fixture exists.
agent = Agent("shop")
client = Client()
async_client = AsyncClient()

ran: list[str] = []


@pytest.fixture(autouse=True)
def forget() -> None:
    ran.clear()


@agent.capability
def charge(cents: int) -> str:
    return f"charged {cents}"


@agent.capability(retry=Retry(base=3600, cap=DAY, max_attempts=4))
def flaky(context: SyncContext) -> int:
    ran.append("flaky")
    if context.attempt < 4:
        raise ConnectionError("down")
    return context.attempt


@agent.workflow
async def order(flow: Flow) -> list[Any]:
    await flow.step("reserve", ran.append, "reserve", undo=lambda _: ran.append("release"))
    paid = await flow.task("pay", "charge", {"cents": 5})
    await flow.step("ship", ran.append, "ship")
    return [paid, flow.context.attempt]


@agent.workflow
async def remind(flow: Flow) -> None:
    for day in (1, 2, 3):
        await flow.sleep(f"sleep {day}", DAY)
        await flow.step(f"mail {day}", ran.append, f"day {day}")


@agent.workflow
async def refund(flow: Flow) -> str:
    await flow.sleep("cool off", 3 * DAY)
    return (await flow.approve("refund", "Refund?", timeout=7 * DAY)).outcome


@pytest.mark.parametrize("round", range(3))
def test_module_level_objects_find_an_empty_world_each_time(muster_world: World, round: int) -> None:
    assert client.tasks() == []
    with agent, client:
        assert client.call("charge", {"cents": round}) == f"charged {round}"
    # An AsyncClient also survives the event loops of earlier tests.
    assert len(asyncio.run(async_client.tasks())) == 1


def test_an_explicit_address_is_overridden(muster_world: World) -> None:
    with Client(f"{muster_world.url}/elsewhere", api_key="secret") as other:
        assert client.task(other.submit("charge"))["capability"] == "charge"


def test_an_attempt_without_steps_is_freed_without_the_garbage_collector(muster_world: World) -> None:
    worker = Agent("worker")
    freed = threading.Event()

    @worker.capability
    async def short(context: Context) -> None:
        weakref.finalize(context._attempt, freed.set)

    muster_world.start(worker)
    gc.disable()
    try:
        # The agent's loops may still refer to the latest attempt.
        for _ in range(3):
            muster_world.result(client.submit("short"))
        assert freed.wait(5)
    finally:
        gc.enable()


def test_advance_stops_at_each_sleep(muster_world: World) -> None:
    muster_world.start(agent)
    task = client.submit("remind")
    muster_world.advance(DAY - timedelta(minutes=5))
    assert ran == []
    muster_world.advance(2 * DAY + timedelta(minutes=5))
    assert ran == ["day 1", "day 2", "day 3"]
    muster_world.advance(30 * DAY)
    assert client.task(task)["status"] == "completed"


def test_an_approval_is_decided_or_expires(muster_world: World) -> None:
    muster_world.start(agent)
    start = muster_world.now()
    approved, ignored = client.submit("refund"), client.submit("refund")
    asked = muster_world.approval(approved)
    assert (asked.task, asked.key, asked.question) == (approved, "refund", "Refund?")
    assert client.approve(asked.task, key=asked.key)
    assert muster_world.result(approved) == "approved"
    assert (muster_world.now() - start).days == 3
    assert muster_world.result(ignored) == "expired"
    assert (muster_world.now() - start).days == 10


def test_retry_delays_are_skipped(muster_world: World) -> None:
    muster_world.start(agent)
    task = client.submit("flaky")
    # With full jitter, the delay can be anything up to an hour.
    muster_world.advance(0.01)
    assert ran == ["flaky"]
    muster_world.advance(3600)
    assert len(ran) >= 2
    assert muster_world.result(task, int) == 4


def test_the_retry_delay_of_a_step_is_skipped(muster_world: World) -> None:
    worker = Agent("worker")

    def call() -> int:
        ran.append("call")
        return 3 // (len(ran) // 3)

    @worker.workflow
    async def persist(flow: Flow) -> int:
        return await flow.step("call", call, retry=Retry(base=3600, cap=DAY))

    muster_world.start(worker)
    assert muster_world.result(client.submit("persist")) == 3


def test_durations_count_from_the_time_of_the_world(muster_world: World) -> None:
    task = client.submit("charge", {"cents": 1})
    muster_world.advance(100 * DAY)
    muster_world.start(agent)
    assert muster_world.result(task) == "charged 1"
    task = client.submit("charge", {"cents": 2}, not_before=DAY, deadline=2 * DAY)
    assert client.task(task)["status"] == "scheduled"
    assert muster_world.result(task) == "charged 2"


def test_a_blocked_handler_keeps_its_attempt_and_its_lock(muster_world: World) -> None:
    worker, proceed = Agent("worker"), threading.Event()

    @worker.capability
    def hold(context: SyncContext) -> int:
        with context.lock("file:a"):
            ran.append("locked")
            proceed.wait()
        return context.attempt

    muster_world.start(worker)
    first = client.submit("hold")
    muster_world.until(lambda: ran)
    second = client.submit("hold")
    muster_world.patience = 0.1
    muster_world.advance(3 * DAY)
    assert ran == ["locked"]
    proceed.set()
    assert [client.result(task) for task in (first, second)] == [1, 1]


def test_a_hanging_handler_times_out(muster_world: World) -> None:
    worker = Agent("worker")

    @worker.capability
    async def hang() -> None:
        await asyncio.Event().wait()

    muster_world.start(worker)
    muster_world.patience = 0.1
    with pytest.raises(TaskFailed, match="timeout"):
        muster_world.result(client.submit("hang", timeout=3600, retry=Retry(max_attempts=1)))
    # The end of the test does not wait for this one.
    task = client.submit("hang")
    muster_world.until(lambda: client.task(task)["status"] == "running")


def test_time_waits_for_listeners(muster_world: World) -> None:
    judge = Agent("judge")

    @judge.on_vote
    async def decide(vote: Vote) -> bool:
        await asyncio.sleep(0.2)  # The slow work that time must not overtake.
        return True

    @judge.workflow
    async def ask(flow: Flow) -> Any:
        return (await flow.vote("vote", "Go?", voters=["judge"]))["decision"]

    muster_world.start(judge)
    assert muster_world.result(client.submit("ask")) == "approved"


def test_a_fake_replaces_a_capability_of_the_agent(muster_world: World) -> None:
    inputs = muster_world.fake("charge", "faked")
    muster_world.start(agent)
    assert [muster_world.result(client.submit("order"))[0] for _ in range(4)] == ["faked"] * 4
    assert inputs == [{"cents": 5}] * 4
    muster_world.fake("charge", lambda input: input["cents"] * 2)
    assert client.call("charge", {"cents": 4}) == 8
    with pytest.raises(InvalidInput, match="before that agent starts"):
        muster_world.fake("flaky")


def test_a_failing_fake_causes_compensation(muster_world: World) -> None:
    muster_world.fake("charge", NonRetryable("declined"))
    muster_world.start(agent)
    with pytest.raises(TaskFailed, match="declined"):
        muster_world.result(client.submit("order"))
    muster_world.until(lambda: ran == ["reserve", "release"])


@pytest.mark.parametrize("step", ["reserve", "pay", "ship"])
def test_a_crash_after_a_step_repeats_no_step(muster_world: World, step: str) -> None:
    inputs = muster_world.fake("charge", "paid")
    muster_world.start(agent)
    muster_world.crash_after(step)
    paid, attempt = muster_world.result(client.submit("order"))
    assert (paid, ran, len(inputs)) == ("paid", ["reserve", "ship"], 1)
    assert attempt > 1


def test_a_crash_within_a_step_repeats_that_step(muster_world: World) -> None:
    worker = Agent("worker")

    def send() -> None:
        ran.append("send")
        if ran.count("send") == 1:
            muster_world.crash()
        ran.append("sent")

    @worker.workflow
    async def mail(flow: Flow) -> None:
        await flow.step("draft", ran.append, "draft")
        await flow.step("send", send, retry=Retry(max_attempts=2))

    muster_world.start(worker)
    task = client.submit("mail")
    muster_world.result(task)
    assert ran == ["draft", "send", "send", "sent"]
    assert client.task(task)["failed_attempts"] == 0


@pytest.mark.parametrize("concurrency", [1, 2])
def test_an_async_test_crashes_a_handler_on_its_own_loop(async_muster_world: AsyncWorld, concurrency: int) -> None:
    world, worker = async_muster_world, Agent("worker", concurrency=concurrency)

    @worker.capability
    async def work(context: Context) -> int:
        await context.once("effect", ran.append, "effect")
        if context.attempt == 1:
            ran.append("blocked")
            await asyncio.Event().wait()
        await context.sleep("rest", DAY)
        return 1

    async def main() -> None:
        async with worker:
            task = await async_client.submit("work")
            await world.until(lambda: "blocked" in ran)
            await world.crash(task)
            assert await world.result(task) == 1
            assert (await async_client.task(task))["lost_attempts"] == 1
            with pytest.raises(InvalidInput, match="is completed"):
                await world.crash(task)

    asyncio.run(main())
    assert ran == ["effect", "blocked"]


def test_a_wait_that_cannot_end_says_why(muster_world: World) -> None:
    with pytest.raises(WaitTimeout, match=r"nothing is running or scheduled.*'unknown'"):
        muster_world.result(client.submit("unknown"), timeout=0.3)


def test_an_approval_is_returned_once_its_task_is_suspended(muster_world: World) -> None:
    agent = Agent("shipper")
    starts: list[str] = []

    @agent.workflow
    async def ship(flow: Flow) -> None:
        starts.append(flow.id)
        await flow.approve("review")

    muster_world.start(agent)
    task = muster_world.client.submit("ship")
    muster_world.client.approve(muster_world.approval(task).task)
    muster_world.result(task)
    assert starts == [task, task]


def test_an_async_client_serves_successive_event_loops(muster_world: World) -> None:
    # In this process, the world would replace the client's connections.
    web = "import asyncio, muster\nclient = muster.AsyncClient()\nfor _ in range(4): asyncio.run(client.submit('pay'))"
    payments = muster_world.fake("pay")
    subprocess.run([sys.executable, "-c", web], check=True)
    muster_world.advance(0)
    assert len(payments) == 4


def test_only_a_workflow_runs_again_after_every_wait_however_short(muster_world: World) -> None:
    agent = Agent("desk")
    starts: list[str] = []

    @agent.workflow
    async def as_workflow(flow: Flow) -> list[int]:
        starts.append(flow.id)
        waits: list[Any] = [
            lambda: flow.wait_for("sent"),
            lambda: flow.task("one", "quick"),
            lambda: flow.map("many", "quick", [{}] * 3),
            lambda: flow.sleep("rest", 0),
        ]
        seen = []
        for number, wait in enumerate(waits):
            await wait()
            seen.append(await flow.step(f"count {number}", starts.count, flow.id))
        return seen

    @agent.capability
    async def as_handler(context: Context) -> int:
        starts.append(context.id)
        await context.subtask("one", "quick")
        await context.sleep("rest", 0)
        return starts.count(context.id)

    muster_world.fake("quick")
    muster_world.start(agent)
    client = muster_world.client
    task = client.submit("as_workflow")
    client.send_event(task, "sent")
    assert len({1, *client.result(task)}) == 5
    assert client.result(client.submit("as_handler")) == 1


@pytest.mark.parametrize("way", ["step", "result", "input"])
def test_keys_keep_their_order_or_are_refused(muster_world: World, way: str) -> None:
    agent = Agent("ranker")
    ranking = {"900": "best", "17": "worst"}

    @agent.workflow
    async def rank(flow: Flow) -> Any:
        if way == "step":
            return list(await flow.step("rank", ranking.copy))
        return ranking if way == "result" else await flow.task("show", "show", ranking)

    muster_world.start(agent)
    task = muster_world.client.submit("rank")
    if way == "step":
        assert muster_world.result(task) == ["900", "17"]
    else:
        with pytest.raises(TaskFailed, match="would sort the integer keys"):
            muster_world.result(task)


@dataclass
class Scan:
    found: int


def test_a_handler_reads_the_given_result_of_a_dependency(muster_world: World) -> None:
    upgrader = Agent("upgrader")

    @upgrader.capability
    def upgrade(key: str, context: SyncContext) -> int:
        return context.dependency(key, Scan).found

    def result(key: str, scan: object) -> Any:
        return muster_world.result(muster_world.submit("upgrade", {"key": key}, dependencies={"scan": scan}))

    muster_world.start(upgrader)
    assert result("scan", Scan(2)) == 2
    with pytest.raises(TaskFailed, match="dependency 'scan' is invalid: found"):
        result("scan", {"found": "two"})
    with pytest.raises(TaskFailed, match="no such dependency; it depends on 'scan'") as failed:
        result("sacn", Scan(2))
    assert failed.value.details["error"]["code"] == "NO_DEPENDENCY_RESULT"
