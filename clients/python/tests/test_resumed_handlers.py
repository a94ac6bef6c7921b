"""A handler that is suspended or retried has the effects of one uninterrupted run."""

import asyncio
import os
import time
import uuid
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any
from urllib.parse import urlencode

import httpx
import pytest

from muster import (
    Agent,
    Client,
    Context,
    Flow,
    MusterError,
    NonRetryable,
    Retry,
    SyncContext,
    TaskFailed,
    _replays,
    _worker,
)
from muster.testing import World

agent = Agent("shop")
outside = Client()
seen: list[str] = []


@pytest.fixture(params=["forced", "real"])
def world(muster_world: World, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[World]:
    """A world hands a task back after each wait, as a stopping agent does. Without that, only the API suspends it."""
    seen.clear()
    with monkeypatch.context() as patch:
        if request.param == "real":
            patch.setattr(_replays, "forced", None)
        muster_world.start(agent)
        yield muster_world


def inputs(world: World, capability: str = "mail") -> list[Any]:
    return sorted(world.client.task(task["id"])["parameters"] for task in world.client.tasks(capability=capability))


@agent.capability
def card() -> str:
    return "card"


@agent.capability
def pay(context: SyncContext) -> str:
    try:
        context.sleep("settle", 60)
        return str(context.subtask("card", "card"))
    except Exception:
        seen.append("debit")
        return "debit"


@agent.capability
def stubborn(context: SyncContext) -> str:
    try:
        context.sleep("settle", 60)
    except BaseException:
        for write in (context.client.submit, outside.submit):
            with suppress(BaseException):
                write("mail", "fallback")
        return "fallback"
    return "settled"


@agent.capability
async def tidy(context: Context) -> str:
    try:
        await context.sleep("settle", 60)
        return "settled"
    finally:
        await context.client.submit("mail", f"cleanup {uuid.uuid4()}")


@agent.capability
async def announce(context: Context) -> list[str]:
    ids = []
    for number in range(3):
        later = datetime.now() + timedelta(days=300)
        ids.append(await context.client.submit("mail", "hello", not_before=later))
        await context.once(f"note {number}", context.client.submit, "mail", "hello")
        await context.sleep(f"pause {number}", 60)
    await asyncio.gather(*(context.client.submit("mail", name) for name in ("a", "b")))
    await context.sleep("last", 60)
    return ids


@agent.on("order.placed")
def count(data: Any) -> None:
    seen.append(data)


@agent.capability
def place(context: SyncContext) -> None:
    context.client.publish("order.placed", "first")
    context.sleep("pause", 60)
    context.client.publish("order.placed", "last")


@agent.capability
async def vary(context: Context) -> None:
    await context.client.submit("mail", "same")
    await context.client.submit("mail", f"attempt {context.attempt}")
    if context.attempt == 1:
        raise RuntimeError("down")


@agent.workflow
async def vary_in_workflow(flow: Flow) -> None:
    await flow.context.client.submit("mail", uuid.uuid4())
    await flow.sleep("pause", 60)


@agent.capability
def flaky() -> str:
    seen.append("asked")
    if len(seen) == 1:
        raise NonRetryable("not yet")
    return "yes"


@agent.capability
async def poll(context: Context) -> list[str]:
    answers = []
    for number in range(2):
        try:
            answers.append(await context.client.request("any", "flaky"))
        except MusterError:
            answers.append("no")
            await context.sleep(f"pause {number}", 60)
    return answers


@agent.workflow(retry=Retry(max_attempts=1))
async def book(flow: Flow) -> None:
    await flow.context.client.submit("mail", "booking")
    await flow.step("room", int, undo=lambda _: seen.append("undone"))
    raise NonRetryable("no flight")


def test_except_exception_does_not_see_a_suspension(world: World) -> None:
    assert world.result(world.client.submit("pay")) == "card"
    assert seen == []


def test_a_handler_with_a_single_attempt_resumes_after_its_waits(world: World) -> None:
    assert world.result(world.client.submit("pay", retry=Retry(max_attempts=1))) == "card"


def test_writes_and_a_result_after_a_caught_suspension_have_no_effect(world: World) -> None:
    assert world.result(world.client.submit("stubborn")) == "settled"
    assert inputs(world) == []


def test_finally_writes_only_when_the_handler_ends(world: World) -> None:
    assert world.result(world.client.submit("tidy")) == "settled"
    assert len(inputs(world)) == 1


def test_each_submission_takes_effect_once(world: World) -> None:
    assert len(set(world.result(world.client.submit("announce")))) == 3
    assert inputs(world) == ["a", "b", *["hello"] * 6]


def test_an_event_is_published_once(world: World) -> None:
    world.result(world.client.submit("place"))
    world.until(lambda: "last" in seen)
    assert seen == ["first", "last"]


def test_a_resumed_handler_gets_a_failure_again_and_may_then_repeat_the_call(muster_world: World) -> None:
    seen.clear()
    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("poll")) == ["no", "yes"]
    assert seen == ["asked", "asked"]


def test_a_retry_makes_its_new_writes_and_skips_the_equal_ones(muster_world: World) -> None:
    muster_world.start(agent)
    muster_world.result(muster_world.client.submit("vary"))
    assert inputs(muster_world) == ["attempt 1", "attempt 2", "same"]


def test_varying_arguments_fail_a_workflow_without_a_second_effect(muster_world: World) -> None:
    muster_world.start(agent)
    with pytest.raises(TaskFailed, match=r"other arguments than in an earlier run.*inside a step"):
        muster_world.result(muster_world.client.submit("vary_in_workflow"))
    assert len(inputs(muster_world)) == 1


def test_compensation_does_not_repeat_the_writes_of_its_workflow(world: World) -> None:
    world.client.submit("book")
    world.until(lambda: seen == ["undone"])
    assert inputs(world) == ["booking"]


def test_a_renamed_and_moved_step_is_held(muster_world: World) -> None:
    def release(is_changed: bool) -> Agent:
        shop = Agent("shop")

        @shop.workflow
        async def order(flow: Flow) -> None:
            if not is_changed:
                await flow.step("charge", seen.append, "charged")
            await flow.wait_for("packed")
            if is_changed:
                await flow.step("pay", seen.append, "charged")

        return shop

    seen.clear()
    client = muster_world.client
    with release(False):
        task = client.submit("order")
        muster_world.until(lambda: client.task(task)["status"] == "suspended")
    with release(True):
        client.send_event(task, "packed")
        muster_world.until(lambda: "WORKFLOW_HELD" in str(client.task(task)))
    assert seen == ["charged"]


def test_the_api_applies_the_same_rules_to_any_http_agent(muster_world: World) -> None:
    with httpx.Client(base_url=muster_world.url, headers={"muster-agent": "curl"}, trust_env=False) as api:
        card = {"agent_id": "curl", "agent_name": "curl", "capabilities": [{"name": "greet"}]}
        api.post("/register", json=card).raise_for_status()
        task = muster_world.client.submit("greet")

        def claim() -> int:
            return int(
                api.post("/agents/curl/claim", json={"holding": [], "wait_seconds": 20}).json()["tasks"][0]["token"]
            )

        def submit(token: int, name: str) -> Any:
            headers = {"muster-call": urlencode({"task": task, "token": token, "name": name})}
            return api.post("/api/v1/tasks", json={"capability": "mail", "parameters": name}, headers=headers).json()

        first = claim()
        welcome = submit(first, "welcome")
        wait = {"kind": "approval", "name": "#approval 1:go", "key": "go"}
        for turn, mode in enumerate(("poll", "suspend"), 1):
            body = {"token": first, "turn": turn, "steps": [wait], "mode": mode}
            ended = api.post(f"/agents/curl/tasks/{task}/steps", json=body).json()
        assert ended["ended"] == "suspended"
        assert submit(first, "fallback")["code"] == "SUSPENDED"
        muster_world.client.approve(task)
        second = claim()
        assert submit(first, "fallback")["code"] == "LEASE_LOST"
        assert submit(second, "welcome")["id"] == welcome["id"]
    assert inputs(muster_world) == ["welcome"]


class Declined(Exception):
    pass


def decline_first(name: str) -> None:
    if f"tried {name}" not in seen:
        seen.append(f"tried {name}")
        raise Declined(name)
    seen.append(name)


@agent.capability
def fall_back(then: str, context: SyncContext) -> None:
    try:
        context.once("card", decline_first, "card")
    except Declined:
        context.once("debit", seen.append, "debit")
    if then == "wait":
        context.sleep("later", 60)
    elif context.attempt == 1:
        raise RuntimeError("down")


@pytest.mark.parametrize("then", ["wait", "retry"])
def test_a_caught_failure_of_once_is_repeated(world: World, then: str) -> None:
    world.result(world.client.submit("fall_back", {"then": then}))
    assert seen == ["tried card", "debit"]


@agent.capability(retry=Retry(max_attempts=2))
async def pass_on(context: Context) -> None:
    try:
        await asyncio.gather(*(context.once(name, decline_first, name) for name in "ab"))
    except Declined:
        await context.once("notice", seen.append, "notice")
        await context.sleep("later", 60)
        raise


def test_a_caught_failure_of_once_is_tried_again_if_it_is_raised(world: World) -> None:
    world.result(world.client.submit("pass_on"))
    assert sorted(seen) == ["a", "b", "notice", "tried a", "tried b"]


@agent.capability
def reuse(method: str, context: SyncContext) -> None:
    for number in range(2):
        if method == "once":
            context.once("same", seen.append, str(number))
        else:
            context.subtask("same", "card", {"number": number} if number else None)


@pytest.mark.parametrize("method", ["once", "subtask"])
def test_a_key_that_would_drop_work_is_refused(shop: World, method: str) -> None:
    with pytest.raises(TaskFailed, match="give each call its own key"):
        shop.result(shop.client.submit("reuse", {"method": method}))


@pytest.fixture
def shop(muster_world: World) -> World:
    seen.clear()
    muster_world.start(agent)
    return muster_world


@agent.capability
def count_calls() -> int:
    seen.append("call")
    return seen.count("call")


@agent.capability
async def watch(context: Context) -> list[int]:
    seen.append("start")
    counts = []
    async with context.lock("db:orders"):
        for _ in range(2):
            await context.sleep("pause", 60)
            counts.append(await context.subtask("check", "count_calls"))
    return counts


@agent.workflow
async def watch_in_workflow(flow: Flow) -> list[int]:
    counts = []
    for _ in range(2):
        await flow.sleep("pause", 60)
        counts.append(await flow.task("check", "count_calls"))
    return counts


def test_a_handler_starts_once_and_numbers_its_repeated_waits(shop: World) -> None:
    assert shop.result(shop.client.submit("watch")) == [1, 2]
    assert seen.count("start") == 1


def test_a_workflow_numbers_its_repeated_steps(shop: World) -> None:
    assert shop.result(shop.client.submit("watch_in_workflow")) == [1, 2]


@agent.capability
async def await_stock(context: Context) -> None:
    if await context.client.request("any", "count_calls") < 3:
        raise RuntimeError("not yet")


def test_a_retry_sends_its_request_again(shop: World) -> None:
    shop.result(shop.client.submit("await_stock"))


@agent.capability
async def ask(context: Context) -> None:
    try:
        await context.approve("go")
    finally:
        seen.append("unwound")


def test_a_cancellation_unwinds_a_waiting_handler(shop: World) -> None:
    task = shop.client.submit("ask")
    shop.until(lambda: shop.client.task(task)["status"] == "suspended")
    assert seen == []
    shop.client.cancel(task)
    shop.until(lambda: seen == ["unwound"])


def pay_slowly() -> None:
    seen.append("paid")
    time.sleep(0.6)


@agent.capability(timeout=0.3)
def overrun(context: SyncContext) -> None:
    context.once("pay", pay_slowly)


def test_an_effect_that_outlasts_the_timeout_is_not_repeated(shop: World) -> None:
    shop.result(shop.client.submit("overrun"))
    assert seen == ["paid"]


isolated = Agent("isolated")


@isolated.capability(executor="process")
def in_process(context: SyncContext) -> list[int]:
    context.sleep("pause", 60)
    return [context.attempt, os.getpid()]


def test_a_handler_in_a_child_process_continues_there(muster_world: World) -> None:
    muster_world.start(isolated)
    task = muster_world.client.submit("in_process")
    began_in, process = muster_world.result(task)
    assert (began_in, muster_world.client.task(task)["attempt"]) == (1, 2)
    assert process != os.getpid()


def test_an_agent_with_too_many_waiting_handlers_takes_the_tasks_that_they_need(muster_world: World) -> None:
    crowded = Agent("crowded")

    @crowded.capability
    async def descend(depth: int, context: Context) -> int:
        if depth == 0:
            await context.sleep("bottom", 60)
            return 0
        await context.sleep("pause", 60)
        return 1 + int(await context.subtask("next", "descend", {"depth": depth - 1}))

    crowded._offers["descend"] = replace(crowded._offers["descend"], max_waiting=1)
    muster_world.start(crowded)
    assert muster_world.result(muster_world.client.submit("descend", {"depth": 2})) == 2


def test_a_handler_joins_the_question_that_it_has_left(muster_world: World) -> None:
    patient = Agent("patient")

    @patient.capability
    async def remind(context: Context) -> str:
        for _ in range(3):
            answer = asyncio.create_task(context.approve("ok", timeout=150))
            reminder = asyncio.create_task(context.sleep("remind", 60))
            await asyncio.wait([answer, reminder], return_when=asyncio.FIRST_COMPLETED)
            reminder.cancel()
            if not answer.cancel():
                return answer.result().outcome
        return "open"

    muster_world.start(patient)
    assert muster_world.result(muster_world.client.submit("remind")) == "expired"


def test_a_handler_continues_although_the_slots_await_its_mutex(
    muster_world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_worker, "_EXCEED_AFTER", 0.1)
    muster_world.patience = 0.2
    narrow, mutex = Agent("narrow", concurrency=1), asyncio.Lock()

    @narrow.capability
    async def exclusive(context: Context) -> None:
        async with mutex:
            await context.sleep("pause", 60)

    muster_world.start(narrow)
    tasks = [muster_world.client.submit("exclusive") for _ in range(2)]
    assert [muster_world.result(task) for task in tasks] == [None, None]
