"""Reports the steps with `undo` that outlast their attempt. Compensation waits for that, and does not repeat them."""

import asyncio
from collections.abc import Sequence

from ._listing import Json
from ._loop import unobserved
from ._outcomes import has_returned, outcome_of
from ._step_state import Step
from ._transport import log
from ._turns import Turns
from .errors import LeaseLost, UnrecordableResult

_reports: set[asyncio.Task[None]] = set()


def report_when_ended(turns: Turns, steps: Sequence[Step]) -> None:
    """Returns immediately, since a thread may run for much longer."""
    with unobserved():
        report = asyncio.create_task(_report(turns, steps))
    _reports.add(report)
    report.add_done_callback(_reports.discard)


async def _report(turns: Turns, steps: Sequence[Step]) -> None:
    if tasks := [step.code.last.task for step in steps if step.code and step.code.last.task]:
        await asyncio.wait(tasks)
    try:
        await turns.report_interrupted(
            [{**step.command, "outcome": outcome} for step in steps if (outcome := _result_of(step)) is not None]
        )
    except LeaseLost:
        pass  # Another attempt has taken over.
    except Exception as error:
        log.warning("The end of step '%s' was not recorded: %r", steps[0].command["name"], error)


def _result_of(step: Step) -> Json | None:
    outcome: Json = step.command.get("outcome", {})
    if has_returned(outcome):
        return outcome
    if step.code is None or not step.code.last.result:
        return None
    try:
        return {"output": step.code.write(step.code.last.result[0])}
    except UnrecordableResult as error:
        return outcome_of(error, step.code)
