"""An agent's registration with the API."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

from ._middleware import Middleware
from ._transport import Transport, log, segment
from .errors import AgentNotFound, AgentReplaced, Forbidden, InvalidInput, MusterError, Unauthenticated


def is_fatal(error: MusterError) -> bool:
    """Whether only an operator can fix it."""
    return isinstance(error, AgentNotFound | AgentReplaced | Forbidden | InvalidInput | Unauthenticated)


async def survive(error: MusterError) -> None:
    """For the loops of an agent: logs the error and pauses, or raises it if it is fatal."""
    if is_fatal(error):
        raise error
    log.warning("Retrying: %s", error)
    await asyncio.sleep(1)


class Session:
    """Makes calls as one process of an agent. `instance` changes if the agent has to register again."""

    def __init__(self, transport: Transport, card: Mapping[str, Any], middleware: Sequence[Middleware] = ()) -> None:
        self.transport = transport
        self.middleware = middleware
        self.agent_id: str = card["agent_id"]
        self.path = f"/agents/{segment(self.agent_id)}"
        self.is_routed_to = bool(card.get("release") or card.get("tags"))
        """Whether tasks may be sent to this agent because of its release or its tags."""
        self.instance = ""
        self.is_heard = asyncio.Event()
        """Set once the API has confirmed a heartbeat."""
        self.is_first = asyncio.Event()
        """Set while this is the one process that is registered under the agent's id itself."""
        self.is_leaving = False
        self.grace: tuple[float, float] | None = None
        """When the agent began to drain, by the clock of the event loop, and how many seconds its tasks have."""
        self._card = card
        self._registering = asyncio.Lock()

    async def register(self, expired: str = "") -> None:
        """Registers, unless a concurrent call has already replaced the `expired` instance."""
        async with self._registering:
            if self.instance != expired:
                return
            if self.is_leaving:
                raise AgentNotFound(f"The lease of agent '{self.agent_id}' expired while it was stopping.")
            if expired:
                log.warning("The lease of agent '%s' has expired. Registering again.", self.agent_id)
            card = {**self._card, "replicas": True, **({"instance": expired} if expired else {})}
            record = await self.transport.call("POST", "/register", card)
            self.instance = record["instance"]
            self._set_first(record["agent_id"])

    def confirm(self, instance: str, registered_as: str) -> None:
        """Takes the response to a heartbeat."""
        self.is_heard.set()
        if instance == self.instance:
            self._set_first(registered_as)

    def _set_first(self, registered_as: str) -> None:
        (self.is_first.set if registered_as == self.agent_id else self.is_first.clear)()

    async def settled(self) -> str:
        """Returns the instance, after any registration that is in progress."""
        async with self._registering:
            return self.instance

    async def call(self, verb: str, body: Mapping[str, Any], *, wait: float = 0, retry_for: float | None = None) -> Any:
        """Posts to /agents/{id}/{verb}, and registers again if necessary. Raises AgentReplaced."""
        while True:
            instance = await self.settled()
            try:
                return await self.transport.call(
                    "POST", f"{self.path}/{verb}", {**body, "instance": instance}, wait=wait, retry_for=retry_for
                )
            except AgentNotFound, AgentReplaced:
                await self.register(instance)

    async def leave(self) -> None:
        """Deregisters, unless this process has lost its registration, and closes the connections."""
        try:
            leaving = self.transport.call("DELETE", self.path, {"instance": self.instance}, retry_for=0)
            await asyncio.wait_for(leaving, 3)
        except AgentNotFound, AgentReplaced:
            pass
        except (TimeoutError, MusterError) as error:
            log.warning("Agent '%s' stays registered until its lease expires: %r", self.agent_id, error)
        finally:
            await self.transport.close()
