"""A forgotten `await` never lets a task complete without its work, and correct code is unaffected."""

import asyncio
import inspect
import re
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


@agent.capability
async def order(context: Context) -> None:
    _ = context.client.submit("mail")


@agent.capability
async def signal(context: Context) -> None:
    _ = context.client.workflows.post("other", "inbox")


shipped: list[str] = []


async def ship(parcel: str) -> None:
    await asyncio.sleep(0.05)
    if parcel == "broken":
        raise NonRetryable("it is broken")
    shipped.append(parcel)


@agent.workflow
async def ship_all(parcels: list[str], flow: Flow) -> None:
    async def pack_and_ship(parcel: str) -> None:
        await flow.task(f"pack {parcel}", "describe")
        await flow.step(f"ship {parcel}", ship, parcel)

    _ = asyncio.gather(*map(pack_and_ship, parcels))


@agent.capability
async def ship_once(parcels: list[str], context: Context) -> None:
    _ = [asyncio.create_task(context.once(parcel, ship, parcel)) for parcel in parcels]


@agent.workflow
async def impatient(flow: Flow) -> str:
    work = asyncio.create_task(flow.task("slow", "unoffered"))
    _ = [asyncio.create_task(flow.wait_for("never"))]
    await asyncio.wait([work, asyncio.create_task(flow.sleep("limit", 60))], return_when=asyncio.FIRST_COMPLETED)
    return "gave up"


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


@pytest.mark.parametrize(
    ("name", "call"),
    [
        ("refund", "flow.approve('review')"),
        ("nap", "context.sleep('nap')"),
        ("order", "client.submit('mail')"),
        ("signal", "client.workflows.post('other')"),
    ],
)
def test_an_operation_that_never_ran_fails_the_task(muster_world: World, name: str, call: str) -> None:
    muster_world.start(agent)
    task = muster_world.client.submit(name)
    with pytest.raises(TaskFailed, match=re.escape(f"{call} was never awaited, so it did not run")):
        muster_world.result(task)
    assert muster_world.client.task(task)["attempt"] == 1


@pytest.mark.parametrize("name", ["ship_all", "ship_once"])
def test_started_work_finishes_before_the_task(muster_world: World, name: str) -> None:
    shipped.clear()
    muster_world.start(agent)
    muster_world.result(muster_world.client.submit(name, {"parcels": ["a", "b"]}))
    assert sorted(shipped) == ["a", "b"]


@pytest.mark.parametrize("name", ["ship_all", "ship_once"])
def test_the_failure_of_started_work_fails_the_task(muster_world: World, name: str) -> None:
    muster_world.start(agent)
    with pytest.raises(TaskFailed, match="it is broken"):
        muster_world.result(muster_world.client.submit(name, {"parcels": ["a", "broken"]}))


def test_the_loser_of_a_race_and_an_open_wait_do_not_delay_the_task(muster_world: World) -> None:
    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("impatient")) == "gave up"


def test_awaiting_later_is_allowed(muster_world: World) -> None:
    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("patient")) == 25


def test_a_failed_step_that_nothing_awaits_fails_the_task(muster_world: World) -> None:
    muster_world.start(agent)
    with pytest.raises(TaskFailed, match="no mailbox"):
        muster_world.result(muster_world.client.submit("notify", {"observer": "none"}))


@pytest.mark.parametrize("observer", ["wait", "gather", "await"])
def test_a_failed_step_that_is_awaited_later_is_handled(muster_world: World, observer: str) -> None:
    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("notify", {"observer": observer})) is None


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
