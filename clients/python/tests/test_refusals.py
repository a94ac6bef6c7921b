"""A value that storage would change, an unknown option and a long list never give a wrong result."""

from dataclasses import dataclass
from typing import Any

import pytest

from muster import Agent, Flow, TaskFailed
from muster.errors import InvalidInput
from muster.testing import World

agent = Agent("shop")

ALTERED: dict[str, tuple[object, str]] = {
    "set": ({"a"}, "a set"),
    "nan": (float("nan"), "the number nan"),
    "bytes": (b"a", "a value of type bytes"),
    "key": ({1: "a"}, "the key 1, which is no string"),
    "none": ({None: "a"}, "the key None, which is no string"),
    "tuple": ({(1, 2): "a"}, r"the key \(1, 2\), which is no string"),
    "object": (object(), "a value of type object"),
    "generator": ((n for n in (1, 2)), "a value of type generator"),
}


@dataclass
class Order:
    tags: set[str]
    prices: dict[int, float]
    extra: Any = None


@agent.capability
def produce(kind: str) -> dict[str, Any]:
    return {"rows": [0, {"cell": ALTERED[kind][0]}]}


@agent.capability
def inspect_order(order: Order) -> bool:
    return order == Order({"a"}, {1: 2.5})


@agent.workflow
async def delegate(flow: Flow) -> None:
    await flow.task("produce", "produce", {"kind": {"a"}})


@agent.workflow
async def charge(flow: Flow) -> None:
    await flow.step("charge", int, retries=3)  # type: ignore[call-overload]


@pytest.mark.parametrize("kind", ALTERED)
def test_an_altered_value_is_refused_with_its_path_and_without_a_retry(muster_world: World, kind: str) -> None:
    value, problem = ALTERED[kind]
    with pytest.raises(InvalidInput, match=rf"at parameters\.rows\[0\], it contains {problem}"):
        muster_world.client.submit("produce", {"rows": [value]})
    muster_world.start(agent)
    task = muster_world.client.submit("produce", {"kind": kind})
    with pytest.raises(TaskFailed, match=rf"at rows\[1\]\.cell, it contains {problem}"):
        muster_world.result(task)
    assert muster_world.client.task(task)["attempt"] == 1


def test_the_input_of_a_step_is_refused(muster_world: World) -> None:
    muster_world.start(agent)
    with pytest.raises(TaskFailed, match=r"at parameters\.kind, it contains a set"):
        muster_world.result(muster_world.client.submit("delegate"))


def test_only_an_annotated_field_may_have_a_set_or_other_keys(muster_world: World) -> None:
    muster_world.start(agent)
    assert muster_world.result(muster_world.client.submit("inspect_order", Order({"a"}, {1: 2.5}))) is True
    with pytest.raises(InvalidInput, match=r"at parameters\.extra, it contains a set"):
        muster_world.client.submit("inspect_order", Order(set(), {}, {"a"}))


def test_an_unknown_option_is_refused_with_the_nearest_name(muster_world: World) -> None:
    client: Any = muster_world.client
    with pytest.raises(TypeError, match="Did you mean 'priority'"):
        client.submit("produce", prio="high")
    with pytest.raises(TypeError, match="Did you mean 'labels'"):
        client.tasks(label={"a": "b"})
    muster_world.start(agent)
    with pytest.raises(TaskFailed, match=r"Unknown option 'retries'\. Did you mean 'retry'"):
        muster_world.result(client.submit("charge"))


def test_a_cancellation_cannot_spare_descendants(muster_world: World) -> None:
    client: Any = muster_world.client
    with pytest.raises(InvalidInput, match="detached=True"):
        client.cancel(client.submit("idle"), tree=False)


def test_a_list_without_a_limit_is_complete(muster_world: World) -> None:
    tasks = muster_world.client.submit_many("idle", [{}] * 150)
    assert {task["id"] for task in muster_world.client.tasks(capability="idle")} == set(tasks)
