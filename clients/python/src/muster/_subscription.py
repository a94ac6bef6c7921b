"""Delivers the events of a durable subscription to its handler, at least once."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Any, get_args, get_origin

from ._delivery import Handler
from ._failure import error_record, failure_of
from ._jobs import Jobs
from ._json import present
from ._middleware import HandlerCall
from ._options import Retry
from ._schema import schema_of
from ._session import Session, survive
from ._tracing import span
from ._transport import log, segment
from ._untrusted import Delivery
from .errors import MusterError

_WAIT = 30
_ACK = 60
_MAX_REMEMBERED = 4000

_Failure = dict[str, Any]


@dataclass(frozen=True)
class Event[T]:
    topic: str
    data: T
    """What was published. For Muster's own events, their fields."""
    at: datetime
    by: str | None
    """The publisher, if it used the HTTP API."""
    id: str = ""
    """The same in every attempt and replay of the event. Use it as an idempotency key."""
    attempt: int = 1


class Subscription:
    def __init__(
        self,
        handler: Handler,
        pattern: str,
        name: str,
        shared: bool,
        concurrency: int,
        retry: Retry | None,
        replace: bool,
        ordered: bool,
    ) -> None:
        if not 1 <= concurrency <= 32:
            raise ValueError("The concurrency of a subscription must be between 1 and 32.")
        if ordered and concurrency > 1:
            raise ValueError("An ordered subscription handles one event at a time. Next: remove its concurrency.")
        self._order = {"ordered": True} if ordered else {}
        self._retry = (retry or Retry()).to_json()
        if unused := {"retry_on", "max_rate_limited", "max_outage_ms", "pause_limit"} & self._retry.keys():
            raise ValueError(f"A subscription retries every error. Next: remove {', '.join(sorted(unused))}.")
        self.name = name
        self._handler = handler
        self._pattern = pattern
        self._shared = shared
        # The other members of a group may still need earlier patterns.
        self._replaces = replace or not shared
        self._concurrency = concurrency
        self._takes_event = (get_origin(handler.hint) or handler.hint) is Event
        self._data = schema_of((*get_args(handler.hint), Any)[0] if self._takes_event else handler.hint)
        self._outcomes: dict[str, asyncio.Task[str | None]] = {}
        """By the key of a delivery. An event comes again if the API that holds it stops."""

    async def create(self, session: Session) -> None:
        body = {"pattern": self._pattern, "shared": self._shared, "replace": self._replaces}
        await session.transport.call("PUT", self._path(session), body)

    def _path(self, session: Session) -> str:
        return f"{session.path}/subscriptions/{segment(self.name)}"

    async def run(self, session: Session, jobs: Jobs) -> None:
        stopping = asyncio.Event()
        try:
            await self._claim(session, jobs, stopping)
        finally:
            stopping.set()

    async def _claim(self, session: Session, jobs: Jobs, stopping: asyncio.Event) -> None:
        running: set[asyncio.Task[None]] = set()
        while True:
            running = {job for job in running if not job.done()}
            if (free := self._concurrency - len(running)) == 0:
                await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
                continue
            body = {"shared": self._shared, "max": free, "wait_seconds": _WAIT, "ack_seconds": _ACK, **self._order}
            try:
                answer = await self._request_events(session, body)
            except MusterError as error:
                await (self.create(session) if error.code == "SUBSCRIPTION_NOT_FOUND" else survive(error))
                continue
            for claimed in answer["events"]:
                delivery = {**claimed, **answer["deliveries"][claimed["receipt"]]}
                running.add(jobs.start(self._deliver(session, delivery, stopping)))

    async def _request_events(self, session: Session, body: Mapping[str, Any]) -> Any:
        path = f"{self._path(session)}/claim"
        return await session.transport.call("POST", path, {**body, "patterns": [self._pattern]}, wait=_WAIT)

    async def _deliver(self, session: Session, delivery: Mapping[str, Any], stopping: asyncio.Event) -> None:
        async def acknowledge(outcome: str, retry_for: float = _ACK / 3) -> None:
            body = {"receipts": [delivery["receipt"]], "outcome": outcome}
            await session.transport.call("POST", f"{session.path}/events/ack", body, retry_for=retry_for)

        key = delivery.get("key")
        earlier = self._outcomes.pop(key, None) if key else None
        handling = asyncio.create_task(
            self._attempt(session, delivery, stopping, earlier if delivery["may_repeat"] else None)
        )
        if key:
            self._outcomes[key] = handling
            if len(self._outcomes) > _MAX_REMEMBERED:
                del self._outcomes[next(iter(self._outcomes))]
        try:
            while not (await asyncio.wait([handling], timeout=_ACK / 3))[0]:
                with suppress(MusterError):  # The transport has logged it. The event may be delivered twice.
                    await acknowledge("working")
        except asyncio.CancelledError:
            handling.cancel()
            await acknowledge("released", 0)
            raise
        if (outcome := handling.result()) is not None:
            await acknowledge(outcome)

    async def _attempt(
        self,
        session: Session,
        delivery: Mapping[str, Any],
        stopping: asyncio.Event,
        earlier: asyncio.Task[str | None] | None,
    ) -> str | None:
        """Returns the outcome to acknowledge, or None if the API has settled the event after a failure."""
        if earlier is not None:
            await asyncio.wait([earlier])
            if not earlier.cancelled() and earlier.exception() is None and earlier.result() == "done":
                return "done"
        # With one event at a time, a retry waits here, which keeps the order.
        keep = self._concurrency == 1
        attempt = delivery["attempt"]
        while (failure := await self._handle(session, delivery, attempt)) is not None:
            body = {**failure, "receipt": delivery["receipt"], "attempt": attempt, "retry": self._retry, "keep": keep}
            verdict = await session.transport.call("POST", f"{session.path}/events/fail", body, retry_for=_ACK / 3)
            if not keep or "retry_in_seconds" not in verdict:
                return None
            with suppress(TimeoutError):
                await asyncio.wait_for(stopping.wait(), verdict["retry_in_seconds"])
                return "released"
            attempt += 1
        return "done"

    async def _handle(self, session: Session, delivery: Mapping[str, Any], attempt: int) -> _Failure | None:
        event = delivery["event"]
        # Muster's own events have no data, and pass on no tenant: its spent budget would stop an alert about it.
        Delivery(event if "data" in event else {**event, "tenant": None}).enter()
        # Some of Muster's own events have other names.
        names = (event.get("event_type"), f"agent.{event.get('event_type')}")
        topic = self._pattern if self._pattern in names else event["event"]
        fields = {name: value for name, value in event.items() if name not in ("event", "at", "source")}
        is_published = "data" in fields or fields.keys() <= {"root"}
        value = None
        try:
            attributes = {
                "messaging.message.id": delivery["id"],
                "muster.topic": topic,
                "muster.event.attempt": attempt,
            }
            with span(f"process {self.name}", delivery, attributes):
                data = self._data.parse(fields.get("data") if is_published else fields, f"The event '{topic}'")
                by = event.get("by") if is_published else None
                value = Event(topic, data, datetime.fromisoformat(event["at"]), by, delivery["id"], attempt)
                call = HandlerCall("event", topic, value.id, attempt, event.get("tenant"), value)
                await self._handler.call(session, call, value if self._takes_event else data)
        except Exception as error:
            text = "'%s' failed on the event '%s'. Its id is %s, and this was attempt %d."
            log.warning(text, self._handler.name, topic, delivery["id"], attempt, exc_info=error)
            if value is None:
                return {"error": error_record(error), "retryable": False}
            failure = failure_of(error)
            return present(
                **{name: failure.get(name) for name in ("error", "classes", "retryable", "retry_after_seconds")}
            )
        return None
