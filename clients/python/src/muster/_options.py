"""The options of a task, and their form in the API."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal, TypedDict

from ._json import present
from ._time import Duration, instant, milliseconds, seconds
from .errors import InvalidInput


@dataclass(frozen=True, kw_only=True)
class Retry:
    """A retry policy. `retry_on` and `never_retry` list error codes or exception classes, with their subclasses."""

    max_attempts: int | None = None
    base: Duration | None = None
    factor: float | None = None
    cap: Duration | None = None
    retry_on: Sequence[str | type[BaseException]] = ()
    never_retry: Sequence[str | type[BaseException]] = ()

    def to_json(self) -> dict[str, Any]:
        return present(
            max_attempts=self.max_attempts,
            base_ms=None if self.base is None else milliseconds(self.base),
            factor=self.factor,
            cap_ms=None if self.cap is None else milliseconds(self.cap),
            retry_on=[code_of(error) for error in self.retry_on] or None,
            never_retry=[code_of(error) for error in self.never_retry] or None,
        )


def code_of(error: str | type) -> str:
    """The name by which retry policies know an exception class."""
    if isinstance(error, str):
        return error
    code = getattr(error, "code", None)
    return code if isinstance(code, str) and code else error.__name__


class TaskOptions(TypedDict, total=False):
    """The keyword arguments of a submission."""

    priority: Literal["P0", "P1", "P2", "P3", "critical", "high", "medium", "low"]
    timeout: Duration
    """The time limit of each attempt."""
    retry: Retry
    not_before: datetime | Duration
    deadline: datetime | Duration
    requires_approval: bool
    assigned_to: str
    limits: Sequence[str]
    locks: Sequence[str]
    tenant: str
    order_key: str
    labels: Mapping[str, str]
    budget: Mapping[str, float]
    on_budget_spent: Literal["fail", "ask"]
    parent: str
    detached: bool


def require_repeatable(options: TaskOptions, idempotency_key: str | None) -> None:
    """A duration from now is another time in each submission, so the API would refuse the key when it is repeated."""
    for name in ("not_before", "deadline"):
        if idempotency_key and not isinstance(options.get(name), datetime | None):
            raise InvalidInput(f"With an idempotency key, '{name}' must be the same each time. Next: pass a datetime.")


def task_body(capability: str, input: object, options: TaskOptions) -> dict[str, Any]:
    """Raises TypeError for an unknown option."""
    if unknown := options.keys() - TaskOptions.__optional_keys__:
        raise TypeError(f"Unknown option '{min(unknown)}'. The options are: {', '.join(TaskOptions.__annotations__)}.")
    body = present(capability=capability, parameters=input, **options)
    timeout, approval = body.pop("timeout", None), body.pop("requires_approval", None)
    if constraints := present(timeout=None if timeout is None else seconds(timeout), requires_approval=approval):
        body["constraints"] = constraints
    if "retry" in body:
        body["retry"] = body["retry"].to_json()
    if "not_before" in body:
        body["not_before"] = instant(body["not_before"])
    if "deadline" in body:
        body["deadline_at"] = instant(body.pop("deadline"))
    return body
