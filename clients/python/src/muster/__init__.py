"""Agents, workflows and a client for Muster."""

from ._agent import Agent
from ._client import AsyncClient, Client
from ._context import Context, Reservation, SyncContext, SyncReservation
from ._options import Retry, TaskOptions
from ._stream import Chunk, Reset
from .errors import MusterError, NonRetryable, RateLimited, RetryLater, Suspended, TaskCancelled, TaskFailed

__all__ = [
    "Agent",
    "AsyncClient",
    "Chunk",
    "Client",
    "Context",
    "MusterError",
    "NonRetryable",
    "RateLimited",
    "Reservation",
    "Reset",
    "Retry",
    "RetryLater",
    "Suspended",
    "SyncContext",
    "SyncReservation",
    "TaskCancelled",
    "TaskFailed",
    "TaskOptions",
]
