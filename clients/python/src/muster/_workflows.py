"""client.workflows: reads, pauses and forks workflows, and posts to their inboxes."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal

from . import _outbox
from ._blocking import Blocking, blocking
from ._codec import decode
from ._database import Transaction
from ._json import present
from ._paging import list_all
from ._transport import idempotent, segment
from ._untrusted import MarkedTransport


@dataclass(frozen=True)
class WorkflowStatus:
    id: str
    name: str
    phase: Literal["running", "waiting", "paused", "completed", "failed", "cancelled"]
    state: dict[str, Any]
    """The fields that flow.update() has set."""
    version: int
    """Increases with each change of `state`."""
    doing: list[str]
    """The names of the steps in progress. Between two steps, that of the most recent one."""
    started_at: datetime


@dataclass(frozen=True)
class StepRecord:
    """An entry in the timeline of a workflow."""

    number: int
    kind: str
    """Such as "step", "task", "approval", "sleep", "event", "update" or "undo"."""
    name: str | None
    at: datetime
    """When it ended."""
    stored_output: Any
    """The result as JSON, in which the values of a Python step may have type tags."""
    error: dict[str, Any] | None
    """The `code` and `message`, if it failed."""
    task: str | None
    """The task that the step submitted."""
    attempts: int | None

    @property
    def output(self) -> Any:
        """The result with its types. Raises InvalidInput if this process has not imported one of its classes."""
        return decode(self.stored_output, f"Step '{self.name}'") if self.kind == "step" else self.stored_output


def _status_of(record: Mapping[str, Any]) -> WorkflowStatus:
    return WorkflowStatus(
        id=record["workflow_id"],
        name=record["type"],
        phase=record.get("phase", record["status"]),
        state=record["state"],
        version=record["version"],
        doing=[step["name"] for step in record["doing"]],
        started_at=datetime.fromisoformat(record["started_at"]),
    )


def _step_of(record: Mapping[str, Any]) -> StepRecord:
    return StepRecord(
        number=record["number"],
        kind=record["kind"],
        name=record.get("name"),
        at=datetime.fromisoformat(record["at"]),
        stored_output=record.get("output"),
        error=record.get("error"),
        task=record.get("task"),
        attempts=record.get("attempts"),
    )


def _path(workflow: str, rest: str = "") -> str:
    return f"/api/v1/workflows/{segment(workflow)}{rest}"


class Workflows:
    def __init__(self, transport: MarkedTransport) -> None:
        self._transport = transport

    async def get(self, workflow: str) -> WorkflowStatus:
        """The phase of a workflow, and the state that it has set with flow.update()."""
        return _status_of(await self._transport.call("GET", _path(workflow)))

    async def steps(self, workflow: str) -> list[StepRecord]:
        """The steps that have ended, oldest first."""
        steps = []
        for record in await list_all(self._transport, _path(workflow, "/steps")):
            if "output_blob" in record:
                record = await self._transport.call("GET", _path(workflow, f"/steps/{record['number']}"))
            steps.append(_step_of(record))
        return steps

    async def post(
        self,
        workflow: str,
        inbox: str,
        data: object = None,
        *,
        idempotency_key: str | None = None,
        transaction: Transaction | None = None,
    ) -> None:
        """Posts a message for flow.receive(). Calls with the same `idempotency_key` post one message.

        With `transaction`, see AsyncClient.submit().
        """
        if transaction is not None:
            row = _outbox.message_row(self._transport, workflow, data, inbox=inbox, key=idempotency_key)
            return await _outbox.insert(transaction, row)
        body, headers = present(inbox=inbox, data=data), idempotent(idempotency_key)
        await self._transport.call("POST", _path(workflow, "/messages"), body, headers=headers)

    async def post_or_start(
        self,
        name: str,
        key: str,
        inbox: str,
        data: object = None,
        *,
        input: object = None,
        tenant: str | None = None,
        labels: Mapping[str, str] | None = None,
        budget: Mapping[str, float] | None = None,
        on_budget_spent: Literal["fail", "ask"] | None = None,
        idempotency_key: str | None = None,
    ) -> str:
        """Posts to the running workflow with this name and `key`, or starts one with `input`. Returns its id."""
        start = present(input=input, tenant=tenant, labels=labels, budget=budget, on_budget_spent=on_budget_spent)
        body = present(type=name, key=key, inbox=inbox, data=data, **start)
        posted = await self._transport.call("POST", "/api/v1/conversations", body, headers=idempotent(idempotency_key))
        return str(posted["workflow_id"])

    async def fork(
        self,
        workflow: str,
        step: str | int,
        *,
        version: str | None = None,
        budget: Mapping[str, float] | None = None,
        on_budget_spent: Literal["fail", "ask"] | None = None,
        idempotency_key: str | None = None,
    ) -> str:
        """Starts a new workflow that keeps the steps up to `step`, and runs the later ones again. Returns its id."""
        body = present(step=step, version=version, budget=budget, on_budget_spent=on_budget_spent)
        path, headers = _path(workflow, "/forks"), idempotent(idempotency_key)
        return str((await self._transport.call("POST", path, body, headers=headers))["workflow_id"])

    async def pause(self, workflow: str) -> WorkflowStatus:
        """Pauses a workflow before its next step."""
        return _status_of(await self._transport.call("POST", _path(workflow, "/pause")))

    async def resume(self, workflow: str) -> WorkflowStatus:
        return _status_of(await self._transport.call("POST", _path(workflow, "/resume")))


class SyncWorkflows(Blocking[Workflows]):
    get = blocking(Workflows.get)
    steps = blocking(Workflows.steps)
    post_or_start = blocking(Workflows.post_or_start)
    fork = blocking(Workflows.fork)
    pause = blocking(Workflows.pause)
    resume = blocking(Workflows.resume)

    def post(
        self,
        workflow: str,
        inbox: str,
        data: object = None,
        *,
        idempotency_key: str | None = None,
        transaction: Transaction | None = None,
    ) -> None:
        """See Workflows.post()."""
        if transaction is None:
            return self._wait(self._inner.post(workflow, inbox, data, idempotency_key=idempotency_key))
        row = _outbox.message_row(self._inner._transport, workflow, data, inbox=inbox, key=idempotency_key)
        _outbox.insert_blocking(transaction, row)
