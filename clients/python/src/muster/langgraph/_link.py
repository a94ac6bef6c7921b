"""Calls the API from an event loop of its own.

LangGraph calls savers and callbacks from any thread, also from the agent's event loop while a synchronous invoke() in
an async node blocks it. A call that needed that loop would never return.
"""

import asyncio
import functools
import os
import threading
import weakref
from collections.abc import Coroutine, Mapping
from concurrent.futures import Future, ThreadPoolExecutor, wait
from typing import Any

from .._attempt import Attempt
from .._blocking import LoopThread
from .._settings import Endpoint
from .._transport import Transport
from ..errors import LeaseLost, Suspended

_POLL = 0.2
_MAX_THREADS = 10_000
_starting = threading.Lock()
_widened: weakref.WeakSet[asyncio.AbstractEventLoop] = weakref.WeakSet()


@functools.cache
def _loop_of(pid: int) -> asyncio.AbstractEventLoop:
    return LoopThread("muster-langgraph").loop


@functools.cache
def _transport_of(pid: int, endpoint: Endpoint, retry_for: float) -> Transport:
    return Transport(endpoint, retry_for)


def start[T](call: Coroutine[Any, Any, T]) -> Future[T]:
    """Runs the call with the caller's context variables."""
    with _starting:
        loop = _loop_of(os.getpid())
    return asyncio.run_coroutine_threadsafe(call, loop)


def transport_to(endpoint: Endpoint, retry_for: float) -> Transport:
    """For the calls that start() runs."""
    return _transport_of(os.getpid(), endpoint, retry_for)


def result_of[T](future: Future[T], attempt: Attempt) -> T:
    """Blocks, but raises once the attempt has ended: a call is retried for as long as the API is unavailable."""
    while not wait([future], timeout=_POLL).done:
        if attempt.stopped.is_set():
            raise Suspended(f"The attempt at task '{attempt.id}' has ended.")
    return future.result()


def is_on_loop(attempt: Attempt) -> bool:
    try:
        return asyncio.get_running_loop() is attempt.loop
    except RuntimeError:  # This thread has no loop.
        return False


def widen_executor() -> None:
    """LangGraph runs synchronous nodes and callbacks in the loop's default executor, which has only a few threads.

    Nodes that wait for each other would fill it and deadlock. The new executor starts threads only as it needs them.
    """
    loop = asyncio.get_running_loop()
    if loop not in _widened:
        _widened.add(loop)
        loop.set_default_executor(ThreadPoolExecutor(_MAX_THREADS, "muster-graph"))


class LinkedAttempt(Attempt):
    """A view of an attempt for the calls that start() runs."""

    def __init__(self, attempt: Attempt) -> None:
        vars(self).update(vars(attempt))
        self._original = attempt

    def abort(self, reason: BaseException) -> None:
        if not self.aborted.done():
            self.loop.call_soon_threadsafe(self._original.abort, reason)

    async def call(self, verb: str, body: Mapping[str, Any], *, wait: float = 0, even_if_ended: bool = False) -> Any:
        if not even_if_ended:
            self.check()
            # The loop has not yet processed abort().
            if self.stopped.is_set():
                raise Suspended(f"The attempt at task '{self.id}' has ended.")
        own = self.session.transport
        fenced = {**body, **self.fence}
        try:
            return await transport_to(own.endpoint, own.retry_for).call(
                "POST", f"{self.path}/{verb}", fenced, wait=wait
            )
        except (LeaseLost, Suspended) as reason:
            self.abort(reason)
            raise
