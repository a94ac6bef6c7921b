"""The waiting steps that workflows and handlers share. A handler's steps are named '#<kind>:<key>' in the history."""

import asyncio
import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal

from ._attempt import is_exact
from ._json import dumps, present
from ._options import TaskOptions, task_body
from ._schema import schema_of
from ._step_code import Code, Placeholder, reader
from ._steps import Json, Steps
from ._time import Duration, instant, seconds
from .errors import InvalidInput

MAX_CONCURRENCY = 1000


@dataclass(frozen=True)
class Decision:
    """How an approval ended. It is true only if it was approved."""

    outcome: Literal["approved", "refused", "expired"]
    at: datetime
    by: str | None = None
    comment: str | None = None
    """The note of an approval, or the reason for a refusal."""
    data: Any = None
    """What the approver provided, as the type given in `returns`."""

    def __bool__(self) -> bool:
        return self.outcome == "approved"


def optional_seconds(duration: Duration | None) -> float | None:
    return None if duration is None else seconds(duration)


def snapshot(value: object, name: str) -> Any:
    """The code may change an argument while its step is open."""
    return json.loads(dumps(value, f"An argument of step '{name}'", is_exact=is_exact()))


def task_command(name: str, label: str, capability: str, input: object, options: TaskOptions) -> Json:
    if refused := options.keys() & {"budget", "on_budget_spent", "parent"}:
        raise InvalidInput(f"Step '{label}' cannot have the option '{min(refused)}': its task belongs to this tree.")
    if "unique" in options:
        raise InvalidInput(f"Step '{label}' cannot have the option 'unique'. Next: use client.submit().")
    return {
        "kind": "task",
        "name": name,
        "task": snapshot({**task_body(capability, input, options), "step": label}, label),
    }


def undo_of(
    name: str, undo: Callable[[Any], object] | None, read: Callable[[Any], Any]
) -> Callable[[Any], Code] | None:
    """The result of `undo` is ignored, so it need not be JSON."""
    if undo is None:
        return None
    return lambda output: Code(f"undo {name}", undo, [read(output)], has_result=False)


async def run_tasks(steps: Steps, commands: Iterable[Json], group: str, returns: Any, concurrency: int) -> list[Any]:
    """Waits for all tasks, then raises the error of the first that has failed."""
    if not 1 <= concurrency <= MAX_CONCURRENCY:
        raise InvalidInput(f"The concurrency of '{group}' must be between 1 and {MAX_CONCURRENCY}.")
    read = reader(returns, group)
    listed = list(commands)
    pending = iter(enumerate(listed))
    completions: dict[int, Json] = {}

    async def work() -> None:
        for index, command in pending:
            completions[index] = await steps.begin({**command, "group": group})

    await asyncio.gather(*(work() for _ in listed[:concurrency]))
    return [steps.watch(each["name"], read(steps.output_of(completions[i]))) for i, each in enumerate(listed)]


async def sleep(steps: Steps, name: str, until: Duration | datetime) -> None:
    when = instant(until) if isinstance(until, datetime) else max(0, seconds(until))
    steps.output_of(await steps.begin({"kind": "sleep", "name": name, "until": when}))


async def approve(
    steps: Steps, name: str, key: str, question: str | None, risk: float | None, timeout: Duration | None, returns: Any
) -> Decision:
    schema = None if returns is None else schema_of(returns).json
    asked = present(question=question, risk=risk, schema=schema, expires_seconds=optional_seconds(timeout))
    decision = steps.output_of(await steps.begin({"kind": "approval", "name": name, "key": key, **asked}))
    if isinstance(decision, Placeholder):
        return Decision("approved", datetime.now(), data=decision)
    data = decision.get("data")
    if returns is not None and decision["outcome"] == "approved":
        try:
            data = await steps.readings.reader(returns, key)(data)
        except InvalidInput as error:
            # The API checks only the JSON Schema. If the code does not handle this error, the approver is asked again.
            steps.rejections.append((error, [name]))
            raise
    at = datetime.fromisoformat(decision["at"].replace("Z", "+00:00"))
    return Decision(decision["outcome"], at, decision.get("by"), decision.get("comment"), data)
