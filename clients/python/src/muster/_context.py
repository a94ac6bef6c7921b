"""What a handler can do for its task."""

import asyncio
import functools
import logging
import mimetypes
import os
import uuid
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from typing import Any, Never, overload

from ._attempt import Attempt
from ._blocking import Blocking, blocking, in_thread
from ._breakers import BreakerCall
from ._calls import RecordedCalls
from ._client import AsyncClient, Client
from ._durable import Durable, SyncDurable
from ._json import present
from ._model_calls import suspend_for_budget, waits_in_memory, work_beside
from ._options import Breaker
from ._schema import schema_of
from ._signature import Signature
from ._step_code import running_step
from ._steps import Steps
from ._time import Duration, seconds
from ._tracing import headers_of, trace_headers
from ._transport import Content, segment
from .errors import NoDependencyResult, Suspended

_task_log = logging.getLogger("muster.task")
_task_log.setLevel(logging.INFO)

_WAIT = 30
_MAX_SKIP_REASON = 500
"""The API counts up to 1000 UTF-16 units."""


class TaskInfo:
    """The attributes that Context and SyncContext share."""

    def __init__(self, attempt: Attempt) -> None:
        task = attempt.task
        self._attempt = attempt
        self.id: str = attempt.id
        """The id of the task. Pass it as an idempotency key to services that accept one."""
        self.run: str = task["run"]
        self.key: str = task["key"]
        """The name of the task within its run."""
        self.attempt: int = task["attempt"]
        """The attempt number, from 1."""
        self.token: int = attempt.token
        """A fencing token, which increases with every attempt."""
        self.priority: str = task["priority"]
        self.tenant: str | None = task.get("tenant")
        """The tenant of the task or request. Whatever the handler submits, publishes or opens belongs to it too."""
        self.agent: str = attempt.session.agent_id
        self.requester: str | None = attempt.requester
        """The caller, if the handler is serving a request and not a task."""
        self.log: logging.Logger = _task_log
        """A logger at level INFO. The records of other loggers also go to the task's log."""

    @property
    def labels(self) -> Mapping[str, str]:
        """The labels of the task, including inherited ones."""
        return dict(self._attempt.task.get("labels", {}))

    @property
    def traceparent(self) -> str:
        """The W3C trace context. Send it as the `traceparent` header to include a service in the trace."""
        return self.trace_headers["traceparent"]

    @property
    def trace_headers(self) -> dict[str, str]:
        """`traceparent` and, if the work has them, `tracestate` and `baggage`, for a service that you call."""
        return {**headers_of(self._attempt.task), **trace_headers()}

    @property
    def untrusted(self) -> Mapping[str, Any] | None:
        """The `source` and `via` of work that came from outside the fleet, or has read such work. Otherwise None."""
        return self._attempt.untrusted

    @property
    def cancelled(self) -> bool:
        """Whether the task was cancelled, timed out or was reassigned. Long synchronous work should check this."""
        return self._attempt.stopped.is_set()

    def skip(self, reason: str) -> Never:  # type: ignore[misc]
        """Ends this branch of the run: `return context.skip("nothing to upgrade")`.

        When the handler returns, the task is cancelled with the reason `skipped`, and so are its dependents, except
        those with the rule `continue`. The run does not fail. Raises in a request. Otherwise it returns None;
        its type only makes it fit the result of any handler.
        """
        self._attempt.require_task()
        if not isinstance(reason, str) or not reason:
            raise TypeError("The reason of skip() must be a string that is not empty.")
        self._attempt.skip_reason = reason[:_MAX_SKIP_REASON]


class Reservation:
    """A part of the budget that is set aside for one call."""

    def __init__(self, attempt: Attempt, key: str, amounts: Mapping[str, float] | None = None) -> None:
        self._amounts = amounts or {}
        self._attempt = attempt
        self._key = key
        self._is_settled = False
        attempt.reservations.add(key)

    async def settle(self, /, *, model: str | None = None, **used: float) -> dict[str, float]:
        """Replaces the reservation with the actual usage, and returns the remaining budget."""
        body = present(key=self._key, used=used, model=model)
        answer = await self._attempt.call("settle", body, even_if_ended=True)
        self._is_settled = True
        self._attempt.reservations.discard(self._key)
        return dict(answer["left"])

    async def _release(self) -> None:
        attempt = self._attempt
        attempt.reservations.discard(self._key)
        if self._is_settled:
            return
        if not attempt.aborted.done():
            await attempt.call("unreserve", {"key": self._key})
        # Otherwise the API releases it, since the attempt has ended.
        elif type(attempt.aborted.result()) is not Suspended:
            body = {"key": self._key, "used": self._amounts, "estimated": True}
            await asyncio.shield(attempt.call("settle", body, even_if_ended=True))


class SyncReservation(Blocking[Reservation]):
    """A Reservation in a synchronous handler."""

    settle = blocking(Reservation.settle)


class Context(TaskInfo, Durable):
    """The context of an `async def` handler. A handler whose attempt has ended gets asyncio.CancelledError."""

    def __init__(self, attempt: Attempt, steps: Steps | None = None) -> None:
        super().__init__(attempt)
        self._steps = steps or Steps(attempt)
        if attempt.requester is None:
            attempt.operations.watch(self, "context")

    @property
    def client(self) -> AsyncClient:
        """A client whose submissions join this task's tree, budget and trace. Its writes take effect once per task."""
        attempt, kept = self._attempt, self._steps.libraries
        if attempt.requester is not None:
            return AsyncClient._within(attempt.session.transport, attempt)
        if AsyncClient not in kept:
            kept[AsyncClient] = AsyncClient._within(attempt.session.transport, attempt, RecordedCalls(self._steps))
            attempt.operations.watch(kept[AsyncClient], "client")
        client: AsyncClient = kept[AsyncClient]
        return client

    async def mark_untrusted(self, source: str) -> None:
        """Marks the task as untrusted. Call it before using text from outside, such as a web page from `source`."""
        mark = {"source": source[:200] or "unknown", "read_by": self._attempt.task["capability"]}
        await self._attempt.read_untrusted(mark)

    async def progress(self, fraction: float, note: str | None = None) -> None:
        """Reports progress from 0 to 1."""
        await self._attempt.call("progress", present(fraction=fraction, note=note))

    async def add_labels(self, labels: Mapping[str, str]) -> None:
        """Adds labels to the task, and to the tasks that it submits afterwards. In a request, it has no effect."""
        await self._attempt.call("labels", {"labels": dict(labels)})
        self._attempt.task = {**self._attempt.task, "labels": {**self.labels, **labels}}

    async def emit(self, chunk: object) -> None:
        """Appends a value to the task's stream. It is buffered, and stored before the task ends."""
        self._attempt.check()
        await self._attempt.output.emit(chunk)

    async def extend(self, by: Duration) -> None:
        """Moves the time limit to this long from now, if that is later."""
        await self._attempt.call("extend", {"seconds": seconds(by)})
        self._attempt.extend_limit(seconds(by))

    async def dependencies(self) -> dict[str, Any]:
        """The results of the task's completed dependencies, by key."""
        return {} if self.requester is not None else await self._dependencies()

    @overload
    async def dependency[T](self, key: str, returns: type[T]) -> T: ...
    @overload
    async def dependency(self, key: str, returns: Any = ...) -> Any: ...
    async def dependency(self, key: str, returns: Any = Any) -> Any:
        """The result of one dependency, as the type `returns`. Raises NoDependencyResult, or InvalidInput."""
        if self.requester is not None:
            raise NoDependencyResult(f"There is no result of '{key}': a request has no dependencies.")
        result = (await self._dependencies(key=key))[key]
        return schema_of(returns).parse(result, f"The result of the dependency '{key}'")

    async def _dependencies(self, **query: str) -> dict[str, Any]:
        attempt, fenced = self._attempt, {"token": self.token, **query}
        read = functools.partial(attempt.session.transport.call, "GET", f"{attempt.path}/dependencies")
        return dict(await attempt.past_guard(lambda terms: read(query={**fenced, **terms})))

    async def spend(self, /, *, model: str | None = None, **used: float) -> dict[str, float]:
        """Reports usage, such as `usd=0.03, tokens=1200`, and returns the remaining budget. Raises BudgetSpent."""
        body = present(key=uuid.uuid4().hex, used=used, model=model, step=running_step.get())
        others = work_beside()
        body |= {"may_suspend": False} if waits_in_memory(others) else {}
        # The money is spent, so it is recorded even if the handler is cancelled.
        answer = await asyncio.shield(self._attempt.call("spend", body, even_if_ended=True))
        while others is not None and answer.keys() & {"would_suspend", "resident"}:
            # The API forgets the key during a long wait, and would then count the usage again.
            answer = await suspend_for_budget(self._attempt, others, "spend", {**body, "used": dict.fromkeys(used, 0)})
        return dict(answer["left"])

    @asynccontextmanager
    async def reserve(self, **amounts: float) -> AsyncIterator[Reservation]:
        """Sets aside the most that a call may cost. Released at the end unless it is settled. Raises BudgetSpent."""
        reservation = await self._reserve(amounts)
        try:
            yield reservation
        finally:
            await reservation._release()

    async def _reserve(self, amounts: Mapping[str, float]) -> Reservation:
        key = uuid.uuid4().hex
        # A suspension for a larger budget would interrupt the steps that run beside this call.
        others = work_beside()
        body = {"key": key, "amounts": amounts, "wait_seconds": _WAIT, "may_suspend": others is None}
        while True:
            answer = await self._attempt.call("reserve", body, wait=_WAIT)
            if others is not None and answer.get("would_suspend"):
                answer = await suspend_for_budget(self._attempt, others, "reserve", {**body, "wait_seconds": 0})
            if answer["granted"]:
                return Reservation(self._attempt, key, amounts)

    @asynccontextmanager
    async def breaker(self, name: str, options: Breaker | None = None) -> AsyncIterator[None]:
        """Runs a block that calls the service `name` under a circuit breaker that all agents share.

        While the breaker is open, this raises CircuitOpen instead. Let that propagate, like the errors of an outage:
        the task then waits without using an attempt.
        """
        call = BreakerCall(self._attempt, name, options)
        await call.begin()
        try:
            yield
        except BaseException as error:
            await call.end(error)
            raise
        await call.end(None)

    async def artifact(
        self, name: str, content: bytes | str | os.PathLike[str], *, media_type: str | None = None
    ) -> dict[str, Any]:
        """Stores bytes, text or the file at a Path, and returns a reference that can be part of the result."""
        attempt = self._attempt
        attempt.check()
        attempt.require_task()
        body: Content = (lambda: _read(content)) if isinstance(content, os.PathLike) else content
        query = present(token=self.token, instance=attempt.instance, type=media_type or mimetypes.guess_type(name)[0])
        path, headers = f"{attempt.path}/artifacts/{segment(name)}", {"content-type": "application/octet-stream"}
        return dict((await attempt.session.transport.send("PUT", path, body, query=query, headers=headers)).json())


async def _read(path: os.PathLike[str]) -> AsyncIterator[bytes]:
    with open(path, "rb") as file:
        while block := await in_thread(functools.partial(file.read, 256 * 1024)):
            yield block


class SyncContext(TaskInfo, SyncDurable, Blocking[Context]):
    """The context of a `def` handler, with the methods of Context. They raise once the attempt has ended."""

    def __init__(self, context: Context) -> None:
        TaskInfo.__init__(self, context._attempt)
        Blocking.__init__(self, context, context._attempt.loop)
        self._durable = context

    @property
    def client(self) -> Client:
        """A client whose submissions join this task's tree, budget and trace."""
        client = Client._within(self, self._inner.client)
        # A thread that waits for a result cannot check `cancelled`, and would keep its slot.
        client._aborted = self._attempt.aborted
        return client

    progress = blocking(Context.progress)
    add_labels = blocking(Context.add_labels)
    mark_untrusted = blocking(Context.mark_untrusted)
    emit = blocking(Context.emit)
    extend = blocking(Context.extend)
    dependencies = blocking(Context.dependencies)
    spend = blocking(Context.spend)
    artifact = blocking(Context.artifact)

    @overload
    def dependency[T](self, key: str, returns: type[T]) -> T: ...
    @overload
    def dependency(self, key: str, returns: Any = ...) -> Any: ...
    def dependency(self, key: str, returns: Any = Any) -> Any:
        """See Context.dependency()."""
        return self._wait(self._inner.dependency(key, returns))

    @contextmanager
    def reserve(self, **amounts: float) -> Iterator[SyncReservation]:
        """See Context.reserve()."""
        reservation = self._wait(self._inner._reserve(amounts))
        try:
            yield SyncReservation(reservation, self._loop)
        finally:
            self._wait(reservation._release())

    @contextmanager
    def breaker(self, name: str, options: Breaker | None = None) -> Iterator[None]:
        """See Context.breaker()."""
        call = BreakerCall(self._attempt, name, options)
        self._wait(call.begin())
        try:
            yield
        except BaseException as error:
            self._wait(call.end(error))
            raise
        self._wait(call.end(None))


async def call_handler(signature: Signature, attempt: Attempt) -> Any:
    """Runs the handler of a capability in this process, and returns its result as JSON."""
    context = Context(attempt)
    given = context if signature.is_async else SyncContext(context)
    return await context._steps.run(signature.call(attempt.task["parameters"], given, context._steps.readings))
