"""Agents, workflows and a client for Muster."""

from ._agent import Agent
from ._client import AsyncClient, Client
from ._context import Context, Reservation, SyncContext, SyncReservation
from ._durable import Declined
from ._flow import Flow
from ._locks import Lock
from ._options import Retry, TaskOptions
from ._stream import Chunk, Reset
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
    "Chunk",
    "Client",
    "Context",
    "Decision",
    "Declined",
    "Flow",
    "Lock",
    "LockHeld",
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
    "WaitTimeout",
]
