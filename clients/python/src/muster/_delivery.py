"""Delivers events, thread messages and votes to an agent's handlers, at least once."""

from __future__ import annotations

import asyncio
import functools
import inspect
import math
import re
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, TypeVar, get_args, get_origin

from ._blocking import Blocking
from ._client import AsyncClient, Client
from ._hints import hints_of
from ._jobs import Jobs
from ._schema import schema_of
from ._session import Session, survive
from ._signature import call_function, is_async
from ._threads import Message, message_of
from ._time import parse_instant
from ._transport import log, segment
from ._untrusted import Delivery
from ._votes import vote_of
from .errors import MusterError

T = TypeVar("T")

_WAIT = 30
_ACK = 60
_EVENT_RETRY = 1
_RETRY = 30
_MAX_SKIPPED = 10_000


@dataclass(frozen=True)
class Event(Generic[T]):
    topic: str
    data: T
    """What was published. For Muster's own events, their fields."""
    at: datetime
    by: str | None
    """The publisher, if it used the HTTP API."""


class Handler:
    """A function of one value, and optionally a client that acts as the agent. A `def` runs in a thread."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self.function = function
        self.name = function.__name__
        hints = hints_of(function, (AsyncClient, Client, Event))
        self._is_async = is_async(function, Client in hints.values())
        names = list(inspect.signature(function).parameters)
        client = AsyncClient if self._is_async else Client
        if len(names) not in (1, 2) or any(hints.get(name, client) is not client for name in names[1:]):
            raise TypeError(f"'{self.name}' must take one value, and optionally a {client.__name__} after it.")
        self.hint = hints.get(names[0], Any)
        self._takes_client = len(names) == 2

    async def __call__(self, value: object, client: AsyncClient) -> Any:
        given = client if self._is_async else Client._within(Blocking(client, asyncio.get_running_loop()), client)
        bound = functools.partial(self.function, value, *([given] if self._takes_client else []))
        return await call_function(bound, inspect.iscoroutinefunction(self.function))


class Subscription:
    def __init__(self, handler: Handler, pattern: str, name: str, shared: bool, concurrency: int) -> None:
        if not 1 <= concurrency <= 32:
            raise ValueError("The concurrency of a subscription must be between 1 and 32.")
        self.name = name
        self._handler = handler
        self._pattern = pattern
        self._shared = shared
        wildcards = {"*": r"\.[^.]+", "#": r"(?:\.[^.]+)*"}
        self._topics = re.compile("".join(wildcards.get(word, re.escape(f".{word}")) for word in pattern.split(".")))
        self._concurrency = concurrency
        self._takes_event = (get_origin(handler.hint) or handler.hint) is Event
        self._data = schema_of((*get_args(handler.hint), Any)[0] if self._takes_event else handler.hint)

    async def create(self, session: Session) -> None:
        await session.transport.call("PUT", self._path(session), {"pattern": self._pattern, "shared": self._shared})

    def _path(self, session: Session) -> str:
        return f"{session.path}/subscriptions/{segment(self.name)}"

    async def run(self, session: Session, jobs: Jobs) -> None:
        running: set[asyncio.Task[None]] = set()
        while True:
            running = {job for job in running if not job.done()}
            if (free := self._concurrency - len(running)) == 0:
                await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
                continue
            body = {"shared": self._shared, "max": free, "wait_seconds": _WAIT, "ack_seconds": _ACK}
            try:
                answer = await session.transport.call("POST", f"{self._path(session)}/claim", body, wait=_WAIT)
            except MusterError as error:
                await (self.create(session) if error.code == "SUBSCRIPTION_NOT_FOUND" else survive(error))
                continue
            running.update(jobs.start(self._deliver(session, **claimed)) for claimed in answer["events"])

    async def _deliver(self, session: Session, receipt: str, event: Mapping[str, Any]) -> None:
        async def acknowledge(outcome: str, retry_for: float = _ACK / 3) -> None:
            body = {"receipts": [receipt], "outcome": outcome}
            await session.transport.call("POST", f"{session.path}/events/ack", body, retry_for=retry_for)

        handling = asyncio.create_task(self._handle(session, event))
        try:
            while not (await asyncio.wait([handling], timeout=_ACK / 3))[0]:
                with suppress(MusterError):  # The transport has logged it. The event may be delivered twice.
                    await acknowledge("working")
        except asyncio.CancelledError:
            handling.cancel()
            await acknowledge("released", 0)
            raise
        await acknowledge(handling.result())

    async def _handle(self, session: Session, event: Mapping[str, Any]) -> str:
        # Muster's own events have no data, and pass on no tenant: its spent budget would stop an alert about it.
        Delivery(event if "data" in event else {**event, "tenant": None}, session.defaults).enter()
        # Some of Muster's own events have other names.
        names = (event.get("event_type"), f"agent.{event.get('event_type')}")
        topic = self._pattern if self._pattern in names else event["event"]
        # The broker keeps the patterns of earlier versions of the handler. A group's other members may still need them.
        if not self._shared and not self._topics.fullmatch(f".{topic}"):
            return "done"
        fields = {name: value for name, value in event.items() if name not in ("event", "at", "source")}
        try:
            is_published = "data" in fields or fields.keys() <= {"root"}
            data = self._data.parse(fields.get("data") if is_published else fields, f"The event '{topic}'")
            value = Event(topic, data, parse_instant(event["at"]), event.get("by") if is_published else None)
            await self._handler(value if self._takes_event else data, _client(session))
        except Exception as error:
            log.warning("'%s' failed on the event '%s'.", self._handler.name, topic, exc_info=error)
            await asyncio.sleep(_EVENT_RETRY)
            return "failed"
        return "done"


class _Pending:
    """Polls for the agent's unread messages or open votes, and omits those that are not due. Only one replica does."""

    def __init__(self, session: Session, kind: str) -> None:
        self._session = session
        self._kind = kind
        self._due: dict[str, float] = {}

    def skip(self, id: str, seconds: float) -> None:
        self._due[id] = time.monotonic() + seconds

    async def next(self) -> list[Mapping[str, Any]]:
        await self._session.is_first.wait()
        now = time.monotonic()
        self._due = {id: due for id, due in self._due.items() if due > now}
        wait = min(_WAIT, min(self._due.values(), default=math.inf) - now)
        body = {"except": list(self._due)[-_MAX_SKIPPED:], "wait_seconds": wait}
        path = f"{self._session.path}/{self._kind}/wait"
        try:
            return list((await self._session.transport.call("POST", path, body, wait=wait))[self._kind])
        except MusterError as error:
            await survive(error)
            return []


async def receive_messages(handler: Handler, session: Session, jobs: Jobs) -> None:
    """Delivers one message at a time."""
    pending, client = _Pending(session, "messages"), _client(session)

    async def reply(message: Message, text: str) -> None:
        key = f"reply/{session.agent_id}/{message.id}"
        try:
            await client.threads.send(message.thread, text, to=message.sender, idempotency_key=key)
        except MusterError as error:
            # A conflict means that an earlier delivery has replied.
            if error.code in ("THREAD_CLOSED", "THREAD_FULL"):
                log.warning("The reply to message '%s' was not sent: %s", message.id, error)
            elif error.code != "IDEMPOTENCY_CONFLICT":
                raise

    async def deliver(record: Mapping[str, Any]) -> None:
        Delivery(record, session.defaults).enter()
        message = message_of(record)
        try:
            if (text := await handler(message, client)) is not None:
                await reply(message, text)
            await client.threads.read(message)
        except Exception as error:
            log.warning("'%s' failed on message '%s'.", handler.name, message.id, exc_info=error)
            pending.skip(message.id, _RETRY)

    while True:
        for record in await pending.next():
            await asyncio.wait([jobs.start(deliver(record))])


async def answer_votes(handler: Handler, session: Session, jobs: Jobs) -> None:
    """Delivers votes concurrently, since each has a deadline."""
    pending, client = _Pending(session, "votes"), _client(session)

    async def deliver(record: Mapping[str, Any]) -> None:
        Delivery(record, session.defaults).enter()
        vote = vote_of(record)
        skip_for: float = _RETRY
        try:
            if (ballot := await handler(vote, client)) is None:
                skip_for += max(0, vote.closes_at.timestamp() - time.time())
            else:
                await client.votes.cast(vote, ("yes" if ballot else "no") if isinstance(ballot, bool) else ballot)
        except Exception as error:
            # The other voters may have decided the vote in the meantime.
            if not (isinstance(error, MusterError) and error.code == "VOTE_OVER"):
                log.warning("'%s' failed on vote '%s'.", handler.name, vote.id, exc_info=error)
        finally:
            pending.skip(vote.id, skip_for)

    while True:
        for record in await pending.next():
            pending.skip(record["id"], math.inf)
            jobs.start(deliver(record))


def _client(session: Session) -> AsyncClient:
    return AsyncClient._within(session.transport, None)
