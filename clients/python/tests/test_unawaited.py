"""A forgotten `await` is reported by name, and correct code stays silent."""

import asyncio
import inspect
from contextlib import suppress
from typing import Any

import pytest

from muster import Agent, AsyncClient, Context, Flow, NonRetryable, TaskFailed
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


def send_mail() -> None:
    raise NonRetryable("no mailbox", code="NO_MAILBOX")


@agent.workflow
async def notify(observer: str, flow: Flow) -> None:
    mail = asyncio.create_task(flow.step("mail", send_mail))
    await flow.sleep("later", 60)
    if observer == "wait":
        await asyncio.wait([mail])
    elif observer == "gather":
        await asyncio.gather(mail, return_exceptions=True)
    elif observer == "await":
        with suppress(NonRetryable):
            await mail


@agent.capability
async def describe(context: Context) -> list[str | None]:
    return [context.progress.__name__, context.progress.__doc__, *inspect.signature(context.progress).parameters]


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


def test_a_failed_step_that_nothing_awaits_is_named(muster_world: World) -> None:
    muster_world.start(agent)
    task = muster_world.client.submit("notify", {"observer": "none"})
    muster_world.result(task)
    warning = "Step 'mail' has failed with NO_MAILBOX in an asyncio task that was never awaited"
    assert muster_world.client.task(task)["warnings"] == muster_world.warnings == [warning]


@pytest.mark.parametrize("observer", ["wait", "gather", "await"])
def test_a_failed_step_that_is_awaited_later_is_silent(muster_world: World, observer: str) -> None:
    muster_world.start(agent)
    muster_world.result(muster_world.client.submit("notify", {"observer": observer}))
    assert muster_world.warnings == []


def test_a_method_keeps_its_name_docstring_and_parameters(muster_world: World) -> None:
    muster_world.start(agent)
    described = muster_world.result(muster_world.client.submit("describe"))
    assert described == ["progress", Context.progress.__doc__, "fraction", "note"]


def test_a_coroutine_in_a_result_is_named(muster_world: World) -> None:
    muster_world.start(agent)
    with pytest.raises(TaskFailed, match=r"load\(\), which was never awaited\. Next: add 'await'"):
        muster_world.result(muster_world.client.submit("look_up"))


def test_a_coroutine_in_place_of_an_id_is_named(muster_world: World) -> None:
    task: Any = AsyncClient().submit("nap")
    with pytest.raises(InvalidInput, match=r"submit\(\), which was never awaited"):
        muster_world.client.result(task)
    task.close()
