"""A type reads a stored value once per task, and a retry asks again for an output that it has rejected."""

import itertools
import json
import random
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Annotated, Any

import httpx
import pydantic_ai
import pytest
from pydantic import AfterValidator, BaseModel, Field, SecretStr, create_model
from pydantic_ai.messages import ModelMessage, ModelResponse, ToolCallPart
from pydantic_ai.models.function import AgentInfo, FunctionModel

from muster import Agent, Context, Flow, NonRetryable
from muster._reading import read_stored
from muster._schema import schema_of
from muster.errors import InvalidInput
from muster.pydantic_ai import MusterDurability, idempotency_key
from muster.testing import World

numbers = itertools.count()
late: list[bool] = []


@pytest.fixture(autouse=True)
def _early() -> None:
    late.clear()


def _in_time(text: str) -> str:
    if late:
        raise ValueError("is too late")
    return text


InTime = Annotated[str, AfterValidator(_in_time)]


class Order(BaseModel):
    on: InTime
    id: int = Field(default_factory=lambda: next(numbers))


@dataclass
class Parcel:
    item: str
    id: int = field(default_factory=lambda: next(numbers))


def generated(chance: random.Random, depth: int = 0) -> tuple[dict[str, Any], dict[str, Any]]:
    """The fields of a model, and a stored value for it."""
    kinds: list[tuple[Any, Any, Any]] = [
        (str, ..., "text"),
        (InTime, ..., "text"),
        (Annotated[str, AfterValidator(lambda text: f"{text} {next(numbers)}")], ..., "text"),
        (Annotated[list[int], AfterValidator(lambda items: [] if late else items)], ..., [1, 2]),
        (int, Field(default_factory=lambda: next(numbers)), None),
        (datetime, Field(default_factory=lambda: datetime.min + timedelta(next(numbers))), None),
        (list[Parcel], ..., [{"item": "lamp"}, {"item": "desk", "id": 7}]),
        (dict[str, Parcel], ..., {"a": {"item": "lamp"}}),
    ]
    if depth < 2:
        fields, stored = generated(chance, depth + 1)
        kinds.append((create_model(f"Part{depth}", **fields), ..., stored))
    chosen = {f"f{i}": kind for i, kind in enumerate(chance.sample(kinds, 3))}
    return {name: kind[:2] for name, kind in chosen.items()}, {
        name: kind[2] for name, kind in chosen.items() if kind[2]
    }


def read(fields: dict[str, Any], stored: Any, first: Any = None) -> tuple[dict[str, Any], Any]:
    model: Any = create_model("Input", **fields)
    value, reading = read_stored(schema_of(model), stored, "It", first)
    return value.model_dump(), json.loads(json.dumps(reading))


@pytest.mark.parametrize("seed", range(30))
def test_a_generated_type_gives_its_first_result_again(seed: int) -> None:
    fields, stored = generated(random.Random(seed))
    first, reading = read(fields, stored)
    assert read(fields, stored, reading) == (first, reading)
    late.append(True)
    assert read({**fields, "gift": (bool, False)}, stored, reading)[0] == {**first, "gift": False}
    with pytest.raises(InvalidInput):
        read({**fields, "size": (int, ...)}, stored, reading)


def test_a_secret_is_not_recorded() -> None:
    fields = {"key": (SecretStr, "hunter2"), "id": (int, Field(default_factory=lambda: next(numbers)))}
    first, reading = read(fields, {"key": "hunter3"})
    assert "hunter" not in json.dumps(reading)
    assert read(fields, {"key": "hunter3"}, reading)[0] == first


def test_a_constant_default_needs_no_reading() -> None:
    assert (
        schema_of(create_model("Input", size=(int, 1), tags=(list[str], Field(default_factory=list)))).variation is None
    )


def test_a_workflow_and_its_compensation_see_the_same_values(muster_world: World) -> None:
    agent, seen, undone = Agent("shop"), [], []

    @agent.workflow
    async def order(flow: Flow, given: Order) -> None:
        message = await flow.receive("parcels", returns=Parcel)
        decision = await flow.approve("ship", returns=Order)
        values = (given, message, decision.data)
        seen.append(values)
        await flow.step("reserve", lambda: late.append(True), undo=lambda _: undone.append(values))
        await flow.sleep("wait", timedelta(days=1))
        raise NonRetryable("declined")

    muster_world.start(agent)
    task = muster_world.client.submit("order", {"on": "Monday"})
    muster_world.client.workflows.post(task, "parcels", {"item": "lamp"})
    muster_world.until(lambda: muster_world.client.approvals())
    muster_world.client.approve(task, key="ship", data={"on": "Friday"})
    muster_world.until(lambda: seen and muster_world.client.task(task)["status"] == "suspended")
    muster_world.advance(timedelta(days=1))
    muster_world.until(lambda: undone)
    assert len(seen) >= 3
    assert all(each == undone[0] for each in seen)


class Shipment(BaseModel):
    count: int
    parcel: Parcel
    id: int = Field(default_factory=lambda: next(numbers))


def test_an_edit_keeps_the_generated_defaults_of_a_workflow(muster_world: World) -> None:
    agent, seen, client = Agent("shop"), [], muster_world.client

    @agent.workflow
    async def ship(flow: Flow, given: Shipment) -> None:
        seen.append(given)
        await flow.step("charge", lambda: given.id)
        if given.count < 3:
            raise NonRetryable("too few")

    muster_world.start(agent)
    task = client.submit("ship", {"count": 1, "parcel": {"item": "lamp"}})
    letters = f"{muster_world.url}/api/v1/dead-letters"
    for count in (2, 3):
        [letter] = muster_world.until(lambda: httpx.get(letters, trust_env=False).json()["items"])
        edit = {"input": {"count": count, "parcel": {"item": "desk"}}}
        httpx.patch(f"{letters}/{letter['id']}", json=edit, trust_env=False).raise_for_status()
        client.retry(task)
    muster_world.result(task)
    assert seen[-1] == Shipment(count=3, parcel=Parcel("desk", seen[0].parcel.id), id=seen[0].id)


def test_the_retry_of_a_handler_has_the_same_input(muster_world: World) -> None:
    agent, seen = Agent("shop"), []

    @agent.capability
    async def order(given: Order, context: Context) -> None:
        seen.append(given)
        if not late:
            late.append(True)
            raise ConnectionError("down")

    muster_world.start(agent)
    muster_world.result(muster_world.client.submit("order", {"on": "Monday"}))
    assert seen == [seen[0]] * 2


class Rating(BaseModel):
    stars: int


@pytest.mark.parametrize("is_workflow", [True, False])
@pytest.mark.parametrize("rejects", ["type", "validator"])
def test_a_retry_asks_again_for_a_rejected_output(muster_world: World, is_workflow: bool, rejects: str) -> None:
    wrong = "many" if rejects == "type" else 9
    calls = [("look", {}), *[("final_result", {"stars": stars}) for stars in (wrong, wrong, wrong, 4)]]
    looks: list[int] = []

    async def answer(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        return ModelResponse([ToolCallPart(*calls.pop(0))])

    async def look() -> None:
        looks.append(1)

    critic = pydantic_ai.Agent(
        FunctionModel(answer), output_type=Rating, tools=[look], capabilities=[MusterDurability(key="rating")]
    )

    @critic.output_validator
    async def in_range(rating: Rating) -> Rating:
        if rating.stars > 5:
            raise pydantic_ai.ModelRetry("At most 5.")
        return rating

    async def rate() -> int:
        return (await critic.run("Rate it.")).output.stars

    agent = Agent("critic")
    (agent.workflow if is_workflow else agent.capability)("rate")(rate)
    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("rate")) == 4
    assert looks == [1]


@pytest.mark.parametrize("is_workflow", [True, False])
@pytest.mark.parametrize("has_sibling", [True, False])
def test_a_retry_recovers_from_exhausted_tool_retries(
    muster_world: World, is_workflow: bool, has_sibling: bool
) -> None:
    keys: list[tuple[str, int]] = []
    answers, looks = itertools.count(1), []

    async def answer(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        if len(keys) == 3:
            return ModelResponse([ToolCallPart("final_result", {"stars": 4})])
        sibling = [ToolCallPart("look", {})] if has_sibling else []
        return ModelResponse([ToolCallPart("pay", {"usd": next(answers)}), *sibling])

    async def look() -> None:
        looks.append(1)

    async def pay(usd: int) -> None:
        keys.append((idempotency_key(), usd))
        if len(keys) < 3:
            raise pydantic_ai.ModelRetry("Declined.")

    payer = pydantic_ai.Agent(
        FunctionModel(answer), output_type=Rating, tools=[pay, look], capabilities=[MusterDurability(key="pay")]
    )

    async def run() -> int:
        return (await payer.run("Pay.")).output.stars

    agent = Agent("payer")
    (agent.workflow if is_workflow else agent.capability)("run")(run)
    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("run")) == 4
    assert [usd for _, usd in keys] == ([1, 2, 2] if has_sibling else [1, 2, 3])
    assert len({key for key, _ in keys}) == len(set(keys)) == len({usd for _, usd in keys})
    assert len(looks) == (2 if has_sibling else 0)


def test_a_tool_gets_its_own_id_although_the_provider_reuses_one(muster_world: World) -> None:
    ids: list[str | None] = []

    async def answer(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        call = ("pay", {}) if len(messages) < 5 else ("final_result", {"stars": 4})
        return ModelResponse([ToolCallPart(*call, tool_call_id="call_0")])

    async def pay(ctx: pydantic_ai.RunContext[Any]) -> None:
        ids.append(ctx.tool_call_id)
        if len(ids) == 4:
            raise ConnectionError("down")

    payer = pydantic_ai.Agent(FunctionModel(answer), output_type=Rating, tools=[pay], capabilities=[MusterDurability()])
    agent = Agent("payer")

    @agent.workflow
    async def run(flow: Flow) -> None:
        await payer.run("Pay Ann.")
        await flow.approve("continue")
        await payer.run("Pay Bob.")

    muster_world.start(agent)
    task = muster_world.client.submit("run")
    muster_world.until(lambda: muster_world.client.task(task)["status"] == "suspended")
    muster_world.client.approve(task)
    muster_world.result(task)
    assert (ids[0], len(set(ids)), ids[4:]) == ("call_0", 4, [ids[3]])


@pytest.mark.parametrize("is_workflow", [True, False])
def test_the_approver_learns_why_a_validator_has_rejected_the_data(muster_world: World, is_workflow: bool) -> None:
    agent, client = Agent("shop"), muster_world.client

    async def in_workflow(flow: Flow) -> Any:
        return (await flow.approve("ship", returns=Order)).data.on

    async def in_handler(context: Context) -> Any:
        return (await context.approve("ship", returns=Order)).data.on

    agent.workflow("order")(in_workflow) if is_workflow else agent.capability("order")(in_handler)
    muster_world.start(agent)
    task = client.submit("order")
    late.append(True)
    muster_world.until(client.approvals)
    client.approve(task, data={"on": "Monday"})
    muster_world.until(lambda: client.approvals() and "is too late" in str(client.why(task)))
    assert "is too late" in str(client.approvals()[0].rejected)
    late.clear()
    client.approve(task, data={"on": "Friday"})
    assert muster_world.result(task) == "Friday"


@pytest.mark.parametrize("renew_keys", [True, False])
def test_renew_keys_gives_a_new_key_after_compensation(muster_world: World, renew_keys: bool) -> None:
    agent, keys = Agent("shop"), []

    @agent.workflow(renew_keys=renew_keys)
    async def provision(flow: Flow) -> None:
        await flow.step("book", lambda: "server", undo=lambda _: late.append(True))
        await flow.step("install", lambda: keys.append(flow.context.idempotency_key))
        if not late:
            raise NonRetryable("declined")

    muster_world.start(agent)
    task = muster_world.client.submit("provision")
    muster_world.until(lambda: late)
    muster_world.result(f"{task}.undo-1")
    muster_world.client.retry(task)
    muster_world.result(task)
    assert (len(keys), len(set(keys))) == (2, 2 if renew_keys else 1)


def test_a_failed_compensation_is_the_remedy_for_the_replay_of_its_workflow(muster_world: World) -> None:
    agent, client = Agent("shop"), muster_world.client

    def decline(*_: object) -> None:
        raise NonRetryable("declined")

    @agent.workflow
    async def provision(flow: Flow) -> None:
        await flow.step("book", lambda: "server", undo=decline)
        late.append(True)
        decline()

    muster_world.start(agent)
    task = client.submit("provision")
    muster_world.until(lambda: late and client.task(f"{task}.undo-1")["status"] == "dead")
    client.retry(task)
    muster_world.until(lambda: client.task(task)["status"] == "dead")
    assert client.why(task).hint == f"muster dlq replay {task}.undo-1"
