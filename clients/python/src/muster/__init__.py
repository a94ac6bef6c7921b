"""Agents, workflows and a client for Muster."""

from ._agent import Agent
from ._client import AsyncClient, Client
from ._context import Context, Reservation, SyncContext, SyncReservation
from ._database import DatabaseAdapter
from ._durable import Declined
from ._flow import Flow
from ._limits import Limit
from ._locks import Lock
from ._messaging import Gathered
from ._middleware import HandlerCall, HandlerOutcome
from ._operating import Approval, Explanation
from ._options import Breaker, Retry, TaskOptions, Unique
from ._recent import RecentOutcome, describe_outcomes
from ._schedules import Schedule
from ._stream import Chunk, Reset
from ._subscription import Event
from ._threads import Message
from ._votes import Ballot, Vote
from ._waits import Decision
from ._workflows import StepRecord, WorkflowStatus
from .errors import (
    LockHeld,
    MusterError,
    NonRetryable,
    RateLimited,
    RetryLater,
    StepFailed,
    Suspended,
    TaskCancelled,
    TaskFailed,
    UnrecordableResult,
    WaitTimeout,
)

__all__ = [
    "Agent",
    "Approval",
    "AsyncClient",
    "Ballot",
    "Breaker",
    "Chunk",
    "Client",
    "Context",
    "DatabaseAdapter",
    "Decision",
    "Declined",
    "Event",
    "Explanation",
    "Flow",
    "Gathered",
    "HandlerCall",
    "HandlerOutcome",
    "Limit",
    "Lock",
    "LockHeld",
    "Message",
    "MusterError",
    "NonRetryable",
    "RateLimited",
    "RecentOutcome",
    "Reservation",
    "Reset",
    "Retry",
    "RetryLater",
    "Schedule",
    "StepFailed",
    "StepRecord",
    "Suspended",
    "SyncContext",
    "SyncReservation",
    "TaskCancelled",
    "TaskFailed",
    "TaskOptions",
    "Unique",
    "UnrecordableResult",
    "Vote",
    "WaitTimeout",
    "WorkflowStatus",
    "describe_outcomes",
]
