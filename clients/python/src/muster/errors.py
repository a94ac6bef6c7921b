"""Exceptions. Every error has a `code`; the codes that programs commonly handle have their own class."""

from collections.abc import Mapping
from typing import Any

from ._time import Duration, seconds


class MusterError(Exception):
    """An error from Muster. If it escapes a handler, the task is retried only if `retryable` is true."""

    code = "ERROR"
    retryable = False

    def __init__(
        self,
        message: str,
        *,
        code: str | None = None,
        retryable: bool | None = None,
        details: Mapping[str, Any] | None = None,
    ) -> None:
        super().__init__(message)
        self.details: Mapping[str, Any] = details or {}
        if code is not None:
            self.code = code
        if retryable is not None:
            self.retryable = retryable


class Suspended(BaseException):
    """The attempt has ended, and the task resumes later. Not an Exception, so `except Exception` lets it propagate."""


class NonRetryable(MusterError):
    """Raise this in a handler to fail the task without a retry."""

    code = "NOT_RETRYABLE"


class RetryLater(MusterError):
    """Raise this in a handler to fail the attempt, and to retry no sooner than `after`."""

    code = "RETRY_LATER"
    retryable = True

    def __init__(self, message: str, *, after: Duration | None = None, code: str | None = None) -> None:
        super().__init__(message, code=code)
        self.after = None if after is None else seconds(after)


class RateLimited(RetryLater):
    """Raise this in a handler if a provider throttles it. The task is deferred without using an attempt."""

    code = "PROVIDER_RATE_LIMITED"


class TaskFailed(MusterError):
    """The awaited task is dead. `details` has its `id`, the `reason` and its last `error`."""

    code = "TASK_DEAD"


class TaskCancelled(MusterError):
    """The task was cancelled."""

    code = "TASK_CANCELLED"


class StepFailed(MusterError):
    """The task of a workflow's step is dead or cancelled. `details` has the `step` and the id of the `task`."""

    code = "STEP_FAILED"


class NoDependencyResult(MusterError):
    """The task has no dependency with this key, or that dependency did not complete."""

    code = "NO_DEPENDENCY_RESULT"


class LockHeld(MusterError):
    """The lock did not become free in time."""

    code = "LOCK_HELD"
    retryable = True


class CircuitOpen(MusterError):
    """The breaker is open, so the call was not made. Let it propagate: the task waits without using an attempt."""

    code = "CIRCUIT_OPEN"
    retryable = True


class TaskNotFound(MusterError):
    """No task has this id, or its retention period has passed."""

    code = "TASK_NOT_FOUND"


class TaskTimeout(MusterError):
    """The attempt exceeded its time limit."""

    code = "TIMED_OUT"
    retryable = True


class WaitTimeout(MusterError, TimeoutError):
    """The caller stopped waiting. The work itself continues."""

    code = "WAIT_TIMEOUT"
    retryable = True


class InvalidInput(MusterError, ValueError):
    """A value does not match its schema or exceeds a limit."""

    code = "INVALID_INPUT"


class UnrecordableResult(InvalidInput):
    """The function of a step or of once() has returned a value that cannot be stored. It is not called again."""

    code = "RESULT_NOT_JSON"
    partial: Any = None
    """In the run that called the function: the stored form of the result for `undo`, without the refused parts."""


class InvalidConfig(MusterError):
    """A setting is missing or invalid."""

    code = "INVALID_CONFIG"


class LeaseLost(MusterError):
    """The task has ended or belongs to another attempt. The handler should stop."""

    code = "LEASE_LOST"


class BudgetSpent(MusterError):
    """The budget of the task's tree is spent."""

    code = "BUDGET_SPENT"


class AgentNotFound(MusterError):
    """The agent is not registered."""

    code = "AGENT_NOT_FOUND"


class AgentReplaced(MusterError):
    """Another process has registered with this agent's id."""

    code = "AGENT_REPLACED"


class NoAgentAvailable(MusterError):
    """No agent could take the request. Nothing was started."""

    code = "NO_AGENT_AVAILABLE"
    retryable = True


class RequestFailed(MusterError):
    """The agent failed the request, or was lost. `details` has the `code` of the cause and the `agent`."""

    code = "REQUEST_FAILED"


class RequestTimeout(MusterError, TimeoutError):
    """No reply arrived in time. The agent may still be working on the request."""

    code = "REQUEST_TIMEOUT"
    retryable = True


class Unauthenticated(MusterError):
    """The API key is missing or invalid."""

    code = "UNAUTHENTICATED"


class Forbidden(MusterError):
    """The API key does not allow the call."""

    code = "FORBIDDEN"


class ApiUnavailable(MusterError):
    """The API could not be reached. The call may have been applied."""

    code = "API_UNAVAILABLE"
    retryable = True


_BY_CODE = {kind.code: kind for kind in MusterError.__subclasses__() if kind is not RetryLater}
_BY_CODE[UnrecordableResult.code] = UnrecordableResult


def error_of(code: str, message: str, retryable: bool, details: Mapping[str, Any] | None = None) -> MusterError:
    """Creates the exception for an error code of the API."""
    return _BY_CODE.get(code, MusterError)(message, code=code, retryable=retryable, details=details)
