"""Calls the HTTP API, retries during outages, and converts error responses to exceptions."""

import json
import logging
import random
import string
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Mapping
from contextvars import ContextVar
from typing import Any
from urllib.parse import quote

import httpx

from ._json import dumps, present
from ._loop import pause, unobserved
from ._network import RelayedStream, needs_name, on_network_loop
from ._settings import Endpoint
from ._tracing import trace_headers
from ._unawaited import missing_await
from ._untraced import untraced
from .errors import ApiUnavailable, InvalidInput, MusterError, Suspended, error_of

log = logging.getLogger("muster")

request_chain: ContextVar[str | None] = ContextVar("muster.chain", default=None)
"""Set in the handler of a request. The API uses it to end cycles of requests."""

OWN_OUTAGES = ("STORE_UNAVAILABLE", "STORE_REFUSED", ApiUnavailable.code)
"""The errors with which an attempt ends without counting as failed."""

awaited_outage: ContextVar[list[MusterError] | None] = ContextVar("muster.outage", default=None)
"""Set in a handler. While one of its calls is being retried because of such an error, the list holds that error."""

Content = bytes | str | Callable[[], AsyncIterator[bytes]]
"""A request body. A function is called again for each retry."""

_TIMEOUT = 30.0
_MAX_BACKOFF = 2.0

# httpx logs every request at INFO. Muster's own requests would flood the application's log and the task's.
_is_own_request: ContextVar[bool] = ContextVar("muster.is_own_request", default=False)
for _name in ("httpx", "httpx._client", "httpcore.connection", "httpcore.http11"):
    logging.getLogger(_name).addFilter(lambda _: not _is_own_request.get())


def segment(value: str) -> str:
    """Escapes an id for use in a path."""
    if call := missing_await(value):
        raise InvalidInput(f"The id is {call}. Next: add 'await'.")
    return quote(value, safe="")


def idempotent(key: str | None) -> dict[str, str]:
    """The header that makes the retry after a lost response safe. Without a key, MarkedTransport provides one."""
    # A header can contain only ASCII.
    return {"idempotency-key": quote(key or "", safe=string.punctuation)}


class Transport:
    """Connections to the API. Failed calls are retried for `retry_for` seconds.

    With `agent`, calls are made under that agent's identity. Only one event loop may use it, unless it `is_shared`.
    `is_dedicated`: that loop runs nothing else, and an idle connection stays open.
    """

    def __init__(
        self,
        endpoint: Endpoint,
        retry_for: float,
        agent: str | None = None,
        *,
        is_dedicated: bool = False,
        is_shared: bool = False,
    ) -> None:
        self.endpoint = endpoint
        self.retry_for = retry_for
        self.timeout = _TIMEOUT
        self._agent = agent
        host = httpx.URL(endpoint.url).host
        # A proxy from the environment cannot reach this machine's loopback interface.
        trust_env = host not in ("127.0.0.1", "localhost", "::1")
        self._is_relayed = is_shared or (not is_dedicated and needs_name(host, trust_env))
        self._http = httpx.AsyncClient(
            base_url=endpoint.url,
            headers={"authorization": f"Bearer {endpoint.api_key}"} if endpoint.api_key else {},
            # With a limit, long polls could occupy every connection.
            limits=httpx.Limits(
                max_connections=None, max_keepalive_connections=20, keepalive_expiry=None if is_dedicated else 5
            ),
            trust_env=trust_env,
        )

    async def close(self) -> None:
        await self._on_its_loop(self._http.aclose())

    async def _on_its_loop[T](self, call: Coroutine[Any, Any, T]) -> T:
        return await (on_network_loop(call) if self._is_relayed else call)

    async def call(
        self,
        method: str,
        path: str,
        body: object = None,
        *,
        query: Mapping[str, Any] | None = None,
        headers: Mapping[str, str] | None = None,
        wait: float = 0,
        retry_for: float | None = None,
    ) -> Any:
        """Sends JSON and returns JSON, or None for an empty response. `wait`: how long the API may hold the call."""
        content = None if body is None else dumps(body)
        response = await self.send(method, path, content, query=query, headers=headers, wait=wait, retry_for=retry_for)
        return json.loads(response.content) if response.content else None

    async def send(
        self,
        method: str,
        path: str,
        content: Content | None = None,
        *,
        query: Mapping[str, Any] | None = None,
        headers: Mapping[str, str] | None = None,
        wait: float = 0,
        retry_for: float | None = None,
        stream: bool = False,
    ) -> httpx.Response:
        """Returns a successful response. The request must be safe to repeat. With `stream`, the caller closes it."""
        sent = {} if content is None else {"content-type": "application/json"}
        sent.update(trace_headers())
        sent.update(present(**{"muster-agent": self._agent, "muster-chain": request_chain.get()}))
        sent.update(headers or {})
        give_up_at: float | None = None
        backoff = 0.1
        if (outage := awaited_outage.get()) is None:
            outage = []
        while True:
            body = content() if callable(content) else content
            request = self._http.build_request(
                method, path, content=body, params=query, headers=sent, timeout=self.timeout + wait
            )
            try:
                response = await self._on_its_loop(self._exchange(request, stream))
            except httpx.TransportError as cause:
                error, delay, is_transient = self._unavailable(repr(cause)), 0.0, True
            else:
                if response.is_success:
                    outage.clear()
                    return response
                error, delay = self._error_of(response), retry_after(response.headers) or 0.0
                is_transient = error.retryable and (response.status_code in (408, 429) or response.status_code >= 500)
            is_first = give_up_at is None
            if give_up_at is None:
                give_up_at = time.monotonic() + (self.retry_for if retry_for is None else retry_for)
            delay = max(delay, backoff * random.uniform(0.5, 1))
            if not is_transient or time.monotonic() + delay > give_up_at:
                outage.clear()
                raise error
            outage[:] = [error] if error.code in OWN_OUTAGES else []
            if is_first:
                log.warning("Retrying %s %s: %s", method, path, error)
            await pause(delay)
            backoff = min(backoff * 2, _MAX_BACKOFF)

    async def _exchange(self, request: httpx.Request, stream: bool) -> httpx.Response:
        token = _is_own_request.set(True)
        try:
            with unobserved(), untraced():
                response = await self._http.send(request, stream=stream)
                if not response.is_success:
                    await response.aread()
                elif stream and self._is_relayed and isinstance(response.stream, httpx.AsyncByteStream):
                    response.stream = RelayedStream(response.stream)
            return response
        finally:
            _is_own_request.reset(token)

    def _unavailable(self, why: str) -> MusterError:
        address = self._http.base_url.netloc.decode()
        return ApiUnavailable(f"The Muster API at {address} is unavailable: {why}. Next: check that it is running.")

    def _error_of(self, response: httpx.Response) -> MusterError:
        try:
            problem = response.json()
            code, message = problem["code"], problem["detail"]
        except ValueError, KeyError, TypeError:
            if response.status_code == 413:
                return MusterError("The request is too large for a proxy before the API.", code="PAYLOAD_TOO_LARGE")
            return self._unavailable(f"a proxy or another server responded with status {response.status_code}")
        if code == "SUSPENDED":
            raise Suspended(message)
        return error_of(code, message, problem.get("retryable", False), problem.get("details"))


def retry_after(headers: Mapping[str, str]) -> float | None:
    """The Retry-After header, if it is a number of seconds."""
    value = headers.get("retry-after", "")
    return float(value) if value.replace(".", "", 1).isdecimal() else None
