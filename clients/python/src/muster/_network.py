"""An event loop that belongs to Muster, for the connections that must not depend on the application's loops.

A client may outlive the loop of its first call, as in a web server with one loop per request. Also, a loop resolves
host names in its default executor, which handlers can fill with asyncio.to_thread().
"""

import asyncio
import ipaddress
import os
import threading
import urllib.request
from collections.abc import AsyncIterator, Coroutine
from typing import Any

import httpx

from ._blocking import LoopThread

_thread: LoopThread | None = None
_starting = threading.Lock()


def needs_name(host: str, uses_proxies: bool) -> bool:
    """Whether a connection to the host may have to resolve a name: its own, or that of a proxy."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return True
    return uses_proxies and bool(urllib.request.getproxies())


async def on_network_loop[T](call: Coroutine[Any, Any, T]) -> T:
    """Runs the call with the caller's context variables, and passes a cancellation on."""
    global _thread
    with _starting:
        _thread = _thread or LoopThread("muster-network")
    return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(call, _thread.loop))


class RelayedStream(httpx.AsyncByteStream):
    """The body of a response whose connection lives on the network loop."""

    def __init__(self, stream: httpx.AsyncByteStream) -> None:
        self._stream = stream

    async def __aiter__(self) -> AsyncIterator[bytes]:
        blocks = aiter(self._stream)

        async def read() -> bytes | None:
            return await anext(blocks, None)

        while (block := await on_network_loop(read())) is not None:
            yield block

    async def aclose(self) -> None:
        await on_network_loop(self._stream.aclose())


def _forget_thread() -> None:
    global _thread, _starting
    _thread, _starting = None, threading.Lock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_thread)
