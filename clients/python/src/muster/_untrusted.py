"""The mark of work that came from outside the fleet. See docs/guides/untrusted.md."""

import asyncio
import base64
import json
import re
import uuid
from collections.abc import Awaitable, Callable, Mapping
from contextvars import ContextVar
from typing import Any, Literal, Protocol

import httpx

from ._json import dumps
from ._redirect import ClientTransport
from ._transport import Content, Transport, request_chain
from .errors import MusterError

Guard = Literal["ask", "refuse", "allow"]
Mark = Mapping[str, Any]
Send = Callable[[Mapping[str, str]], Awaitable[httpx.Response]]

_MAX_VIA = 8
_STARTS_WORK = re.compile("/api/v1/(tasks|runs|workflows|conversations|requests(/.*)?)")
_OPENS_RECORD = re.compile("/api/v1/(topics.*|collaboration/(threads|votes))")
_USES_NAME = re.compile("/api/v1/(schedules|checkpoints)(/.*)?")
"""Each tenant has its own records under these paths, so reading one needs the tenant too."""
_TENANT = re.compile("[A-Za-z0-9][A-Za-z0-9_.:-]{0,62}")


class Work(Protocol):
    """An attempt, a request, or a delivery to a listener."""

    @property
    def outgoing_mark(self) -> Mark | None:
        """The mark that its calls carry now."""

    @property
    def has_ended(self) -> bool:
        """Whether its handler has returned or raised, so that only code that it has left behind can be running."""

    @property
    def headers(self) -> Mapping[str, str]:
        """Say for which tenant its calls are made."""

    @property
    def is_budgeted(self) -> bool:
        """Whether the root of its task has a budget."""

    @property
    def began_at_0_2(self) -> bool:
        """See Attempt."""

    def check_writing(self) -> None:
        """See Attempt."""

    async def read_untrusted(self, mark: Mark) -> None:
        """Await it before the handler gets untrusted data."""


class Recorder(Protocol):
    """Makes a write take effect once per task. See _calls.py."""

    async def perform(self, request: str, content: str | None, key: str | None, send: Send) -> httpx.Response: ...


current_work: ContextVar[Work | None] = ContextVar("muster.work", default=None)
"""Every client consults it, so neither the mark nor the tenant depends on which client a handler uses."""

before_listener: list[Callable[[], object]] = []
"""Integrations set their context variables here."""


def ambient_headers() -> Mapping[str, str]:
    """Code that outlives its handler gets no tenant: it may serve all tenants, as a lazily started poller does."""
    work = current_work.get()
    return {} if work is None or work.has_ended else work.headers


def _refuse_if_late() -> None:
    """Such code may also continue the work of the handler's tenant, which it must not escape."""
    work = current_work.get()
    if work is None or not work.has_ended:
        return
    if "muster-tenant" in work.headers:
        raise MusterError(
            "The tenant of this call is unknown, because it comes from code that a tenant's handler or listener has "
            "left running. Next: for that tenant's work, await the call or use context.client. Start code that serves "
            "all tenants outside handlers.",
            code="NOT_SUPPORTED",
        )


def _require_own_client(path: str, stated: Mapping[str, Any]) -> None:
    """A queue or pool that handlers share can run one tenant's code in the context of another."""
    work = current_work.get()
    if work is None or work.began_at_0_2 or "muster-tenant" not in work.headers:
        return
    if not any(paths.fullmatch(path) for paths in (_STARTS_WORK, _OPENS_RECORD, _USES_NAME)) or stated.get("parent"):
        return
    kind, advice = (
        ("listener", "give the listener a second parameter, which receives its client")
        if isinstance(work, Delivery)
        else ("handler", "use context.client, or pass tenant=context.tenant where it is an option")
    )
    raise MusterError(
        f"The tenant of this call is uncertain, because it comes from a tenant's {kind} and does not use the {kind}'s "
        f"client. Next: {advice}.",
        code="NOT_SUPPORTED",
    )


def _require_tree_budget(path: str, stated: Mapping[str, Any]) -> None:
    """Raises if the call starts work that would not draw on the budget of the handler's tree."""
    work = current_work.get()
    # Defaults 0.2 allowed such a call, and a refusal would fail the task and start its compensation.
    if work is None or work.has_ended or not work.is_budgeted or work.began_at_0_2:
        return
    if _STARTS_WORK.fullmatch(path) and not stated.get("parent") and not stated.get("budget"):
        raise MusterError(
            "This call would escape the budget of the running task, because it does not use the task's client. "
            "Next: use context.client, or submit a task with its own `budget`.",
            code="NOT_SUPPORTED",
        )


def _names_tenant(stated: Mapping[str, Any]) -> bool:
    scheduled = stated.get("task")
    tasks = stated.get("tasks") or [scheduled if isinstance(scheduled, Mapping) else stated]
    return all(task.get("tenant") for task in tasks)


class Delivery:
    """One call of a listener, with the mark and tenant of its event, message or vote."""

    is_budgeted = False
    began_at_0_2 = False

    def __init__(self, record: Mapping[str, Any]) -> None:
        self.has_ended = False
        self.headers = tenant_headers(record.get("tenant"))
        self.outgoing_mark: Mark | None = record.get("untrusted")

    def enter(self) -> None:
        """Makes it the work of the current asyncio task, with which it ends."""
        current_work.set(self)
        for prepare in before_listener:
            prepare()
        if (task := asyncio.current_task()) is not None:
            task.add_done_callback(lambda _: setattr(self, "has_ended", True))

    def check_writing(self) -> None:
        """A listener is never suspended."""

    async def read_untrusted(self, mark: Mark) -> None:
        self.outgoing_mark = strictest(self.outgoing_mark, mark)


def tenant_headers(tenant: object) -> Mapping[str, str]:
    """Any program can publish an event with any `tenant`."""
    is_valid = isinstance(tenant, str) and _TENANT.fullmatch(tenant)
    return {"muster-tenant": str(tenant)} if is_valid else {}


def strictest(*marks: Mark | None) -> Mark | None:
    """The mark to keep of several: the first that a handler or model has read, or else the first."""
    given = [mark for mark in marks if mark]
    return next((mark for mark in given if "read_by" in mark), given[0] if given else None)


def passed_on(task: str, mark: Mark) -> Mark:
    """The mark that a task passes on to the readers of its result."""
    via = [*mark.get("via", ()), task]
    if len(via) <= _MAX_VIA:
        return {**mark, "via": via}
    return {**mark, "via": [via[0], *via[2:]], "omitted": mark.get("omitted", 0) + 1}


class MarkedTransport:
    """The calls of a client. They carry the mark of the calling work, and mark it with what they return."""

    def __init__(
        self, transport: Transport | ClientTransport, own: Work | None = None, calls: Recorder | None = None
    ) -> None:
        self._transport = transport
        self._own = own
        self._calls = calls

    async def close(self) -> None:
        await self._transport.close()

    @property
    def callers(self) -> list[Work]:
        """The work that the client was made for, and the work that is running."""
        return [work for work in dict.fromkeys((self._own, current_work.get())) if work is not None]

    @property
    def mark(self) -> Mark | None:
        return strictest(*(work.outgoing_mark for work in self.callers))

    @property
    def work_headers(self) -> Mapping[str, str]:
        return ambient_headers() if self._own is None else self._own.headers

    def check(self, path: str, stated: Mapping[str, Any]) -> None:
        """Raises if this write follows a suspension, or would escape the tenant or the budget of the running work."""
        for work in self.callers:
            work.check_writing()
        if self._own is None:
            if not _names_tenant(stated):
                _refuse_if_late()
                _require_own_client(path, stated)
            _require_tree_budget(path, stated)

    async def call(self, method: str, path: str, body: object = None, **options: Any) -> Any:
        """Like Transport.call()."""
        if method != "GET":
            self.check(path, body if isinstance(body, Mapping) else {})
        elif self._own is None and _USES_NAME.fullmatch(path):
            _require_own_client(path, {})
        content = None if body is None else dumps(body, is_exact=True)
        headers = dict(options.pop("headers", None) or {})
        key = headers.get("idempotency-key")
        if key == "":
            # The server does not record a key with this prefix as a source id.
            headers["idempotency-key"] = f"muster-random-{uuid.uuid4().hex}"

        async def send(recording: Mapping[str, str]) -> httpx.Response:
            return await self.send(method, path, content, headers={**headers, **recording}, **options)

        if method == "GET" or self._calls is None:
            response = await send({})
        else:
            response = await self._calls.perform(f"{method} {path}", content, key, send)
        return json.loads(response.content) if response.content else None

    async def send(self, method: str, path: str, content: Content | None = None, **options: Any) -> httpx.Response:
        """Like Transport.send()."""
        if self.callers:
            options["headers"] = {
                **(options.get("headers") or {}),
                **self.work_headers,
                "muster-chain": _chain_of(self.mark),
            }
        try:
            response = await self._transport.send(method, path, content, **options)
        except MusterError as error:
            if isinstance(error.details, Mapping) and (mark := error.details.get("untrusted")):
                await self._read(mark)
            raise
        try:
            if header := response.headers.get("muster-untrusted"):
                await self._read(json.loads(header))
        except BaseException:
            await response.aclose()
            raise
        return response

    async def _read(self, mark: Mark) -> None:
        for work in self.callers:
            await work.read_untrusted(mark)


def _chain_of(mark: Mark | None) -> str:
    counts = (request_chain.get() or "0.0").split(".")[:2]
    return ".".join(counts if mark is None else [*counts, base64.urlsafe_b64encode(json.dumps(mark).encode()).decode()])
