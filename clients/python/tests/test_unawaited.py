"""A forgotten `await` is reported by name, and correct code stays silent."""

import asyncio
from typing import Any

import pytest

from muster import Agent, AsyncClient, Context, Flow, TaskFailed
from muster.errors import InvalidInput
from muster.testing import World

pytestmark = pytest.mark.filterwarnings("ignore:.*was never awaited")

agent = Agent("shop")


async def load() -> int:
    return 25


@agent.workflow
async def refund(flow: Flow) -> bool:
    return bool(flow.approve("review"))


@agent.capability
async def nap(context: Context) -> None:
    _ = context.sleep("nap", 1)


@agent.workflow
async def patient(flow: Flow) -> int:
    order = flow.step("load", load)
    await asyncio.gather(flow.sleep("first", 60), flow.sleep("second", 120))
    return await order


@agent.capability
async def look_up() -> Any:
    return {"order": load()}


@pytest.mark.parametrize(("name", "call"), [("refund", "flow.approve('review')"), ("nap", "context.sleep('nap')")])
def test_an_operation_is_named(muster_world: World, name: str, call: str, caplog: pytest.LogCaptureFixture) -> None:
    muster_world.start(agent)
    task = muster_world.client.submit(name)
    muster_world.result(task)
    warning = f"{call} was never awaited, so it did not run. Add 'await'"
    assert muster_world.client.task(task)["warnings"] == muster_world.warnings == [warning]
    assert warning in caplog.messages


def test_awaiting_later_is_silent(muster_world: World) -> None:
    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("patient")) == 25
    assert muster_world.warnings == []


def test_a_coroutine_in_a_result_is_named(muster_world: World) -> None:
    muster_world.start(agent)
    with pytest.raises(TaskFailed, match=r"load\(\), which was never awaited"):
        muster_world.result(muster_world.client.submit("look_up"))


def test_a_coroutine_in_place_of_an_id_is_named(muster_world: World) -> None:
    task: Any = AsyncClient().submit("nap")
    with pytest.raises(InvalidInput, match=r"submit\(\), which was never awaited"):
        muster_world.client.result(task)
    task.close()
