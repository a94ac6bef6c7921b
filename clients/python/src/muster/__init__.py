"""Agents, workflows and a client for Muster."""

from ._agent import Agent
from ._client import AsyncClient, Client
from ._context import Context, Reservation, SyncContext, SyncReservation
from ._delivery import Event
from ._messaging import Gathered
from ._options import Retry, TaskOptions
from ._stream import Chunk, Discard
from ._threads import Message
from ._votes import Ballot, Vote
from .errors import MusterError, NonRetryable, RateLimited, RetryLater, Suspended, TaskCancelled, TaskFailed

__all__ = [
    "Agent",
    "AsyncClient",
    "Ballot",
    "Chunk",
    "Client",
    "Context",
    "Discard",
    "Event",
    "Gathered",
    "Message",
    "MusterError",
    "NonRetryable",
    "RateLimited",
    "Reservation",
    "Retry",
    "RetryLater",
    "Suspended",
    "SyncContext",
    "SyncReservation",
    "TaskCancelled",
    "TaskFailed",
    "TaskOptions",
    "Vote",
]
