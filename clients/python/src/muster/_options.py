"""The options of tasks and capabilities, and their form in the API."""

import functools
import logging
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import datetime, timedelta
from typing import Any, Literal, TypedDict

from ._json import present
from ._time import Duration, instant, milliseconds, seconds
from ._unknown_options import refuse_unknown


@dataclass(frozen=True, kw_only=True)
class Retry:
    """A retry policy. `retry_on` and `never_retry` list error codes or exception classes, with their subclasses."""

    max_attempts: int | None = None
    base: Duration | None = None
    factor: float | None = None
    cap: Duration | None = None
    retry_on: Sequence[str | type[BaseException]] = ()
    never_retry: Sequence[str | type[BaseException]] = ()
    max_rate_limited: int | None = None
    """How many rate-limit responses cost no attempt."""
    max_outage: Duration | None = None
    """How long an outage of a service costs no attempts. By default, an hour."""
    pause_limit: str | None = None
    """The limit to pause after a rate-limit response."""

    def to_json(self) -> dict[str, Any]:
        return present(
            max_attempts=self.max_attempts,
            base_ms=optional_ms(self.base),
            factor=self.factor,
            cap_ms=optional_ms(self.cap),
            retry_on=[code_of(error) for error in self.retry_on] or None,
            never_retry=[code_of(error) for error in self.never_retry] or None,
            max_rate_limited=self.max_rate_limited,
            max_outage_ms=optional_ms(self.max_outage),
            pause_limit=self.pause_limit,
        )


@dataclass(frozen=True, kw_only=True)
class Breaker:
    """Stops a capability or calls for `open_for` once `percent` of at least `volume` in `window` have failed.

    The pause grows with each failed probe, up to `max_open_for`. The errors in `ignore` do not count as failures.
    """

    window: Duration | None = None
    volume: int | None = None
    percent: float | None = None
    open_for: Duration | None = None
    max_open_for: Duration | None = None
    ignore: Sequence[str | type[BaseException]] = ()

    def to_json(self) -> dict[str, Any]:
        return present(
            window_ms=optional_ms(self.window),
            volume=self.volume,
            percent=self.percent,
            open_ms=optional_ms(self.open_for),
            max_open_ms=optional_ms(self.max_open_for),
            ignore=[code_of(error) for error in self.ignore] or None,
        )


@dataclass(frozen=True)
class Unique:
    """While a task of the capability holds `key`, a submission with the same key returns that task.

    With `debounce`, each submission replaces the input and defers the start, by at most `max_wait` in total.
    With `replace`, a submission cancels that task with its descendants, and starts once their code has returned.
    """

    key: str
    _: KW_ONLY
    hold: Literal["until_started", "until_finished"] | Duration | None = None
    """How long the task holds the key. By default, until it has finished."""
    debounce: Duration | None = None
    max_wait: Duration | None = None
    replace: bool = False

    def to_json(self) -> dict[str, Any]:
        hold = seconds(self.hold) if isinstance(self.hold, timedelta) else self.hold
        delays = {"debounce_ms": optional_ms(self.debounce), "max_wait_ms": optional_ms(self.max_wait)}
        return present(key=self.key, **{"for": hold}, **delays, replace=self.replace or None)


def optional_ms(duration: Duration | None) -> int | None:
    return None if duration is None else milliseconds(duration)


def code_of(error: str | type) -> str:
    """The name by which retry policies know an exception class."""
    if isinstance(error, str):
        return error
    code = getattr(error, "code", None)
    return code if isinstance(code, str) and code else error.__name__


class RecurringOptions(TypedDict, total=False):
    """The options that the tasks of a schedule can have."""

    priority: Literal["P0", "P1", "P2", "P3", "critical", "high", "medium", "low"]
    timeout: Duration
    """The time limit of each attempt."""
    expiration: Duration
    """The task never starts after it has waited this long, counted from the end of its dependencies and its delay."""
    retry: Retry
    requires_approval: bool
    risk: float
    """From 0 to 1. Rules of autonomy use it to decide the approval."""
    assigned_to: str
    requires: Sequence[str]
    """The task runs only on an agent that has all of these tags, and waits while there is none."""
    route: Literal["queue", "least-connections"]
    limits: Sequence[str]
    locks: Sequence[str]
    tenant: str
    order_key: str
    labels: Mapping[str, str]
    budget: Mapping[str, float]
    on_budget_spent: Literal["fail", "ask"]


class TaskOptions(RecurringOptions, total=False):
    """The keyword arguments of a submission."""

    not_before: datetime | Duration
    """A duration counts from the first submission, on the clock of Redis."""
    deadline: datetime | Duration
    """A duration counts from the first submission, and includes any delay."""
    parent: str
    detached: bool
    unique: str | Unique
    """A string is short for `Unique(key)`."""


_TIMES = (("not_before", "not_before", "delay_ms"), ("deadline", "deadline_at", "deadline_ms"))
"""Each option, with its field for a datetime and for a duration."""


@functools.lru_cache(maxsize=100)
def _warn_of_unit(unit: str) -> None:
    message = "Model calls are charged in usd and tokens, so '%s' limits only what handlers report in it."
    logging.getLogger("muster").warning(message, unit)


def task_body(capability: str, input: object, options: RecurringOptions, known: type = TaskOptions) -> dict[str, Any]:
    """Raises TypeError for an unknown option."""
    refuse_unknown(options, known.__annotations__)
    return to_fields(present(capability=capability, parameters=input, **options))


def to_fields(given: Mapping[str, Any]) -> dict[str, Any]:
    """Converts the options of a task or a run. Values that already have the form of the HTTP API are unchanged."""
    body = present(**given)
    for unit in body.get("budget") or ():
        if unit not in ("usd", "tokens"):
            _warn_of_unit(unit)
    if "timeout" in body:
        body["timeout"] = seconds(body["timeout"])
    if "expiration" in body:
        body["expiration_ms"] = milliseconds(body.pop("expiration"))
    if constraints := {name: body.pop(name) for name in ("timeout", "requires_approval", "risk") if name in body}:
        body["constraints"] = {**body.get("constraints", {}), **constraints}
    if isinstance(unique := body.get("unique"), str | Unique):
        body["unique"] = (Unique(unique) if isinstance(unique, str) else unique).to_json()
    if isinstance(body.get("retry"), Retry):
        body["retry"] = body["retry"].to_json()
    for option, time, duration in _TIMES:
        if isinstance(when := body.pop(option, None), datetime):
            body[time] = instant(when)
        elif isinstance(when, str):
            body[time] = when
        elif when is not None:
            body[duration] = max(0, milliseconds(when))
    return body
