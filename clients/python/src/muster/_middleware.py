"""Runs the application's middleware around a handler of any kind.

Invariant: the handler runs at most once, and its result or exception passes through unless a middleware raises.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace
from typing import Any, Literal

from .errors import NonRetryable, Suspended


@dataclass(frozen=True)
class HandlerCall:
    """The call of a handler that a middleware wraps."""

    kind: Literal["task", "workflow", "request", "event", "message", "vote"]
    name: str
    """The capability, the topic of the event, the thread of the message, or the vote's question."""
    id: str
    attempt: int
    tenant: str | None
    input: Any


@dataclass(frozen=True)
class HandlerOutcome:
    """How a handler's call ended. "aborted": its task was cancelled, its agent is stopping, or a lease was lost."""

    status: Literal["completed", "failed", "suspended", "aborted"]
    output: Any = None
    error: BaseException | None = None
    """Why it failed or was aborted."""


Middleware = Callable[[HandlerCall, Callable[[], Awaitable[HandlerOutcome]]], Awaitable[object]]


async def through_middleware[T](
    chain: Sequence[Middleware],
    call: HandlerCall,
    handler: Callable[[], Awaitable[T]],
    interruption: Callable[[], HandlerOutcome | None] = lambda: None,
) -> T:
    """The first middleware is the outermost. `interruption` returns the outcome of a call that Muster has ended."""
    if not chain:
        return await handler()
    ended: list[HandlerOutcome] = []
    is_started = False

    async def call_next() -> HandlerOutcome:
        nonlocal is_started
        if is_started:
            raise RuntimeError("The middleware has already called the handler. Next: await call_next() once.")
        is_started = True
        try:
            ended.append(HandlerOutcome("completed", await through_middleware(chain[1:], call, handler, interruption)))
        except KeyboardInterrupt, GeneratorExit:
            raise
        except BaseException as error:
            ended.append(
                HandlerOutcome("aborted" if isinstance(error, asyncio.CancelledError) else "failed", error=error)
            )
        is_suspended = isinstance(ended[0].error, Suspended)
        return interruption() or (HandlerOutcome("suspended") if is_suspended else ended[0])

    # A middleware may scrub the input for a report. Messages, votes and events are frozen dataclasses.
    is_json = isinstance(call.input, (dict, list))
    await chain[0](replace(call, input=deepcopy(call.input)) if is_json else call, call_next)
    if not ended:
        text = "The middleware returned without awaiting call_next(). Next: to refuse a call, raise an exception."
        raise NonRetryable(text, code="INVALID_INPUT")
    if ended[0].error is not None:
        raise ended[0].error
    output: T = ended[0].output
    return output
