"""Delivers thread messages and votes to an agent's handlers, at least once."""

import asyncio
import functools
import inspect
import math
import time
from collections.abc import Callable, Mapping
from typing import Any

from ._blocking import Blocking
from ._client import AsyncClient, Client
from ._hints import hints_of, signature_of
from ._jobs import Jobs
from ._middleware import HandlerCall, through_middleware
from ._session import Session, survive
from ._signature import call_function, is_async
from ._threads import Message, message_of
from ._transport import log
from ._untrusted import Delivery, MarkedTransport, current_work
from ._votes import vote_of
from .errors import MusterError

_WAIT = 30
_RETRY = 30
_MAX_SKIPPED = 10_000


class Handler:
    """A function of one value, and optionally a client that acts as the agent. A `def` runs in a thread."""

    def __init__(self, function: Callable[..., Any], names_in_hints: tuple[type, ...] = ()) -> None:
        self.function = function
        self.name = function.__name__
        hints = hints_of(function, (AsyncClient, Client, *names_in_hints))
        self._is_async = is_async(function, Client in hints.values())
        names = list(signature_of(function).parameters)
        client = AsyncClient if self._is_async else Client
        if len(names) not in (1, 2) or any(hints.get(name, client) is not client for name in names[1:]):
            raise TypeError(f"'{self.name}' must take one value, and optionally a {client.__name__} after it.")
        self.hint = hints.get(names[0], Any)
        self._takes_client = len(names) == 2

    async def call(self, session: Session, call: HandlerCall, value: object) -> Any:
        """Calls the function inside the agent's middleware. Its client keeps the tenant of the current delivery."""
        client = client_of(session)
        client._transport = MarkedTransport(session.transport, current_work.get())
        return await through_middleware(session.middleware, call, lambda: self._invoke(value, client))

    async def _invoke(self, value: object, client: AsyncClient) -> Any:
        given = client if self._is_async else Client._within(Blocking(client, asyncio.get_running_loop()), client)
        bound = functools.partial(self.function, value, *([given] if self._takes_client else []))
        return await call_function(bound, inspect.iscoroutinefunction(self.function))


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
    pending, client = _Pending(session, "messages"), client_of(session)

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
        Delivery(record).enter()
        message = message_of(record)
        call = HandlerCall("message", message.thread, message.id, 1, record.get("tenant"), message)
        try:
            if (text := await handler.call(session, call, message)) is not None:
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
    pending, client = _Pending(session, "votes"), client_of(session)

    async def deliver(record: Mapping[str, Any]) -> None:
        Delivery(record).enter()
        vote = vote_of(record)
        skip_for: float = _RETRY
        call = HandlerCall("vote", vote.question, vote.id, 1, record.get("tenant"), vote)
        try:
            if (ballot := await handler.call(session, call, vote)) is None:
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


def client_of(session: Session) -> AsyncClient:
    return AsyncClient._within(session.transport, None)
