"""The part of the client that finds tasks, explains them and retries them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal

from ._filters import ALL, filter_of
from ._paging import list_all
from ._time import instant
from ._transport import segment
from ._untrusted import MarkedTransport
from .errors import InvalidInput, MusterError

Status = Literal[
    "blocked",
    "scheduled",
    "limited",
    "ready",
    "dispatched",
    "running",
    "suspended",
    "retrying",
    "completed",
    "dead",
    "cancelled",
]


@dataclass(frozen=True)
class Approval:
    """A decision that a task waits for. Pass `task` and `key` to approve() or refuse()."""

    task: str
    key: str
    kind: Literal["start", "question", "tool", "budget", "untrusted"]
    question: str | None
    risk: float | None
    schema: Any
    """The JSON Schema of the data that the approver provides, or None."""
    since: datetime
    expires_at: datetime | None
    tenant: str | None
    labels: dict[str, str]
    rejected: str | None = None
    """Why the data of the last approval was rejected."""


@dataclass(frozen=True)
class Explanation:
    reason: str
    """A stable code, such as "no_agent_offers" or "blocked_on_approval"."""
    sentence: str
    hint: str | None
    facts: dict[str, Any]

    def __str__(self) -> str:
        return self.sentence


def _approval_of(item: Mapping[str, Any], question: Mapping[str, Any]) -> Approval:
    return Approval(
        task=item["id"],
        key=question["key"],
        kind=question["kind"],
        question=question.get("question"),
        risk=question.get("risk"),
        schema=question.get("schema"),
        since=datetime.fromisoformat(item["since"]),
        expires_at=datetime.fromisoformat(question["expires_at"]) if "expires_at" in question else None,
        tenant=item.get("tenant"),
        labels=item["labels"],
        rejected=question.get("rejected"),
    )


class Operating:
    _transport: MarkedTransport

    async def tasks(
        self,
        *,
        status: Status | Sequence[Status] | None = None,
        capability: str | None = None,
        labels: Mapping[str, str] = ALL,
        tenant: str = ALL,
        run: str = ALL,
        root: str = ALL,
        parent: str = ALL,
        source_id: str = ALL,
        since: datetime | None = None,
        until: datetime | None = None,
        limit: int | None = None,
    ) -> list[dict[str, Any]]:
        """The records of the tasks that match all filters, newest runs first. `limit` keeps only the first ones."""
        # An empty list would vanish from the query, and match every task.
        if status is not None and not status:
            return []
        return await list_all(
            self._transport,
            "/api/v1/tasks",
            limit,
            state=status if status is None or isinstance(status, str) else list(status),
            capability=capability,
            label=[f"{name}={value}" for name, value in (filter_of("labels", labels) or {}).items()],
            tenant=filter_of("tenant", tenant),
            run=filter_of("run", run),
            root=filter_of("root", root),
            parent=filter_of("parent", parent),
            source_id=filter_of("source_id", source_id),
            since=since and instant(since),
            until=until and instant(until),
        )

    async def approvals(self, *, tenant: str = ALL) -> list[Approval]:
        """The decisions that tasks wait for, longest waiting first."""
        items = await list_all(self._transport, "/api/v1/approvals/inbox", tenant=filter_of("tenant", tenant))
        return [_approval_of(item, each) for item in items if item["type"] == "task" for each in item["questions"]]

    async def why(self, task: str) -> Explanation:
        """Explains why a task is waiting, has failed or is still running."""
        found = await self._transport.call("GET", f"/api/v1/tasks/{segment(task)}/why")
        return Explanation(found["reason"], found["sentence"], found.get("hint"), found["facts"])

    async def retry(self, task: str) -> None:
        """Runs a dead task again under the same id, by replaying its dead letter. A workflow keeps its steps."""
        status = (await self._transport.call("GET", f"/api/v1/tasks/{segment(task)}"))["status"]
        if status != "dead":
            raise InvalidInput(f"Task '{task}' is {status}, and only a dead task can be retried.")
        replay = await self._transport.call("POST", "/api/v1/dead-letters/replay", {"select": {"task": task}})
        if replay["redriven"] > 0:
            return
        for refusal in replay["refused"]:
            raise MusterError(f"Task '{task}' cannot be retried: {refusal['why']}", code=refusal["code"])
        why = replay.get("why", "it has no dead letter")
        message = f"Task '{task}' was not retried: {why}. Next: muster task why {task}"
        raise MusterError(message, code="LETTER_NOT_FOUND", retryable=replay["coming"] > 0)
