"""Sends the calls of every client to the server of the running test, even if the client is older than the test."""

import functools
import os
import sys
from collections.abc import Callable
from typing import Any

import httpx

from . import _settings
from ._settings import Endpoint, find_endpoint
from ._transport import Content, Transport
from .errors import InvalidConfig

_TEST_RETRY = 5


class ClientTransport:
    """The connections of a client that belongs to no agent. Any event loop may use them."""

    def __init__(self, url: str | None, api_key: str | None, retry_for: float) -> None:
        self._open: Callable[[], Transport] = lambda: Transport(find_endpoint(url, api_key), retry_for, is_shared=True)
        self._own: Transport | None = None
        self._pid = os.getpid()
        if _settings.test_endpoint is not None:
            return
        try:
            self._own = self._open()
        except InvalidConfig:
            if not _may_precede_fixture():
                raise

    async def send(self, method: str, path: str, content: Content | None = None, **options: Any) -> httpx.Response:
        if (endpoint := _settings.test_endpoint) is None:
            # The connections of a parent process live on a loop that a forked one does not run.
            if self._own is None or self._pid != os.getpid():
                self._own, self._pid = self._open(), os.getpid()
            return await self._own.send(method, path, content, **options)
        # Nothing would close a pooled connection at the end of the test.
        options["headers"] = {**(options.get("headers") or {}), "connection": "close"}
        return await _test_transport(endpoint).send(method, path, content, **options)

    async def close(self) -> None:
        if self._own is not None and self._pid == os.getpid():
            await self._own.close()


def _may_precede_fixture() -> bool:
    """Whether pytest is importing modules or setting up a test. A missing API is then reported by the first call."""
    return "pytest_muster" in sys.modules and not os.environ.get("PYTEST_CURRENT_TEST", "").endswith("(call)")


@functools.lru_cache(maxsize=1)
def _test_transport(endpoint: Endpoint) -> Transport:
    return Transport(endpoint, _TEST_RETRY, is_shared=True)
