"""One attempt of a claimed task: its calls to the API, its time limit, and its early end."""

import asyncio
import contextvars
import functools
import os
import threading
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping
from contextlib import AbstractContextManager, asynccontextmanager, contextmanager
from typing import Any, Protocol

from ._loan import Loan
from ._loop import unobserved
from ._output import Output
from ._pools import metering
from ._session import Session
from ._settings import Endpoint
from ._tracing import SpanSeries
from ._transport import Transport, awaited_outage, log, segment
from ._unawaited import Operations
from ._untrusted import Mark, current_work, passed_on, strictest, tenant_headers
from .errors import LeaseLost, MusterError, Suspended, TaskTimeout

_ACTIVITY_INTERVAL = 60

current_attempt: contextvars.ContextVar[Attempt | None] = contextvars.ContextVar("muster.attempt", default=None)
before_handler: list[Callable[[Attempt], object]] = []
"""Integrations set their context variables here."""
metering.append(current_attempt)


@functools.cache
def _shared_transport(pid: int, endpoint: Endpoint, retry_for: float) -> Transport:
    return Transport(endpoint, retry_for, is_shared=True)


class Failed(BaseException):
    """The reason of an attempt that the SDK has failed. Its argument is the error."""


class Stopping(Suspended):
    """The reason of an attempt whose task is handed back. Nothing has failed, so the handler must not react to it."""

    code = "AGENT_STOPPING"


class Cache(Protocol):
    """Keeps a suspended workflow in memory. See _cache.py."""

    def offering(self, attempt: Attempt) -> AbstractContextManager[None]: ...

    async def hold(self, attempt: Attempt, size: int) -> None: ...


class Resident(Protocol):
    """The steps of a handler that may wait in memory. See _steps.py."""

    @property
    def is_resident(self) -> bool: ...

    async def await_guard(self) -> None: ...


def guard_asks(error: MusterError) -> bool:
    """Whether the request must be repeated after Resident.await_guard()."""
    return error.code == "GUARD_ASKS"


class Attempt:
    requester: str | None = None
    """The caller, if this is a request and not a task."""
    is_checked = False
    """Whether a check is following the code, so that no step may run."""
    open_locks = 0
    """How many blocks under a lock the code is in."""
    running_effects = 0
    """How many functions of once() are running."""
    timeout: float | None = None
    """The time limit with which the attempt has begun."""
    cache: Cache | None = None
    """Set if the code of a workflow may stay in memory through a suspension."""
    reside: Callable[[Attempt, asyncio.Event], Awaitable[None]] | None = None
    """Keeps a plain handler waiting while its task is suspended. See _residents.py."""
    steps: weakref.ref[Resident] | None = None
    """Weak, since a reference cycle would slow down every short task."""
    may_be_resident = False
    """Whether the API may have suspended the task for that."""
    skip_reason: str | None = None
    """Set by Context.skip(). Whatever the handler then returns is ignored."""
    spans: SpanSeries | None = None
    cache_offers = 0
    """Increases whenever the task may have been suspended or resumed with its code in memory."""

    def __init__(self, session: Session, task: Mapping[str, Any]) -> None:
        self.session = session
        self.task = task
        """The task, as the claim returned it."""
        self.id: str = task["id"]
        self.is_rerun_without_failure: bool = task.get("is_resumed", False)
        self.token: int = task["token"]
        self.untrusted: Mark | None = task.get("untrusted")
        self.instance = session.instance
        self.path = f"{session.path}/tasks/{segment(self.id)}"
        self.fence: Mapping[str, Any] = {"token": self.token, "instance": self.instance}
        """Identifies the attempt in its calls."""
        self.loop = asyncio.get_running_loop()
        self.output = Output(self._write, task.get("passages", ()))
        self.loan = Loan(lambda body: self.call("lend", body, even_if_ended=True)) if task.get("limits") else None
        self.aborted: asyncio.Future[BaseException] = self.loop.create_future()
        """Completes with the reason if the attempt ends before its handler does."""
        self.stopped = threading.Event()
        """Like `aborted`, for threads. It is set even while the event loop is blocked."""
        self.is_replaying = False
        """Whether the code of a workflow is repeating what an earlier attempt has logged."""
        self.reservations: set[str] = set()
        """The keys of those that the handler has opened itself."""
        self.has_returned = False
        """Whether the handler has ended before its attempt. Code that it has left running cannot affect the task."""
        self.has_ended = False
        """Like `has_returned`, but also if the attempt was aborted."""
        self.submitted: set[str] = set()
        """The tasks that its handler has submitted, through any client."""
        self.outage: list[MusterError] = []
        """See `awaited_outage`."""
        self.breaker_calls: list[Callable[[], dict[str, Any]]] = []
        """Describe its calls under breakers that are running, or that the end of the attempt has interrupted."""
        self.failed_breakers: set[str] = set()
        """The breakers of its failed and refused calls."""
        self._timer: asyncio.TimerHandle | None = None

    @functools.cached_property
    def operations(self) -> Operations:
        return Operations()

    @functools.cached_property
    def claims(self) -> dict[object, int]:
        """How often its code holds or waits for each asyncio lock and semaphore. See _contention.py."""
        return {}

    def enter(self) -> None:
        """Sets the context variables of its handler."""
        current_attempt.set(self)
        current_work.set(self)
        awaited_outage.set(self.outage)
        for prepare in before_handler:
            prepare(self)

    @property
    def began_at_0_2(self) -> bool:
        """Whether the task began at defaults 0.2 of releases up to 0.6.0, whose rules have shaped its records."""
        return self.requester is None and self.task.get("defaults") is None

    @property
    def is_exclusive(self) -> bool:
        """Whether another task, or another run of an effect, must not start beside its code."""
        return "grace_seconds" in self.task or self.open_locks + self.running_effects > 0

    def abort(self, reason: BaseException) -> None:
        """Ends the attempt and cancels its handler. The first reason counts."""
        if not self.aborted.done():
            self.aborted.set_result(reason)
            self.stopped.set()

    def fail(self, error: Exception) -> None:
        """Fails the attempt with an error that its handler cannot catch."""
        self.abort(Failed(error))

    def has_ended_with(self, error: BaseException) -> bool:
        """Whether the error only tells the code why the attempt was aborted."""
        if not self.aborted.done() or self.aborted.cancelled():
            return False
        reason = self.aborted.result()
        cause = reason.args[0] if isinstance(reason, Failed) else reason
        # Each parallel branch that a budget has stopped has an error of its own.
        is_alike = isinstance(error, MusterError) and isinstance(cause, MusterError) and error.code == cause.code
        return error is reason or error is cause or is_alike or isinstance(error, Suspended)

    def lose(self) -> None:
        """Aborts an attempt that the API has already ended. May be called from any thread."""
        self.loop.call_soon_threadsafe(self.abort, self.lost())
        self.stopped.set()

    def lost(self) -> LeaseLost:
        return LeaseLost(f"Task '{self.id}' was cancelled, timed out, or belongs to another attempt.")

    def resumed(self, number: int) -> None:
        """The code has stayed in memory through a suspension, and continues in this attempt."""
        self.task = {**self.task, "attempt": number}
        if self.spans is not None:
            self.spans.next(number)
        if self.timeout is not None:
            self.limit(self.timeout)

    def check(self) -> None:
        """Raises the reason if the attempt was aborted."""
        if self.aborted.done():
            raise self.aborted.result()

    def check_writing(self) -> None:
        """Raises once the task is suspended. Its handler runs again, so this run must have no further effect."""
        if self.aborted.done() and isinstance(reason := self.aborted.result(), Suspended):
            raise reason

    def require_task(self) -> None:
        """Raises in a request."""

    def limit(self, seconds: float) -> None:
        """Aborts the attempt after this time."""
        self.clear_limit()
        self._late = TaskTimeout(f"Task '{self.id}' exceeded its time limit of {seconds:g} s. It may still be running.")
        self._timer = self.loop.call_later(seconds, self.abort, self._late)

    @contextmanager
    def limit_paused(self) -> Iterator[None]:
        """The block does not count towards the time limit."""
        left = None if self._timer is None else self._timer.when() - self.loop.time()
        self.clear_limit()
        yield
        if left is not None:
            self._timer = self.loop.call_later(left, self.abort, self._late)

    def extend_limit(self, seconds: float) -> None:
        with unobserved():
            if self._timer is not None and self.loop.time() + seconds > self._timer.when():
                self.limit(seconds)

    def clear_limit(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    async def call(self, verb: str, body: Mapping[str, Any], *, wait: float = 0, even_if_ended: bool = False) -> Any:
        """Posts to /agents/{id}/tasks/{task}/{verb} with the token. LeaseLost and Suspended abort the attempt."""
        if not even_if_ended:
            self.check()
        fenced = {**body, **self.fence}
        transport, is_on_loop = self.session.transport, asyncio.get_running_loop() is self.loop
        # A blocking Client has its own loop, and the handler that waits for it may be blocking the agent's.
        if not is_on_loop:
            transport = _shared_transport(os.getpid(), transport.endpoint, transport.retry_for)
        try:
            return await transport.call("POST", f"{self.path}/{verb}", fenced, wait=wait)
        except (LeaseLost, Suspended) as reason:
            if is_on_loop:
                self.abort(reason)
            else:
                self.loop.call_soon_threadsafe(self.abort, reason)
            raise

    @asynccontextmanager
    async def waiting_for(self, task: str) -> AsyncIterator[None]:
        """Lends its limit slots during the wait of any client."""
        with self.staying_active():
            if self.loan is None or self.has_ended:
                yield
                return
            loan = self.loan if asyncio.get_running_loop() is self.loop else self._loan_on_this_loop()
            async with loan.during(task):
                yield

    @contextmanager
    def staying_active(self) -> Iterator[None]:
        """Wraps a wait for a task or a lock, which `muster status` would otherwise report as a hung handler."""
        with unobserved():
            reporting = asyncio.create_task(self._report_activity())
        try:
            yield
        finally:
            reporting.cancel()

    async def _report_activity(self) -> None:
        await asyncio.sleep(_ACTIVITY_INTERVAL)
        while self.requester is None and not self.has_ended:
            try:
                # An extension counts as activity, and never shortens the time limit.
                await self.call("extend", {"seconds": 0.001}, even_if_ended=True)
            except LeaseLost, Suspended:
                return  # The call has aborted the attempt.
            except MusterError as error:
                log.warning("The wait of task '%s' was not reported: %s", self.id, error)
            await asyncio.sleep(_ACTIVITY_INTERVAL)

    def _loan_on_this_loop(self) -> Loan:
        async def send(body: Mapping[str, Any]) -> Any:
            try:
                return await self.call("lend", body, even_if_ended=True)
            except LeaseLost:
                loan.close()
                raise

        loan = Loan(send)
        return loan

    async def read_untrusted(self, mark: Mark) -> None:
        """Marks the task. Await it before the handler gets untrusted data."""
        self.untrusted = strictest(self.untrusted, mark)
        if not self.has_returned:
            await self.past_guard(lambda terms: self.call("untrusted", {**mark, **terms}))

    async def past_guard[T](self, request: Callable[[Mapping[str, Any]], Awaitable[T]]) -> T:
        """Makes a request that may mark the task, and waits in memory if a guard asks. `request` gets extra fields."""
        steps = self.steps() if self.steps else None
        # A blocking Client has its own loop, and the handler that waits for it may be blocking the agent's.
        if steps is None or not steps.is_resident or asyncio.get_running_loop() is not self.loop:
            return await request({})
        while True:
            try:
                return await request({"resident": True})
            except MusterError as error:
                if not guard_asks(error):
                    raise
            await steps.await_guard()

    @property
    def is_budgeted(self) -> bool:
        return bool(self.task.get("budgeted"))

    @property
    def headers(self) -> Mapping[str, str]:
        return tenant_headers(self.task.get("tenant"))

    @property
    def outgoing_mark(self) -> Mark | None:
        return self.untrusted and passed_on(self.id, self.untrusted)

    async def _write(self, batch: Mapping[str, Any]) -> None:
        await self.call("output", batch, even_if_ended=True)


def is_exact() -> bool:
    """The argument of dumps() for what a replay computes again. Defaults 0.2 recorded converted sets and keys."""
    attempt = current_attempt.get()
    return attempt is None or not attempt.began_at_0_2


def paying_attempt(attempt: Attempt | None) -> Attempt | None:
    """Who pays for a model call in the context of this attempt, or of none. None: the call is not metered.

    Invariant: a call in work that has a tenant or budget is charged to a running handler, or is refused before it is
    sent.
    """
    if attempt is not None and not attempt.has_returned:
        return attempt
    work = attempt or current_work.get()
    if work is None or not (work.headers or work.is_budgeted):
        return None
    raise MusterError(
        "This model call cannot be charged to its tenant or budget, because it comes from a listener, or from code "
        "that a handler has left running. Next: await the call in a handler, or submit a task that makes it.",
        code="NOT_SUPPORTED",
    )
