"""A run receives only its own record, judged by the payments of a tool and by the answers."""

import functools
import itertools
import re
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import httpx
import pydantic_ai
import pytest
from pydantic_ai.models.test import TestModel

from muster import Agent, Context, Flow
from muster.pydantic_ai import MusterDurability
from muster.pydantic_ai._deps import deps_digest
from muster.testing import Server, World, check_workflows


class Customer:
    def __init__(self, name: str) -> None:
        self.name = name

    def greet(self) -> str:
        return self.name


@dataclass
class Deps:
    customer: Customer
    connection: object = field(default_factory=threading.Event)


def name_of(run: pydantic_ai.RunContext[Deps]) -> str:
    return run.deps.customer.name


async def serve(
    name: str, paid: list[str], instructions: str = "Help.", connection: object = None, **options: Any
) -> None:
    def pay(run: pydantic_ai.RunContext[Deps]) -> str:
        paid.append(name_of(run))
        return name_of(run)

    clerk = pydantic_ai.Agent(TestModel(), deps_type=Deps, tools=[pay], capabilities=[MusterDurability(**options)])
    result = await clerk.run("Refund.", deps=Deps(Customer(name), connection), instructions=instructions)
    if name not in result.output:
        paid.append(f"{name} was told {result.output}")


def keys_in(error: str) -> list[str]:
    """The keys by which the error of a held task names its records."""
    return re.findall(r"#[0-9a-f]{12}", error)


def held(world: World, task: str) -> str:
    return str(world.until(lambda: "PROMPT_CHANGED" in (text := str(world.client.task(task))) and text))


@pytest.mark.parametrize(("key", "fails_at"), list(itertools.product([None, name_of], ["ann", "bob"])))
def test_a_retry_that_skips_customers(muster_world: World, key: Any, fails_at: str) -> None:
    agent = Agent("desk")
    paid: list[str] = []

    @agent.capability
    async def refunds() -> None:
        is_retry = bool(paid)
        for name in ["bob"] if is_retry else ["ann", "bob"]:
            await serve(name, paid, key=key)
            if name == fails_at and not is_retry:
                raise ConnectionError

    muster_world.start(agent)
    task = muster_world.client.submit("refunds")
    if key or fails_at == "bob":
        muster_world.result(task)
        assert paid == ["ann", "bob"]
    else:
        held(muster_world, task)
        assert paid == ["ann"]


def release(paid: list[str], instructions: str, step: str = "check run 7/9", **options: Any) -> Agent:
    agent = Agent("desk")

    @agent.workflow
    async def refund(flow: Flow) -> None:
        await serve("ann", paid, instructions, **options)
        await flow.step(step, paid.append, "fee")
        await flow.sleep("close", 3600)

    return agent


def begin(world: World, agent: Agent) -> str:
    with agent:
        task = world.client.submit("refund")
        world.until(lambda: world.client.task(task)["status"] == "suspended")
    return task


def test_a_held_task_shows_the_difference_and_its_remedy(muster_world: World) -> None:
    paid: list[str] = []
    task = begin(muster_world, release(paid, "Be brief."))
    with release(paid, "Be kind.", key="refund"):
        error = held(muster_world, task)
    assert 'instructions were "Be brief." and are now "Be kind."' in error
    with release(paid, "Be kind.", key=keys_in(error)[0]):
        muster_world.result(task)
    assert paid == ["ann", "fee"]


def test_a_key_allows_new_instructions_which_a_check_reports(
    muster_world: World, muster_server: Server, tmp_path: Path
) -> None:
    paid: list[str] = []
    task = begin(muster_world, release(paid, "Promise 400.", key="refund"))
    export = tmp_path / "export.jsonl"
    export.write_bytes(httpx.get(f"{muster_world.url}/api/v1/workflow-export", trust_env=False).content)
    with release(paid, "Promise 200.", key="refund"):
        muster_world.result(task)
    report = check_workflows(release(paid, "Promise 200.", "check run 8/9", key="refund"), export, server=muster_server)
    assert [gap.kind for gap in report.gaps] == ["reused"]
    assert {finding.kind for finding in report.findings} == {"behind", "unreached"}
    assert paid == ["ann", "fee"]


@pytest.mark.parametrize("after", [["cy", "bob"], ["ann", "cy"], ["cy", "dee"]])
def test_a_deployment_gives_no_customer_the_record_of_another(muster_world: World, after: list[str]) -> None:
    paid: list[str] = []

    def version(names: list[str]) -> Agent:
        agent = Agent("desk")

        @agent.workflow
        async def refund(flow: Flow) -> None:
            answers: list[str] = []
            for name in names:
                await serve(name, answers)
            await flow.step("report", paid.extend, answers)
            await flow.sleep("close", 3600)
            paid.extend(answers)

        return agent

    task = begin(muster_world, version(["ann", "bob"]))
    with version(after):
        held(muster_world, task)
    assert paid == ["ann", "bob"]


def test_runs_may_share_deps_that_a_tool_changes(muster_world: World) -> None:
    agent = Agent("desk")
    calls = itertools.count()

    def look_up(run: pydantic_ai.RunContext[list[int]]) -> int:
        run.deps.append(next(calls))
        return run.deps[-1]

    clerk = pydantic_ai.Agent(TestModel(), deps_type=list[int], tools=[look_up], capabilities=[MusterDurability()])

    @agent.workflow
    async def refund(flow: Flow) -> list[str]:
        seen: list[int] = []
        answers = [(await clerk.run("Continue.", deps=seen)).output for _ in range(2)]
        await flow.sleep("close", 3600)
        return answers

    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("refund")) == ['{"look_up":0}', '{"look_up":1}']
    assert next(calls) == 2


@pytest.mark.parametrize("key", [None, "shared"])
def test_a_replay_that_skips_a_customer_gives_no_record_to_the_next(muster_world: World, key: str | None) -> None:
    agent = Agent("desk")
    answers: dict[str, str] = {}
    names = ("ann", "bob")

    async def serve_one(name: str) -> None:
        def pay() -> str:
            return name

        clerk = pydantic_ai.Agent[Any, str](TestModel(), tools=[pay], capabilities=[MusterDurability(key=key)])
        answers[name] = (await clerk.run("Refund.")).output

    @agent.capability
    async def refunds() -> None:
        for name in [each for each in names if each not in answers]:
            await serve_one(name)

    muster_world.start(agent)
    task = muster_world.client.submit("refunds")
    muster_world.until(lambda: muster_world.client.task(task)["status"] == "dead")
    assert "have the same" in str(muster_world.client.task(task))
    muster_world.client.retry(task)
    held(muster_world, task)
    assert tuple(answers) == names[:-1]


@pytest.mark.parametrize("ending", ["fails", "sleeps"])
def test_a_handler_that_skips_a_customer_gives_no_record_to_the_next(muster_world: World, ending: str) -> None:
    agent = Agent("desk")
    answers: dict[str, str] = {}

    @agent.capability
    async def refunds(context: Context) -> None:
        name = "bob" if answers else "ann"

        def pay() -> str:
            return name

        clerk = pydantic_ai.Agent[Any, str](TestModel(), tools=[pay], capabilities=[MusterDurability()])
        answers[name] = (await clerk.run("Refund.")).output
        if ending == "fails":
            raise ConnectionError
        await context.sleep(name, 60)

    task = muster_world.client.submit("refunds")
    if ending == "sleeps":
        # A waiting handler starts again only if its agent stops.
        with agent:
            muster_world.until(lambda: muster_world.client.task(task)["status"] == "suspended")
    with agent:
        assert "MusterDurability(key=" in held(muster_world, task)
    assert list(answers) == ["ann"]


def test_a_check_reports_other_inputs_and_missing_fields(
    muster_world: World, muster_server: Server, tmp_path: Path
) -> None:
    def version(read: Callable[[Any], object]) -> Agent:
        agent = Agent("desk")

        @agent.workflow
        async def refund(flow: Flow) -> None:
            quote = await flow.step("quote", lambda: {"items": [{"usd": 5}]})
            await flow.update("note", quote=quote)
            await flow.task("pay", "bank", {"quote": quote, "amount": read(quote["items"][0])})

        return agent

    begin(muster_world, version(lambda item: item["usd"]))
    export = tmp_path / "export.jsonl"
    export.write_bytes(httpx.get(f"{muster_world.url}/api/v1/workflow-export", trust_env=False).content)
    reads: list[tuple[Callable[[Any], object], list[str]]] = [
        (lambda item: item.get("usd"), []),
        (lambda item: 100 * item["usd"], ["its input was"]),
        (lambda item: item.get("cents", 5), ["reads the field 'items[].cents'"]),
        (lambda item: {**item}.get("cents", 5), ["the code copies"]),
    ]
    for read, expected in reads:
        report = check_workflows(version(read), export, server=muster_server)
        gaps = [gap.message for gap in report.gaps if gap.kind != "stranded"]
        assert not report.findings
        assert len(gaps) == len(expected)
        assert all(part in gap for part, gap in zip(expected, gaps, strict=True))


def test_deps_differ_wherever_they_hold_the_customer() -> None:
    holders: list[Callable[[Any], object]] = [
        Customer,
        Deps,
        lambda inner: {"customer": [inner]},
        lambda inner: Customer(inner).greet,
        lambda inner: functools.partial(print, inner),
        lambda inner: lambda: inner,
    ]
    for outer, inner in itertools.product(holders, repeat=2):
        ann, again, bob = (deps_digest(outer(inner(name))) for name in ("ann", "ann", "bob"))
        assert ann == again != bob
