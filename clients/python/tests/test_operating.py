"""The methods and options with which a program operates a fleet."""

from datetime import timedelta
from typing import Any

import pytest

from muster import Agent, Breaker, Client, Flow, NonRetryable, RateLimited, Retry, SyncContext, TaskFailed, Unique
from muster.errors import InvalidInput
from muster.testing import World

HOUR = timedelta(hours=1)

agent = Agent("pat")


@agent.capability
def echo(value: int = 0) -> int:
    return value


@agent.workflow
async def chat(flow: Flow, greeting: str = "") -> list[str]:
    said = [greeting]
    while (text := await flow.receive("said", returns=str)) != "bye":
        said.append(text)
        await flow.update(f"heard {len(said)}", last=text)
    await flow.step("archive", lambda: ("x" * 2_000_000, HOUR))
    return said


@agent.workflow
async def misuse(flow: Flow) -> None:
    await flow.task("once", "echo", unique="key")


@pytest.fixture
def client(muster_world: World) -> Client:
    muster_world.start(agent)
    return muster_world.client


def test_a_conversation_and_its_state(muster_world: World, client: Client) -> None:
    id = client.workflows.post_or_start("chat", "ann", "said", "one", input={"greeting": "hi"})
    assert client.workflows.post_or_start("chat", "ann", "said", "two") == id
    for _ in range(2):
        client.workflows.post(id, "said", "three", idempotency_key="third")
    muster_world.advance(0)
    status = client.workflows.get(id)
    assert (status.name, status.phase, status.state) == ("chat", "waiting", {"last": "three"})
    assert client.workflows.pause(id).phase == "paused"
    client.workflows.post(id, "said", "bye")
    client.workflows.resume(id)
    assert client.result(id) == ["hi", "one", "two", "three"]
    steps = client.workflows.steps(id)
    assert [step.output for step in steps if step.kind == "event"] == ["one", "two", "three", "bye"]
    assert [step.output for step in steps if step.name == "archive"] == [("x" * 2_000_000, HOUR)]
    fork = client.workflows.fork(id, "said #1", idempotency_key="again")
    assert client.workflows.fork(id, "said #1", idempotency_key="again") == fork
    client.workflows.post(fork, "said", "bye")
    assert client.result(fork) == ["hi", "one"]


def test_lists_span_pages(client: Client) -> None:
    tasks = client.submit_many("echo", [{}] * 130, requires_approval=True, risk=0.5, labels={"team": "a"})
    other = client.submit("echo", tenant="acme", requires_approval=True)
    assert {each.task for each in client.approvals()} == {*tasks, other}
    assert len(client.tasks()) == 131 and len(client.tasks(limit=120)) == 120
    assert {task["id"] for task in client.tasks(labels={"team": "a"}, limit=None)} == set(tasks)
    assert client.tasks(status=["running", "dead"]) == client.tasks(status=[]) == []
    assert client.why(other).reason == "blocked_on_approval"
    nobody: Any = None
    with pytest.raises(InvalidInput, match="'tenant' is None"):
        client.approvals(tenant=nobody)
    with pytest.raises(InvalidInput, match="'root' is None"):
        client.tasks(root=nobody)
    with pytest.raises(InvalidInput, match="'tenant' is None"):
        client.schedules.list(tenant=nobody)
    [asked] = client.approvals(tenant="acme")
    assert asked.kind == "start" and client.approve(asked.task, key=asked.key)
    client.result(other)
    assert [task["id"] for task in client.tasks(status="completed")] == [other]


def test_a_schedule(muster_world: World, client: Client) -> None:
    created = client.schedules.set("hourly", "echo", {"value": 7}, every=HOUR, labels={"by": "schedule"})
    assert (created.every, created.input, created.fired) == (HOUR, {"value": 7}, 0)
    muster_world.advance(5.5 * HOUR)
    assert [task["result"] for task in client.tasks(labels={"by": "schedule"})] == [7] * 5
    assert client.schedules.pause("hourly").paused
    muster_world.advance(5 * HOUR)
    assert client.schedules.resume("hourly").fired == 5
    assert client.result(client.schedules.run("hourly")) == 7
    client.schedules.set("hourly", "echo", cron="0 * * * *", time_zone="Europe/Paris")
    assert client.schedules.list() == [client.schedules.get("hourly")]
    client.schedules.remove("hourly")
    assert client.schedules.list() == []
    with pytest.raises(TypeError, match="Unknown option 'unique'"):
        client.schedules.set("hourly", "echo", every=HOUR, unique="key")  # type: ignore[call-arg]


def test_unique_tasks(muster_world: World, client: Client) -> None:
    first = client.submit("echo", {"value": 1}, unique=Unique("a", hold=HOUR))
    assert client.result(first) == 1 and client.submit("echo", unique="a") == first
    muster_world.advance(HOUR)
    assert client.submit("echo", unique="a") != first
    [merged] = {client.submit("echo", {"value": n}, unique=Unique("b", debounce=60, max_wait=HOUR)) for n in (1, 2)}
    assert muster_world.result(merged) == 2
    with pytest.raises(TaskFailed, match="cannot have the option 'unique'"):
        client.call("misuse")


def test_a_rate_limit_pauses_a_limit(muster_world: World) -> None:
    caller, client = Agent("caller"), muster_world.client

    @caller.capability(limits=["model"], retry=Retry(pause_limit="model", max_rate_limited=5))
    def ask(context: SyncContext) -> None:
        if context.attempt == 1:
            raise RateLimited("slow down", after=600)

    muster_world.start(caller)
    assert client.limits.set("model", concurrency=2, rate="60/min").concurrency == 2
    task = client.submit("ask")
    muster_world.until(lambda: client.limits.get("model").paused)
    muster_world.result(task)
    assert [(limit.key, limit.paused) for limit in client.limits.list()] == [("model", False)]
    client.limits.remove("model")
    assert client.limits.list() == []


@pytest.mark.parametrize(("ignore", "reason"), [([], "breaker_open"), ([OSError], "attempts_exhausted")])
def test_a_breaker(muster_world: World, ignore: list[type[Exception]], reason: str) -> None:
    caller, client = Agent("caller"), muster_world.client

    @caller.capability(breaker=Breaker(volume=2, open_for=HOUR, max_open_for=HOUR, ignore=ignore))
    def bank() -> None:
        raise ConnectionError("down")

    muster_world.start(caller)
    for _ in range(4):
        task = client.submit("bank", retry=Retry(max_attempts=1))
        muster_world.advance(1)
    assert client.why(task).reason == reason


def test_a_dead_task_is_retried(muster_world: World) -> None:
    client = muster_world.client
    muster_world.fake("deploy", NonRetryable("broken"))
    task = client.submit("deploy")
    with pytest.raises(TaskFailed):
        client.result(task)
    muster_world.fake("deploy", "fixed")
    client.retry(task)
    assert client.result(task) == "fixed"
    with pytest.raises(InvalidInput, match="only a dead task"):
        client.retry(task)
