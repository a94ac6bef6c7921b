"""The part of the client that talks to agents directly: requests, topics, votes and threads."""

import functools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from . import _outbox
from ._attempt import Attempt
from ._database import Transaction
from ._json import present
from ._options import Retry
from ._schema import schema_of
from ._threads import Threads
from ._time import Duration, seconds
from ._transport import segment
from ._untrusted import MarkedTransport
from ._votes import Votes

Strategy = Literal["round-robin", "least-connections", "weighted", "latency-aware"]


@dataclass(frozen=True)
class Gathered:
    replies: dict[str, Any]
    """The results, by agent."""
    errors: dict[str, str]
    """The error messages, by agent."""
    silent: list[str]
    """The agents that did not reply in time."""


def _persistence(wait: bool, retry: Retry | bool) -> dict[str, Any]:
    return present(wait=wait or None, retry=retry.to_json() if isinstance(retry, Retry) else retry or None)


class Messaging:
    _transport: MarkedTransport
    _attempt: Attempt | None

    @property
    def _parent(self) -> str | None:
        return self._attempt.id if self._attempt is not None and self._attempt.requester is None else None

    def _watched[T](self, feature: T, name: str) -> T:
        """In a task, a forgotten `await` of one of its methods fails the attempt."""
        if self._attempt is not None and self._parent is not None and not self._attempt.has_ended:
            self._attempt.operations.watch(feature, f"client.{name}")
        return feature

    async def _call(self, method: str, path: str, body: object = None, **options: Any) -> Any:
        if self._attempt is not None and self._attempt.requester is not None:
            # A task passes on its priority as the `parent`.
            options["headers"] = {**options.get("headers", {}), "muster-priority": self._attempt.task["priority"]}
        return await self._transport.call(method, path, body, **options)

    @functools.cached_property
    def votes(self) -> Votes:
        return self._watched(Votes(self._transport), "votes")

    @functools.cached_property
    def threads(self) -> Threads:
        return self._watched(Threads(self._transport), "threads")

    async def request(
        self,
        target: str,
        action: str,
        input: object = None,
        *,
        returns: Any = Any,
        timeout: Duration = 50,
        priority: str | int | None = None,
        strategy: Strategy | None = None,
        wait: bool = False,
        retry: Retry | bool = False,
    ) -> Any:
        """Calls a capability directly, without storing a task, and returns its result as the type `returns`.

        `target` is an agent id, a capability or "any". Within `timeout`, `wait` waits for a free agent, and `retry`
        retries a retryable failure. Raises NoAgentAvailable, RequestFailed or RequestTimeout.
        """
        if target == "*":
            raise ValueError("A request has one target. Next: use gather() or broadcast().")
        body = present(target=target, action=action, parameters=input, priority=priority, strategy=strategy)
        response = await self._ask("", {**body, **_persistence(wait, retry)}, timeout)
        return schema_of(returns).parse(response.get("result"), f"The result of '{action}'")

    async def gather(
        self,
        targets: Sequence[str] | Literal["all"],
        action: str,
        input: object = None,
        *,
        returns: Any = Any,
        timeout: Duration = 50,
        wait: bool = False,
        retry: Retry | bool = False,
    ) -> Gathered:
        """Sends a request to several agents, or to all that offer the action, and waits for their replies."""
        body = present(targets=targets, action=action, parameters=input)
        found = await self._ask("/gather", {**body, **_persistence(wait, retry)}, timeout)
        parse = schema_of(returns).parse
        replies = {agent: parse(result, f"The result of '{agent}'") for agent, result in found["replies"].items()}
        return Gathered(replies, found["errors"], found["silent"])

    async def broadcast(self, action: str, input: object = None, *, exclude: Sequence[str] = ()) -> None:
        """Sends a request to all running agents that offer the action, without waiting for them."""
        await self._ask("", present(target="*", action=action, parameters=input, exclude=exclude), 50)

    async def publish(self, topic: str, data: object = None, *, transaction: Transaction | None = None) -> None:
        """Publishes an event, such as "build.finished", and returns once RabbitMQ has confirmed it.

        After a lost response, it may be published twice. With `transaction`, see submit().
        """
        if transaction is not None:
            return await _outbox.insert(transaction, self._event_row(topic, data))
        path = f"/api/v1/topics/{segment(topic)}/events"
        await self._call("POST", path, present(data=data, parent=self._parent))

    def _event_row(self, topic: str, data: object) -> _outbox.Row:
        task = self._attempt.task if self._attempt is not None and self._parent else {}
        return _outbox.event_row(self._transport, task.get("root") or task.get("run"), topic, data)

    async def _ask(self, path: str, body: Mapping[str, Any], timeout: Duration) -> Any:
        wait = seconds(timeout)
        sent = {**body, **present(timeout_seconds=wait, parent=self._parent)}
        # Never repeated, since the action may have run.
        return await self._call("POST", f"/api/v1/requests{path}", sent, wait=wait, retry_for=0)
