"""The decorators with which an agent listens to topics, thread messages and votes."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from ._delivery import Handler, answer_votes, receive_messages
from ._jobs import Jobs
from ._middleware import Middleware
from ._options import Retry
from ._session import Session
from ._subscription import Event, Subscription


class Listeners:
    """Each handler takes one value, and optionally an AsyncClient (in a `def`, a Client) that acts as the agent."""

    def __init__(self) -> None:
        self._serving: asyncio.Task[None] | None = None
        self._subscriptions: dict[str, Subscription] = {}
        self._on_message: Handler | None = None
        self._on_vote: Handler | None = None
        self._middleware: list[Middleware] = []

    def middleware[M: Middleware](self, function: M, /) -> M:
        """Wraps every handler of the agent in an `async def` of a HandlerCall and `call_next`. The first is outermost.

        `await call_next()` runs the handler and returns its HandlerOutcome, without raising. If the middleware raises,
        the call fails with that exception.
        """
        if self._serving is not None:
            raise RuntimeError("The agent is already running. Next: add the middleware before starting it.")
        self._middleware.append(function)
        return function

    def on[F: Callable[..., Any]](
        self,
        pattern: str,
        /,
        *,
        group: str | None = None,
        concurrency: int = 1,
        retry: Retry | None = None,
        replace: bool = False,
        ordered: bool = False,
    ) -> Callable[[F], F]:
        """Subscribes to the topics that match the pattern, in which "*" is one word and "#" any number.

        The handler takes the event's data, or an Event. The subscription is named after the handler, and keeps events
        while the agent is down. Agents with the same `group` share one subscription instead. With `replace`, the
        group loses its earlier patterns. An event whose handler raises is retried under `retry`, by default in 20
        attempts, and then becomes a dead letter. With a `concurrency` of 1, later events wait for it. With
        `ordered`, they also wait for an event that another process is handling, or was handling when it crashed.
        """
        if callable(pattern):
            raise TypeError('on() needs a pattern. Next: write @agent.on("build.*").')

        def register(function: F) -> F:
            name = group or function.__name__.strip("_").lower()
            handler = self._handler(function, self._subscriptions.get(name), f"the subscription '{name}'")
            self._subscriptions[name] = Subscription(
                handler, pattern, name, group is not None, concurrency, retry, replace, ordered
            )
            return function

        return register

    def on_message[F: Callable[..., Any]](self, function: F, /) -> F:
        """Passes each unread Message to the handler, and then marks it as read. A returned string is sent as a reply.

        A message whose handler raises is delivered again after 30 seconds.
        """
        self._on_message = self._handler(function, self._on_message, "messages")
        return function

    def on_vote[F: Callable[..., Any]](self, function: F, /) -> F:
        """Passes each Vote that awaits the agent's ballot to the handler, and casts what it returns.

        That is a Ballot, "yes", "no", "abstain", a bool, or None for no ballot. If it raises, it is called again later.
        """
        self._on_vote = self._handler(function, self._on_vote, "votes")
        return function

    def _handler(self, function: Callable[..., Any], existing: object, what: str) -> Handler:
        if self._serving is not None:
            raise RuntimeError(f"The agent is already running. Next: define '{function.__name__}' before starting it.")
        if existing is not None:
            raise ValueError(f"The agent already has a handler for {what}.")
        return Handler(function, (Event,))

    async def _subscribe(self, session: Session) -> None:
        for subscription in self._subscriptions.values():
            await subscription.create(session)

    def _listen(self, session: Session, jobs: Jobs) -> list[Coroutine[Any, Any, None]]:
        loops = [subscription.run(session, jobs) for subscription in self._subscriptions.values()]
        if self._on_message is not None:
            loops.append(receive_messages(self._on_message, session, jobs))
        if self._on_vote is not None:
            loops.append(answer_votes(self._on_vote, session, jobs))
        return loops
