"""Agents, workflows and a client for Muster."""

from ._agent import Agent
from ._client import AsyncClient, Client
from ._context import Context, Reservation, SyncContext, SyncReservation
from ._delivery import Event
from ._durable import Declined
from ._flow import Flow
from ._locks import Lock
from ._messaging import Gathered
from ._options import Breaker, Retry, TaskOptions, Unique
from ._stream import Chunk, Reset
from ._threads import Message
from ._votes import Ballot, Vote
from ._waits import Decision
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
    WaitTimeout,
)

__all__ = [
    "Agent",
    "AsyncClient",
    "Ballot",
    "Breaker",
    "Chunk",
    "Client",
    "Context",
    "Decision",
    "Declined",
    "Event",
    "Flow",
    "Gathered",
    "Lock",
    "LockHeld",
    "Message",
    "MusterError",
    "NonRetryable",
    "RateLimited",
    "Reservation",
    "Reset",
    "Retry",
    "RetryLater",
    "StepFailed",
    "Suspended",
    "SyncContext",
    "SyncReservation",
    "TaskCancelled",
    "TaskFailed",
    "TaskOptions",
    "Unique",
    "Vote",
    "WaitTimeout",
]
