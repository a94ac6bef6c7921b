"""The client: submits tasks and reads their results."""

import asyncio
import functools
import logging
import math
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, aclosing, nullcontext, suppress
from typing import Any, Literal, Self, Unpack, overload

from . import _outbox, _settings
from ._attempt import Attempt, current_attempt
from ._blocking import Blocking, LoopThread, blocking
from ._database import Transaction
from ._json import present
from ._limits import Limits, SyncLimits
from ._messaging import Messaging
from ._operating import Operating
from ._options import TaskOptions, task_body, to_fields
from ._redirect import ClientTransport
from ._schedules import Schedules, SyncSchedules
from ._schema import schema_of
from ._stream import Chunk, Reset, read_stream
from ._threads import SyncThreads
from ._time import Duration, seconds
from ._transactions import KeyedTransaction
from ._transport import Transport, idempotent, segment
from ._untrusted import MarkedTransport, Recorder, current_work
from ._votes import SyncVotes
from ._workflows import SyncWorkflows, Workflows
from .errors import InvalidInput, TaskCancelled, TaskFailed, TaskNotFound, WaitTimeout

_log = logging.getLogger("muster")
_STILL_WAITING = "call() still waits for task '%s': `timeout` limits each attempt. To limit the wait, pass `wait`."
_MAX_WAIT = 30
_MAX_COMMIT_WAIT = 30
"""How long result() waits for the commit of a task that this process has written to the outbox."""
_COMMIT_POLL = 0.1


class AsyncClient(Messaging, Operating):
    """A client for asyncio programs.

    `url` and `api_key` default to MUSTER_API_URL and MUSTER_API_KEY, and then to a `muster up` in this or a parent
    directory. During an outage, each call is retried for `retry_for`.
    """

    def __init__(self, url: str | None = None, *, api_key: str | None = None, retry_for: Duration = 30) -> None:
        self._transport = MarkedTransport(ClientTransport(url, api_key, seconds(retry_for)))
        self._attempt: Attempt | None = None
        self._owns_transport = True

    @classmethod
    def _within(cls, transport: Transport, attempt: Attempt | None, calls: Recorder | None = None) -> Self:
        """A client on an agent's connections, whose submissions join the tree of the attempt's task."""
        client = cls.__new__(cls)
        client._transport = MarkedTransport(transport, attempt, calls)
        client._attempt, client._owns_transport = attempt, False
        return client

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        if self._owns_transport:
            await self._transport.close()

    @functools.cached_property
    def workflows(self) -> Workflows:
        return self._watched(Workflows(self._transport), "workflows")

    @functools.cached_property
    def schedules(self) -> Schedules:
        return self._watched(Schedules(self._transport), "schedules")

    @functools.cached_property
    def limits(self) -> Limits:
        return self._watched(Limits(self._transport), "limits")

    async def submit(
        self,
        capability: str,
        input: object = None,
        *,
        idempotency_key: str | None = None,
        transaction: Transaction | None = None,
        reply_to: str | None = None,
        correlation_id: str | None = None,
        **options: Unpack[TaskOptions],
    ) -> str:
        """Submits a task and returns its id. Submissions with the same `idempotency_key` create one task.

        `transaction` is a connection or cursor of psycopg, or a DatabaseAdapter. The call then only writes a row to the
        outbox, and takes effect if and when the transaction commits. The task's outcome is then sent to the granted
        destination `reply_to`, with the task's id or `correlation_id`. See docs/guides/database.md.
        """
        reply = _outbox.reply_fields(transaction, reply_to, correlation_id)
        body = {**task_body(capability, input, options), **reply}
        if transaction is None:
            return str((await self._create("/api/v1/tasks", body, idempotency_key))["id"])
        row = _outbox.task_row(self._transport, self._parent, body, idempotency_key)
        await _outbox.insert(transaction, row)
        return row.id

    @overload
    async def transaction[T](
        self, database: Any, key: str, function: Callable[..., Awaitable[T]], /, *args: Any
    ) -> T: ...
    @overload
    async def transaction[T](self, database: Any, key: str, function: Callable[..., T], /, *args: Any) -> T: ...
    async def transaction(self, database: Any, key: str, function: Callable[..., Any], /, *args: Any) -> Any:
        """Calls `function(connection, *args)` in a transaction, and stores its result there under `key`.

        Once that has committed, calls with the same key return the result without calling the function. `database` is a
        pool of psycopg, or a function that opens a connection or a DatabaseAdapter. A `def` runs in a thread.
        """
        return await KeyedTransaction(self._transport, database, key, function, args).run()

    async def submit_many(
        self,
        capability: str,
        inputs: Sequence[object],
        *,
        idempotency_key: str | None = None,
        **options: Unpack[TaskOptions],
    ) -> list[str]:
        """Submits one task per input, as one run, and returns their ids in the same order."""
        if not inputs:
            return []
        shared = task_body(capability, None, options)
        run_fields = ["labels", "budget", "on_budget_spent", "parent"]
        run = {name: shared.pop(name) for name in run_fields if name in shared}
        tasks = [{**shared, **present(parameters=input)} for input in inputs]
        return list((await self._create("/api/v1/runs", {**run, "tasks": tasks}, idempotency_key))["tasks"])

    async def submit_run(
        self, /, tasks: Sequence[Mapping[str, Any]], *, idempotency_key: str | None = None, **fields: Any
    ) -> dict[str, str]:
        """Submits tasks that depend on each other, and returns their ids by key.

        A task has `capability`, `parameters`, `key`, `after`, `on_failure` and the options of submit(). The run accepts
        `name`, `priority`, `deadline`, `expiration`, `unique`, `labels` and `budget`. If another run holds the unique
        key, the ids are those of its tasks.
        """
        body = {**to_fields(fields), "tasks": [to_fields(task) for task in tasks]}
        created = await self._create("/api/v1/runs", body, idempotency_key)
        if created.get("deduplicated"):
            return {id.partition(".")[2]: id for id in created["tasks"]}
        return {task.get("key", str(index)): created["tasks"][index] for index, task in enumerate(tasks)}

    async def start_workflow(
        self, /, name: str, input: object = None, *, idempotency_key: str | None = None, **fields: Any
    ) -> str:
        """Starts a workflow, and returns its id for result(). Accepts `priority`, `labels` and `budget`."""
        created = await self._create("/api/v1/workflows", present(type=name, input=input, **fields), idempotency_key)
        return str(created["workflow_id"])

    async def _create(self, path: str, body: dict[str, Any], key: str | None) -> Any:
        _refuse_transaction(body)
        headers = idempotent(key)
        created = await self._call("POST", path, {**present(parent=self._parent), **body}, headers=headers)
        attempt = current_attempt.get()
        if attempt is not None and not attempt.has_ended and not created.get("deduplicated"):
            attempt.submitted.update(created.get("tasks") or [created.get("workflow_id") or created["id"]])
        return created

    @overload
    async def result[T](self, task: str, returns: type[T], *, timeout: Duration | None = None) -> T: ...
    @overload
    async def result(self, task: str, returns: Any = ..., *, timeout: Duration | None = None) -> Any: ...
    async def result(self, task: str, returns: Any = Any, *, timeout: Duration | None = None) -> Any:
        """Waits for a task, and returns its result as the type `returns`.

        Raises TaskFailed, TaskCancelled, or WaitTimeout after `timeout`.
        """
        until = math.inf if timeout is None else time.monotonic() + seconds(timeout)
        # The handler may do without the result, and a replay of the task must then be refused.
        attempt = current_attempt.get()
        headers = {"muster-submitter": attempt.id} if attempt is not None and task in attempt.submitted else {}
        path = _task(task, "/result")
        commit_by = time.monotonic() + _MAX_COMMIT_WAIT
        async with self._waiting_for(task):
            while True:
                wait = round(max(0, min(until - time.monotonic(), _MAX_WAIT)), 3)
                try:
                    outcome = await self._call("GET", path, query={"wait": wait}, headers=headers, wait=wait)
                except TaskNotFound:
                    if task not in _outbox.pending or time.monotonic() >= commit_by:
                        raise
                    outcome = {"status": "uncommitted"}
                    await asyncio.sleep(_COMMIT_POLL)
                if outcome["status"] in ("completed", "dead", "cancelled"):
                    return schema_of(returns).parse(output_of(outcome), f"The result of task '{task}'")
                if time.monotonic() >= until:
                    raise WaitTimeout(f"Task '{task}' is still {outcome['status']}. Next: muster task why {task}")

    async def call(
        self, capability: str, input: object = None, *, wait: Duration | None = None, **options: Unpack[TaskOptions]
    ) -> Any:
        """Submits a task and waits for its result. Raises WaitTimeout after `wait`; `timeout` limits each attempt."""
        _refuse_transaction(options)
        task = await self.submit(capability, input, **options)
        if wait is None and options.get("timeout") is not None:
            try:
                return await self.result(task, timeout=options["timeout"])
            except WaitTimeout:
                _log.warning(_STILL_WAITING, task)
        return await self.result(task, timeout=wait)

    async def stream(self, task: str, *, tree: bool = False) -> AsyncGenerator[Chunk | Reset]:
        """Yields the chunks of a task from the first, with `tree` also its descendants'. Raises like result()."""
        async with aclosing(read_stream(self._transport, task, tree, self._mark_reader)) as items:
            while True:
                async with self._waiting_for(task):
                    item = await anext(items, None)
                if item is None:
                    break
                yield item
        await self.result(task)

    async def task(self, task: str) -> dict[str, Any]:
        """The record of a task: its `status`, `attempt`, `progress` and more."""
        return dict(await self._call("GET", _task(task)))

    async def cancel(self, task: str, *, tree: Literal[True] = True) -> bool:
        """Cancels a task and its descendants, except `detached` ones. Returns False if the task had already ended."""
        if not tree:
            raise InvalidInput(
                "A cancellation always reaches the descendants of a task. Next: remove `tree=False`, and submit the "
                "tasks that must outlive their parent with `detached=True`."
            )
        return bool((await self._transport.call("POST", _task(task, "/cancel")))["cancelled"])

    async def set_priority(self, task: str, priority: str) -> str:
        """Changes the priority of a waiting task, or of a whole run. Returns the previous one."""
        return str((await self._call("POST", _task(task, "/priority"), {"priority": priority}))["previous"])

    async def skip(self, task: str, reason: str) -> bool:
        """Skips an unfinished or dead task, and lets its dependents run. Returns False if it was skipped before."""
        return bool((await self._call("POST", _task(task, "/skip"), {"reason": reason}))["changed"])

    async def complete(self, task: str, result: object, reason: str) -> bool:
        """Like skip(), but the task completes with `result`, which must match the output schema of its capability."""
        body = {"result": result, "reason": reason}
        return bool((await self._call("POST", _task(task, "/complete"), body))["changed"])

    async def approve(self, task: str, *, key: str | None = None, note: str | None = None, data: object = None) -> bool:
        """Approves a task, or its step `key`. Returns False if it was not waiting for approval."""
        answer = await self._call("POST", _task(task, "/approve"), present(key=key, note=note, data=data))
        return bool(answer["approved"])

    async def refuse(self, task: str, reason: str, *, key: str | None = None) -> bool:
        """Refuses the approval of a task, or of its step `key`. Returns False if it was not waiting for approval."""
        answer = await self._transport.call("POST", _task(task, "/refuse"), present(key=key, reason=reason))
        return bool(answer["refused"])

    async def send_event(
        self, workflow: str, event: str, data: object = None, *, transaction: Transaction | None = None
    ) -> bool:
        """Sends an event to a workflow. Returns whether it was recorded. With `transaction`, see submit()."""
        if transaction is not None:
            await _outbox.insert(transaction, _outbox.message_row(self._transport, workflow, data, event=event))
            return True
        path = f"/api/v1/workflows/{segment(workflow)}/events"
        return bool((await self._call("POST", path, present(event=event, data=data)))["sent"])

    async def artifact(self, task: str, name: str) -> bytes:
        """Downloads an artifact of a task."""
        response = await self._transport.send("GET", _task(task, f"/artifacts/{segment(name)}"))
        await self._mark_reader({task})
        return response.content

    def _waiting_for(self, task: str) -> AbstractAsyncContextManager[None]:
        work = self._attempt or current_work.get()
        return work.waiting_for(task) if isinstance(work, Attempt) else nullcontext()

    async def _mark_reader(self, tasks: set[str]) -> None:
        """Marks the handler if one of the tasks is marked. Call it after reading, since a task may acquire a mark."""
        if not self._transport.callers:
            return
        for task in tasks:
            # A descendant may have been deleted before its chunks.
            with suppress(TaskNotFound):
                if "untrusted" in await self.task(task):
                    return


def _refuse_transaction(options: Mapping[str, Any]) -> None:
    if options.get("transaction") is not None:
        raise TypeError("This call cannot join a transaction. Next: use submit(), or make the call after the commit.")


def _task(task: str, rest: str = "") -> str:
    return f"/api/v1/tasks/{segment(task)}{rest}"


def output_of(outcome: Mapping[str, Any]) -> Any:
    """The output of a finished task. Raises TaskFailed or TaskCancelled."""
    if outcome["status"] == "completed":
        return outcome.get("output")
    task, reason = outcome["id"], outcome.get("reason")
    if outcome["status"] == "cancelled":
        raise TaskCancelled(f"Task '{task}' was cancelled ({reason}).", details=outcome)
    message = outcome.get("error", {}).get("message", "no error was recorded")
    raise TaskFailed(f"Task '{task}' failed ({reason}): {message}", details=outcome)


class Client(Blocking[AsyncClient]):
    """A client for synchronous programs, with the methods of AsyncClient. Threads may share it."""

    def __init__(self, url: str | None = None, *, api_key: str | None = None, retry_for: Duration = 30) -> None:
        inner = AsyncClient(url, api_key=api_key, retry_for=retry_for)
        self._thread: LoopThread | None = LoopThread("muster-client")
        self._test = _settings.test_endpoint
        super().__init__(inner, self._thread.loop)

    @classmethod
    def _within(cls, owner: Blocking[Any], inner: AsyncClient) -> Self:
        """A client on the event loop of an agent."""
        client = cls.__new__(cls)
        Blocking.__init__(client, inner, owner._loop)
        client._thread = None
        return client

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        # A client that is older than the running test is needed by the next one.
        if self._thread is not None and (_settings.test_endpoint is None or _settings.test_endpoint is self._test):
            self._wait(self._inner.close())
            self._thread.close()
            self._thread = None

    def submit(
        self,
        capability: str,
        input: object = None,
        *,
        idempotency_key: str | None = None,
        transaction: Transaction | None = None,
        reply_to: str | None = None,
        correlation_id: str | None = None,
        **options: Unpack[TaskOptions],
    ) -> str:
        """See AsyncClient.submit()."""
        inner = self._inner
        reply = _outbox.reply_fields(transaction, reply_to, correlation_id)
        if transaction is None:
            return self._wait(inner.submit(capability, input, idempotency_key=idempotency_key, **options))
        body = {**task_body(capability, input, options), **reply}
        row = _outbox.task_row(inner._transport, inner._parent, body, idempotency_key)
        _outbox.insert_blocking(transaction, row)
        return row.id

    def publish(self, topic: str, data: object = None, *, transaction: Transaction | None = None) -> None:
        """See AsyncClient.publish()."""
        if transaction is None:
            return self._wait(self._inner.publish(topic, data))
        _outbox.insert_blocking(transaction, self._inner._event_row(topic, data))

    def send_event(
        self, workflow: str, event: str, data: object = None, *, transaction: Transaction | None = None
    ) -> bool:
        """See AsyncClient.send_event()."""
        if transaction is None:
            return self._wait(self._inner.send_event(workflow, event, data))
        _outbox.insert_blocking(transaction, _outbox.message_row(self._inner._transport, workflow, data, event=event))
        return True

    def transaction[T](self, database: Any, key: str, function: Callable[..., T], /, *args: Any) -> T:
        """See AsyncClient.transaction(). The function runs in the calling thread."""
        result: T = KeyedTransaction(self._inner._transport, database, key, function, args).run_blocking()
        return result

    submit_many = blocking(AsyncClient.submit_many)
    submit_run = blocking(AsyncClient.submit_run)
    start_workflow = blocking(AsyncClient.start_workflow)
    call = blocking(AsyncClient.call)
    task = blocking(AsyncClient.task)
    tasks = blocking(AsyncClient.tasks)
    why = blocking(AsyncClient.why)
    retry = blocking(AsyncClient.retry)
    approvals = blocking(AsyncClient.approvals)
    cancel = blocking(AsyncClient.cancel)
    set_priority = blocking(AsyncClient.set_priority)
    skip = blocking(AsyncClient.skip)
    complete = blocking(AsyncClient.complete)
    approve = blocking(AsyncClient.approve)
    refuse = blocking(AsyncClient.refuse)
    artifact = blocking(AsyncClient.artifact)
    request = blocking(AsyncClient.request)
    gather = blocking(AsyncClient.gather)
    broadcast = blocking(AsyncClient.broadcast)

    @property
    def workflows(self) -> SyncWorkflows:
        return SyncWorkflows(self._inner.workflows, self._loop)

    @property
    def schedules(self) -> SyncSchedules:
        return SyncSchedules(self._inner.schedules, self._loop)

    @property
    def limits(self) -> SyncLimits:
        return SyncLimits(self._inner.limits, self._loop)

    @property
    def votes(self) -> SyncVotes:
        return SyncVotes(self._inner.votes, self._loop)

    @property
    def threads(self) -> SyncThreads:
        return SyncThreads(self._inner.threads, self._loop)

    @overload
    def result[T](self, task: str, returns: type[T], *, timeout: Duration | None = None) -> T: ...
    @overload
    def result(self, task: str, returns: Any = ..., *, timeout: Duration | None = None) -> Any: ...
    def result(self, task: str, returns: Any = Any, *, timeout: Duration | None = None) -> Any:
        """See AsyncClient.result()."""
        return self._wait(self._inner.result(task, returns, timeout=timeout))

    def stream(self, task: str, *, tree: bool = False) -> Iterator[Chunk | Reset]:
        """See AsyncClient.stream()."""
        return self._iterate(self._inner.stream(task, tree=tree))
