"""Ending a branch, skipping and completing tasks, and expiration."""

import pytest

from muster import Agent, Client, Context, NonRetryable, SyncContext, TaskFailed
from muster.errors import InvalidInput
from muster.testing import World

agent = Agent("sam")


@agent.capability
async def scan(context: Context) -> list[str]:
    return context.skip("nothing to upgrade")


@agent.capability
def scan_in_thread(context: SyncContext) -> list[str]:
    return context.skip("nothing to upgrade")


@agent.capability
def flaky() -> int:
    raise NonRetryable("flaky")


@agent.capability
def report(context: SyncContext) -> list[str]:
    return list(context.dependencies())


@agent.capability(expiration=5)
def page() -> None:
    pass


@pytest.fixture
def client(muster_world: World) -> Client:
    muster_world.start(agent)
    return muster_world.client


def chain(client: Client, first: str) -> dict[str, str]:
    second = {"key": "report", "capability": "report", "after": ["first"]}
    return client.submit_run([{"key": "first", "capability": first}, second])


@pytest.mark.parametrize("capability", ["scan", "scan_in_thread"])
def test_a_handler_ends_its_branch(muster_world: World, client: Client, capability: str) -> None:
    ids = chain(client, capability)
    muster_world.advance(0)
    assert [client.task(id)["reason"] for id in ids.values()] == ["skipped", "skipped"]
    assert client.task(ids["first"])["error"]["message"] == "nothing to upgrade"


def test_an_operator_repairs_dead_tasks(muster_world: World, client: Client) -> None:
    skipped, completed = chain(client, "flaky"), chain(client, "flaky")
    muster_world.advance(0)
    assert client.skip(skipped["first"], "known")
    assert client.result(skipped["report"]) == []
    with pytest.raises(InvalidInput):
        client.complete(completed["first"], "seven", "by hand")
    assert client.complete(completed["first"], 7, "by hand")
    assert client.result(completed["report"]) == ["first"]


def test_tasks_expire(client: Client) -> None:
    own = client.submit("report", expiration=5, requires=["gpu"])
    declared = client.submit("page", requires=["gpu"])
    for id in (own, declared):
        with pytest.raises(TaskFailed, match="expiration"):
            client.result(id)
