"""Passes generated values through real steps, once() and undo, and compares what arrives in each run."""

import sys
import threading
from functools import partial
from pathlib import Path
from typing import Any

from hypothesis import Phase, given, settings

from muster import Agent, Client, Context, Flow, NonRetryable, Retry, TaskFailed, UnrecordableResult

sys.path.append(str(Path(__file__).parents[3] / "clients/python/tests"))
from values import NAMES, VALUES, described

agent = Agent("round-trip")
values: list[Any] = [{name: name} for name in NAMES]
values += [{"constructor": {"prototype": 1}}, {"output_blob": {"blob": "a", "size": 1, "sha256": "b"}}]
for _ in range(80):
    values[-1] = [values[-1]]
runs: list[list[Any]] = []
undone: dict[int, Any] = {}
all_undone = threading.Event()
calls: list[str] = []


@settings(derandomize=True, database=None, deadline=None, max_examples=150, phases=[Phase.generate])
@given(VALUES)
def generate(value: Any) -> None:
    values.append(value)


generate()
# Each value is a result of its own, or a part of one.
batches = [*values[::10], *(values[index : index + 20] for index in range(0, len(values), 20))]


def produce(index: int) -> Any:
    return batches[index]


def undo(index: int, value: Any) -> None:
    undone[index] = value
    if index == 0:
        all_undone.set()


def fail(index: int) -> None:
    raise LookupError(batches[index])


@agent.workflow(retry=Retry(max_attempts=2, base=0.01))
async def through_steps(flow: Flow) -> None:
    received = []
    for index in range(len(batches)):
        received.append(await flow.step(f"return {index}", produce, index, undo=partial(undo, index)))
        try:
            await flow.step(f"raise {index}", fail, index)
        except LookupError as error:
            received.append(error.args[0])
    await flow.step("settle", int)
    runs.append(received)
    raise RuntimeError("replay") if flow.context.attempt == 1 else NonRetryable("undo")


def connect() -> object:
    calls.append("connect")
    return object()


@agent.capability(retry=Retry(max_attempts=2, base=0.01))
async def through_once(context: Context) -> None:
    runs.append([await context.once(str(index), produce, index) for index in range(len(batches))])
    try:
        await context.once("connect", connect)
    except UnrecordableResult:
        calls.append("refused")
    if context.attempt == 1:
        raise RuntimeError("replay")


def check(received: list[Any], expected: list[Any]) -> None:
    for got, sent in zip(received, expected, strict=True):
        assert described(got) == described(sent), ascii((got, sent))


with agent, Client() as client:
    client.call("through_once")
    assert len(runs) == 2 and calls == ["connect", "refused", "refused"], calls
    while runs:
        check(runs.pop(), batches)
    try:
        client.call("through_steps")
    except TaskFailed as failure:
        assert "undo" in str(failure), failure
    all_undone.wait(30)
    assert len(runs) >= 2
    while runs:
        check(runs.pop(), [batch for batch in batches for _ in range(2)])
    check([undone[index] for index in range(len(batches))], batches)
print(f"{len(values)} values")
