"""Workflows: functions whose steps are recorded, so that they resume after a crash or a long wait."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any, Literal, Unpack, overload

from . import _waits
from ._attempt import Attempt
from ._context import Context
from ._json import present
from ._loop import unordered_branch
from ._options import Retry, TaskOptions
from ._repetitions import Repetitions
from ._signature import Signature
from ._step_code import Code, idempotency_key, reader
from ._steps import Json, Steps
from ._time import Duration, milliseconds
from ._transactions import as_step
from ._undo import Compensation
from ._waits import MAX_CONCURRENCY, Decision, optional_seconds, run_tasks, snapshot, task_command, undo_of
from .errors import InvalidInput, MusterError, WaitTimeout

_MAX_NAME = 90


class Flow:
    """The steps of a workflow. Each has a name that is unique in the workflow, and completes once.

    The function runs again from its start after a crash or a long wait, and finished steps then return their recorded
    results. Code outside steps must therefore be deterministic, and await only steps. It may use asyncio.gather(),
    asyncio.wait(), tasks and the timers of asyncio, which are durable.
    """

    def __init__(self, steps: Steps, id: str) -> None:
        self.id = id
        """The id of the workflow, which is also that of its task."""
        self.context = Context(steps.attempt, steps)
        """The context of the attempt, with `log`, `emit`, `spend` and `idempotency_key`."""
        self._steps = steps
        self.lock = self.context.lock
        """Holds a lock during an `async with` block, even while the workflow is suspended. See Context.lock()."""
        self._names: set[str] = set()
        self._repetitions = Repetitions()
        self._receives: dict[str, tuple[int, Literal["waiting", "cancelled", "ended"]]] = {}
        steps.attempt.operations.watch(self, "flow")

    @overload
    async def step[T](
        self,
        name: str,
        function: Callable[..., Awaitable[T]],
        /,
        *args: Any,
        retry: Retry | None = None,
        timeout: Duration | None = None,
        undo: Callable[[T], object] | None = None,
    ) -> T: ...
    @overload
    async def step[T](
        self,
        name: str,
        function: Callable[..., T],
        /,
        *args: Any,
        retry: Retry | None = None,
        timeout: Duration | None = None,
        undo: Callable[[T], object] | None = None,
    ) -> T: ...
    async def step(
        self,
        name: str,
        function: Callable[..., Any],
        /,
        *args: Any,
        retry: Retry | None = None,
        timeout: Duration | None = None,
        undo: Callable[[Any], object] | None = None,
    ) -> Any:
        """Calls `function(*args)` and records its result with its types. Raises UnrecordableResult.

        A `def` runs in a thread. `retry` retries the function in place, and `timeout` limits each call. `undo` is
        called with the result if the workflow later fails or is cancelled.
        """
        if not callable(function):
            raise TypeError(f"Step '{name}' needs a function. Next: write flow.step(name, function, *args).")
        name = self._numbered(name)
        code = Code(name, function, args, optional_seconds(timeout))
        command = present(kind="step", name=name, retry=retry and retry.to_json())
        completion = await self._steps.begin(command, code, undo_of(name, undo, code.read))
        return self._steps.watch(name, code.read(self._steps.output_of(completion)))

    @overload
    async def transaction[T](
        self,
        name: str,
        database: Any,
        function: Callable[..., Awaitable[T]],
        /,
        *args: Any,
        retry: Retry | None = None,
        undo: Callable[[T], object] | None = None,
    ) -> T: ...
    @overload
    async def transaction[T](
        self,
        name: str,
        database: Any,
        function: Callable[..., T],
        /,
        *args: Any,
        retry: Retry | None = None,
        undo: Callable[[T], object] | None = None,
    ) -> T: ...
    async def transaction(
        self,
        name: str,
        database: Any,
        function: Callable[..., Any],
        /,
        *args: Any,
        retry: Retry | None = None,
        undo: Callable[[Any], object] | None = None,
    ) -> Any:
        """A step that writes to the application's PostgreSQL database exactly once.

        It calls `function(connection, *args)` in a transaction, which also stores the result. See Client.transaction().
        """
        code = as_step(self.context.client._transport, database, function)
        return await self.step(name, code, *args, retry=retry, undo=undo)

    async def task(
        self,
        name: str,
        capability: str,
        input: object = None,
        *,
        returns: Any = Any,
        undo: Callable[[Any], object] | None = None,
        **options: Unpack[TaskOptions],
    ) -> Any:
        """Submits a task, and returns its result as the type `returns`. Raises StepFailed."""
        read = reader(returns, name)
        name = self._numbered(name)
        command = task_command(name, name, capability, input, options)
        completion = await self._steps.begin(command, None, undo_of(name, undo, read))
        return self._steps.watch(name, read(self._steps.output_of(completion)))

    async def map(
        self,
        name: str,
        capability: str,
        inputs: Iterable[object],
        *,
        returns: Any = Any,
        concurrency: int = MAX_CONCURRENCY,
        **options: Unpack[TaskOptions],
    ) -> list[Any]:
        """Runs a task for each input, as the steps '<name> 1', '<name> 2' and so on. Returns the results in order."""
        named = ((self._numbered(f"{name} {number}"), input) for number, input in enumerate(inputs, 1))
        commands = (task_command(each, each, capability, input, options) for each, input in named)
        return await run_tasks(self._steps, commands, name, returns, concurrency)

    async def sleep(self, name: str, until: Duration | datetime) -> None:
        """Waits for a duration or until a time, at most 366 days."""
        await _waits.sleep(self._steps, self._numbered(name), until)

    async def wait_for(self, name: str, *, timeout: Duration | None = None, returns: Any = Any) -> Any:
        """Waits for the event with this name, and returns its data. Raises WaitTimeout."""
        read = self._steps.readings.reader(returns, name)
        command = present(kind="event", name=self._unique(name), expires_seconds=optional_seconds(timeout))
        return await read(self._data_of(await self._steps.begin(command)))

    async def receive(self, inbox: str, *, timeout: Duration | None = None, returns: Any = Any) -> Any:
        """Waits for the next message that is posted to this inbox. Raises WaitTimeout."""
        number, state = self._receives.get(_checked(inbox), (0, "ended"))
        if state == "waiting":
            raise InvalidInput(f"An earlier receive() from inbox '{inbox}' is still waiting. Next: await that one.")
        # The step of a cancelled call is still open, and takes the next message.
        number += state == "ended"
        command = present(
            kind="event", name=f"{inbox} #{number}", inbox=inbox, expires_seconds=optional_seconds(timeout)
        )
        read = self._steps.readings.reader(returns, command["name"])
        self._receives[inbox] = (number, "waiting")
        try:
            completion = await self._steps.begin(command)
        except asyncio.CancelledError:
            self._receives[inbox] = (number, "cancelled")
            raise
        self._receives[inbox] = (number, "ended")
        if state == "cancelled" and "output" not in completion:
            return await self.receive(inbox, timeout=timeout, returns=returns)
        return await read(self._data_of(completion))

    async def approve(
        self,
        name: str,
        question: str | None = None,
        *,
        risk: float | None = None,
        timeout: Duration | None = None,
        returns: Any = None,
    ) -> Decision:
        """Waits for a person to decide. With `returns`, the approver must provide data of that type."""
        name = self._numbered(name)
        return await _waits.approve(self._steps, name, name, question, risk, timeout, returns)

    async def vote(
        self,
        name: str,
        question: str,
        *,
        voters: Sequence[str],
        quorum: Literal["majority", "unanimous"] | float = "majority",
        timeout: Duration = 300,
    ) -> dict[str, Any]:
        """Opens a vote, and returns it once it has ended. A number as `quorum` is the fraction that must vote yes."""
        rule = {"quorum": quorum} if isinstance(quorum, str) else {"quorum": "threshold", "threshold": quorum}
        vote = {"question": question, "voters": list(voters), "timeout_ms": milliseconds(timeout), **rule}
        command = {"kind": "vote", "name": self._numbered(name), "vote": vote}
        return dict(self._steps.output_of(await self._steps.begin(command)))

    async def update(self, name: str, /, **fields: object) -> dict[str, Any]:
        """Sets fields of the state that clients and the dashboard can read. Returns the new state."""
        command = {"kind": "update", "name": self._numbered(name), "state": snapshot(fields, name)}
        return dict(self._steps.output_of(await self._steps.begin(command)))

    def patched(self, name: str) -> bool:
        """Whether a change of the code applies here: `if flow.patched("fraud check"): await flow.step(...)`.

        It is False where an earlier attempt has continued without the change, and True from the first call at the end
        of the history on. Every replay gets the same results.
        """
        _checked(name)
        # The code of a step is not replayed.
        if idempotency_key.get() is not None:
            return True
        try:
            return self._steps.changes.patched(name)
        except MusterError as error:
            self._steps.attempt.fail(error)
            raise

    def _data_of(self, completion: Json) -> Any:
        if completion.keys().isdisjoint({"output", "error"}):
            raise WaitTimeout(f"The wait for '{completion['name']}' has expired.", retryable=False)
        return self._steps.output_of(completion)

    def _numbered(self, name: str) -> str:
        own = self._repetitions.next(name, _MAX_NAME) if isinstance(name, str) else name
        self._steps.require_order(f"begin the step '{name}'", unordered_branch.get())
        return self._unique(own)

    def _unique(self, name: str) -> str:
        if _checked(name) in self._names or name in self._steps.begun:
            raise InvalidInput(f"Two steps are named '{name}'. Next: to receive several messages, use flow.receive().")
        self._names.add(name)
        return name


def _checked(name: str) -> str:
    if not (isinstance(name, str) and 1 <= len(name) <= _MAX_NAME) or name.startswith("#"):
        raise InvalidInput(f"The name {name!r} must have 1 to {_MAX_NAME} characters, and must not begin with '#'.")
    return name


class Workflow:
    """The versions of a workflow's function, the current one first."""

    def __init__(
        self, name: str, functions: Mapping[str, Callable[..., Any]], is_strict: bool, renews_keys: bool | None
    ) -> None:
        self._is_strict = is_strict
        self._renews_keys = renews_keys
        self._versions = {version: Signature(function, name, Flow, Flow) for version, function in functions.items()}
        if not all(signature.is_async for signature in self._versions.values()):
            raise TypeError(f"Workflow '{name}' must be an `async def`. Its steps may be synchronous.")
        self.signature = next(iter(self._versions.values()))

    def _versions_for(self, input: Any) -> list[str]:
        """A new workflow begins on the first of these, so the versions that accept the input come first."""
        if len(self._versions) == 1:
            return list(self._versions)
        return sorted(self._versions, key=lambda version: not self._versions[version].accepts(input))

    async def invoke(self, attempt: Attempt) -> Any:
        input = attempt.task["parameters"]
        undone = input.get("$undo") if isinstance(input, dict) else None
        if isinstance(undone, str):
            replay = Compensation(attempt, list(self._versions))
            return await replay.undo(
                undone, lambda version, of: self._versions[version].call(of, Flow(replay, undone), replay.readings)
            )
        steps = Steps(attempt, self._versions_for(input), self._is_strict, self._renews_keys)
        try:
            version = str(await steps.open())
        except MusterError as error:
            if error.code == "UNDO_FAILED" and "undo" in error.details:
                raise error from MusterError(error.details["undo"], code="DEAD_TASK")
            raise
        return await steps.run(self._versions[version].call(input, Flow(steps, attempt.id), steps.readings))
