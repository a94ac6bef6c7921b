"""Sends the calls of every client to the server of the running test, even if the client is older than the test."""

import asyncio
import os
import sys
from collections.abc import Callable
from typing import Any
from weakref import WeakKeyDictionary

import httpx

from . import _settings
from ._settings import Endpoint, find_endpoint
from ._transport import Content, Transport
from .errors import InvalidConfig

_TEST_RETRY = 5

_test_transports: "WeakKeyDictionary[asyncio.AbstractEventLoop, Transport]" = WeakKeyDictionary()


class ClientTransport:
    """The connections of a client that belongs to no agent."""

    def __init__(self, url: str | None, api_key: str | None, retry_for: float) -> None:
        self._open: Callable[[], Transport] = lambda: Transport(find_endpoint(url, api_key), retry_for)
        self._own: Transport | None = None
        if _settings.test_endpoint is not None:
            return
        try:
            self._own = self._open()
        except InvalidConfig:
            if not _may_precede_fixture():
                raise

    async def send(self, method: str, path: str, content: Content | None = None, **options: Any) -> httpx.Response:
        if (endpoint := _settings.test_endpoint) is None:
            self._own = self._own or self._open()
            return await self._own.send(method, path, content, **options)
        # The event loop of a test may end before a pooled connection could be closed.
        options["headers"] = {**(options.get("headers") or {}), "connection": "close"}
        return await _test_transport(endpoint).send(method, path, content, **options)

    async def close(self) -> None:
        if self._own is not None:
            await self._own.close()


def _may_precede_fixture() -> bool:
    """Whether pytest is importing modules or setting up a test. A missing API is then reported by the first call."""
    return "pytest_muster" in sys.modules and not os.environ.get("PYTEST_CURRENT_TEST", "").endswith("(call)")


def _test_transport(endpoint: Endpoint) -> Transport:
    loop = asyncio.get_running_loop()
    if loop not in _test_transports or _test_transports[loop].endpoint is not endpoint:
        _test_transports[loop] = Transport(endpoint, _TEST_RETRY)
    return _test_transports[loop]
