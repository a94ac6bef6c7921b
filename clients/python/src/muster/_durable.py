"""The durable methods of a handler's context: effects, waits, locks and handoffs."""

import asyncio
import zlib
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Concatenate, Unpack, overload

from . import _waits
from ._blocking import Jobs, wait_on
from ._caught import is_at_top
from ._codec import encode_refusal
from ._effect_timers import EffectTimers
from ._json import present
from ._locks import Lock, attempt_lock, held_tickets, workflow_lock
from ._loop import unordered_branch
from ._options import TaskOptions
from ._outcomes import refused_result
from ._recent import RecentOutcome, outcomes_of, read_outcomes
from ._repetitions import fitted, repeated_key
from ._schema import schema_of
from ._step_code import Code, before_effect, call_scope, idempotency_key, not_supported, reader
from ._steps import Json, Steps
from ._time import Duration, seconds
from ._turns import is_refusal
from ._waits import MAX_CONCURRENCY, Decision, optional_seconds, run_tasks, task_command
from .errors import InvalidInput, MusterError, TaskTimeout, UnrecordableResult, WaitTimeout

_MAX_KEY, _MAX_ONCE_KEY = 100, 128


@dataclass(frozen=True)
class Declined:
    """A handoff that was not accepted. `by` is None if the request expired."""

    by: str | None
    reason: str | None


class Durable:
    """A wait of more than about a second suspends the task. The handler stays in memory, and frees its slot.

    Each call has a key. If the handler runs again after a failure, it gets the recorded result of that key.
    """

    _steps: Steps

    @property
    def idempotency_key(self) -> str:
        """Inside once() or a step: a key for other services, which is the same if the code runs again."""
        if (key := idempotency_key.get()) is None:
            raise not_supported("Only the code of a step or of once() has an idempotency key", "use context.id")
        return key

    @overload
    async def once[T](self, key: str, function: Callable[..., Awaitable[T]], /, *args: Any) -> T: ...
    @overload
    async def once[T](self, key: str, function: Callable[..., T], /, *args: Any) -> T: ...
    async def once(self, key: str, function: Callable[..., Any], /, *args: Any) -> Any:
        """Calls `function(*args)` and records its result, so that later attempts skip the call."""
        return await self._once(Code(_fitted_effect(key), function, args))

    async def _once(self, code: Code) -> Any:
        """One run uses a key for one effect. It may call again to try after a failure, or to join the function."""
        used, name = self._steps.used_keys, (call_scope.get(), "once", code.name)
        earlier = used.get(name) if before_effect.get() is None else None
        if earlier not in (None, "running") and not (earlier != "ran" and self._may_share()):
            raise repeated_key("once", code.name)
        used.setdefault(name, "requested")
        try:
            result = await self._effect(code, lambda: used.update({name: "running"}))
        except BaseException:
            used.pop(name, None)
            raise
        used[name] = "ran" if used.get(name) in ("running", "ran") else "recorded"
        return result

    def _may_share(self) -> bool:
        """Release 0.7 gave equal calls one result. A handler that it has left waiting resumes without a failure."""
        return self._steps.attempt.is_rerun_without_failure

    async def _effect(self, code: Code, on_run: Callable[[], None]) -> Any:
        steps, key = self._steps, code.name
        timers = steps.timers
        if not isinstance(timers, EffectTimers):
            raise not_supported("A workflow cannot call once()", "use flow.step()")
        is_alone = not steps.is_held
        steps.failures.on_effect(key)
        steps.races.on_work()
        with steps.working(), steps.races.effect(key) as await_earlier:
            async with steps.effects[key], timers.around(key):
                with timers.deferred():
                    found = await steps.call("once", {"key": key, "is_alone": is_alone})
                    await await_earlier()
                if "output" not in found:
                    if is_at_top():
                        steps.failures.repeat(code, found.get("failures", ()))
                    await steps.admitted(f"#once:{key}")
                    await timers.expire_overdue()
                    on_run()
                    try:
                        output = await self._run_effect(code, found["idempotency_key"])
                    except UnrecordableResult as error:
                        if error.partial is None:
                            raise
                        output = encode_refusal(error)
                    except Exception as error:
                        if is_at_top() and not steps.attempt.stopped.is_set():
                            steps.failures.add(code, error)
                        raise
                    # The effect has happened, so it is recorded even if the caller is cancelled.
                    with timers.deferred():
                        found = await asyncio.shield(self._record(code, output))
        return code.read(found["output"])

    async def _run_effect(self, code: Code, key: str) -> Any:
        """A thread outlasts a timeout. The attempt waits for it, and its result is recorded for the retry."""
        attempt = self._steps.attempt
        attempt.running_effects += 1
        try:
            return await code.run(attempt, key, "once")
        except asyncio.CancelledError:
            if code.last.result and attempt.aborted.done() and isinstance(attempt.aborted.result(), TaskTimeout):
                late = {"key": code.name, "output": code.write(code.last.result[0])}
                await attempt.call("once", late, even_if_ended=True)
            raise
        finally:
            attempt.running_effects -= 1

    async def _record(self, code: Code, output: Any) -> Json:
        """If the API refuses the result, that is recorded instead, so that the effect is not repeated."""
        try:
            return await self._steps.call("once", {"key": code.name, "output": output})
        except MusterError as error:
            if not (is_refusal(error) or error.code == "NOT_SUPPORTED"):
                raise
            refusal = encode_refusal(refused_result(code, error))
        return await self._steps.call("once", {"key": code.name, "output": refusal})

    async def subtask(
        self, key: str, capability: str, input: object = None, *, returns: Any = Any, **options: Unpack[TaskOptions]
    ) -> Any:
        """Submits a task, and returns its result as the type `returns`. Raises TaskFailed or TaskCancelled."""
        read = reader(returns, key)
        key = _checked(key)
        command = task_command(f"#task:{key}", key, capability, input, options)
        command["name"] = self._use("#task:", "subtask", key, (capability, command["task"].get("parameters")))
        return self._steps.watch(command["name"], read(self._steps.output_of(await self._steps.begin(command))))

    async def subtasks(
        self, key: str, capability: str, inputs: Iterable[object], *, returns: Any = Any, **options: Unpack[TaskOptions]
    ) -> list[Any]:
        """Like subtask(), for many inputs concurrently. Returns their results in order."""
        key = _checked(key)
        commands = [task_command("", f"{key} {i + 1}", capability, x, options) for i, x in enumerate(inputs)]
        name = self._use(
            "#tasks:", "subtasks", key, (capability, [each["task"].get("parameters") for each in commands])
        )
        commands = [{**command, "name": f"{name}/{i}"} for i, command in enumerate(commands)]
        return await run_tasks(self._steps, commands, name, returns, MAX_CONCURRENCY)

    async def sleep(self, key: str, until: Duration | datetime) -> None:
        """Waits for a duration or until a time, at most 366 days."""
        await _waits.sleep(self._steps, self._use("#sleep:", "sleep", _checked(key)), until)

    def _use(self, prefix: str, method: str, key: str, args: object = None) -> str:
        """The name of this call's own step. A handler's retry may loop over other data, so `args` must not vary."""
        steps, scope = self._steps, call_scope.get()
        # A node of a graph may run again with the same keys.
        if before_effect.get() is not None:
            return prefix + key
        if steps.used_keys.setdefault((scope, method, key), args) != args and steps.versions is None:
            raise repeated_key(method, key)
        name = prefix + steps.repetitions[scope, method].next(key, _MAX_KEY)
        is_shared = method != "sleep" and self._may_share() and steps.is_behind and not steps.has_recorded(name)
        return prefix + key if is_shared else name

    async def approve(
        self,
        key: str,
        question: str | None = None,
        *,
        risk: float | None = None,
        timeout: Duration | None = None,
        returns: Any = None,
    ) -> Decision:
        """Waits for a person to decide. With `returns`, the approver must provide data of that type."""
        steps, key = self._steps, _checked(key)
        used, asked = steps.used_keys, (call_scope.get(), "question", key)
        # A handler joins a question for which it has stopped waiting, as in a loop of reminders.
        left = (*asked, question, risk)
        name = str(used.pop(left, None) or self._use("#approval 1:", "approve", key, (question, risk)))
        if name not in steps.begun and steps.versions is None and used.get(asked) == "open or granted":
            raise repeated_key("approve", key)
        if before_effect.get() is None:
            used[asked] = "open or granted"
        try:
            decision = await _waits.approve(
                steps, name, name.removeprefix("#approval 1:"), question, risk, timeout, returns
            )
        except asyncio.CancelledError:
            if steps.versions is None:
                used[left] = name
            raise
        if not decision:
            used.pop(asked, None)
        return decision

    async def ask_caller(self, key: str, question: str, *, timeout: Duration | None = None, returns: Any = Any) -> Any:
        """Asks the A2A caller that started this task, and returns the answer. Raises WaitTimeout."""
        asked = present(text=question, schema=None if returns is Any else schema_of(returns).json)
        name = self._use("caller:", "ask_caller", _checked(key), question)
        command = present(kind="event", name=name, question=asked, expires_seconds=optional_seconds(timeout))
        completion = await self._steps.begin(command)
        if completion.keys().isdisjoint({"output", "error"}):
            raise WaitTimeout(f"The caller has not answered '{key}' in time.", retryable=False)
        return await self._steps.readings.reader(returns, key)(self._steps.output_of(completion))

    async def recent_outcomes(
        self,
        *,
        capabilities: Sequence[str] | None = None,
        limit: int | None = None,
        comments: bool | None = None,
        untrusted: bool | None = None,
    ) -> list[RecentOutcome]:
        """The recent failures of this capability, newest first. Empty in a request.

        `comments=True` adds refusals and approvals, with their questions and comments, which may be another user's.
        `untrusted=True` includes those of untrusted tasks, and marks this task if it receives one. Outside a step or
        once(), the list is recorded, so a replay gets the same one.
        """
        steps = self._steps
        if steps.attempt.requester is not None:
            return []
        options = present(capabilities=capabilities, limit=limit, comments=comments, untrusted=untrusted)
        # A replay skips the code of a step, so its calls must not be counted.
        if idempotency_key.get() is not None:
            return outcomes_of(await read_outcomes(steps.attempt, options))
        if steps.versions is None:
            key = f"recent outcomes {zlib.crc32(repr(options).encode()):08x}"
            numbered = f"{key} #{_count(steps.counts, key)}"
            return outcomes_of(await self.once(numbered, read_outcomes, steps.attempt, options))
        name = f"#outcomes {_count(steps.counts, 'outcomes')}:recent outcomes"
        code = Code(name, read_outcomes, (steps.attempt, options))
        return outcomes_of(code.read(steps.output_of(await steps.begin({"kind": "step", "name": name}, code))))

    def lock(
        self, name: str, *, shared: bool = False, timeout: Duration | None = None
    ) -> AbstractAsyncContextManager[Lock]:
        """Holds a fleet-wide lock during an `async with` block. Raises LockHeld if it is not free within `timeout`."""
        steps, mode = self._steps, "shared" if shared else "exclusive"
        if steps.versions is None or idempotency_key.get() is not None:
            return attempt_lock(steps, name, mode, optional_seconds(timeout))
        steps.require_order(f"take the lock '{name}'", unordered_branch.get())
        return workflow_lock(steps, name, _count(steps.counts, "lock", name), mode, optional_seconds(timeout))

    async def hand_off(
        self,
        capability: str,
        *,
        reason: str,
        agent: str | None = None,
        context: object = None,
        ask: bool = False,
        timeout: Duration = 300,
    ) -> Declined:
        """Passes the task to another capability, and ends this attempt. With `ask`, it returns if that is declined."""
        steps = self._steps
        if steps.versions is not None:
            raise not_supported("A workflow cannot hand off its task", "use flow.task(), and return its result")
        if steps.is_held:
            raise not_supported("A task cannot be handed off while once() is running", "await once() first")
        terms = present(capability=capability, reason=reason, agent=agent, context=context)
        call = _count(steps.counts, "handoff", capability, agent)
        with steps.working():
            steps.attempt.output.end_replay()
            steps.attempt.output.keep()
            await steps.attempt.output.flush()
            answer = await steps.call(
                "hand-off", {**terms, "ask": ask, "expires_seconds": seconds(timeout), "call": call}
            )
        return Declined(answer.get("by"), answer.get("reason"))


def _count(counts: Counter[object], *what: object) -> int:
    counts[what] += 1
    return counts[what]


def _checked(key: str) -> str:
    if not (isinstance(key, str) and key):
        raise InvalidInput(f"The key of a step must be a string that is not empty, but is {key!r}.")
    return fitted(key, _MAX_KEY)


def _fitted_effect(key: str) -> str:
    return fitted(key, _MAX_ONCE_KEY) if isinstance(key, str) else key


def _waiting[**P, T](
    method: Callable[Concatenate[Durable, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[SyncDurable, P], T]:
    """Like blocking(). A thread cannot be cancelled, so the call raises once the attempt has ended."""

    def call(self: SyncDurable, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._until_ended(method(self._durable, *args, **kwargs))

    call.__doc__ = method.__doc__
    return call


class SyncDurable:
    """The methods of Durable in a synchronous handler. They raise Suspended when the task is suspended."""

    _durable: Durable

    subtask = _waiting(Durable.subtask)
    subtasks = _waiting(Durable.subtasks)
    sleep = _waiting(Durable.sleep)
    approve = _waiting(Durable.approve)
    ask_caller = _waiting(Durable.ask_caller)
    recent_outcomes = _waiting(Durable.recent_outcomes)
    hand_off = _waiting(Durable.hand_off)

    @property
    def idempotency_key(self) -> str:
        """See Context.idempotency_key."""
        return self._durable.idempotency_key

    def once[T](self, key: str, function: Callable[..., T], /, *args: Any) -> T:
        """See Context.once(). The function runs in the calling thread."""
        jobs = Jobs()
        result: T = self._until_ended(self._durable._once(Code(_fitted_effect(key), function, args, thread=jobs)), jobs)
        return result

    @contextmanager
    def lock(self, name: str, *, shared: bool = False, timeout: Duration | None = None) -> Iterator[Lock]:
        """See Context.lock()."""

        async def enter() -> tuple[AbstractAsyncContextManager[Lock], Lock, tuple[str, ...]]:
            section = self._durable.lock(name, shared=shared, timeout=timeout)
            return section, await section.__aenter__(), held_tickets.get()

        section, held, tickets = self._until_ended(enter())
        # The section began in a copy of this thread's context variables.
        outer = held_tickets.get()
        held_tickets.set(tickets)
        try:
            yield held
        finally:
            held_tickets.set(outer)
            wait_on(self._durable._steps.attempt.loop, section.__aexit__(None, None, None))

    def _until_ended[T](self, call: Coroutine[Any, Any, T], jobs: Jobs | None = None) -> T:
        attempt = self._durable._steps.attempt

        async def race() -> T:
            task = asyncio.create_task(call)
            waits: list[asyncio.Future[Any]] = [task, attempt.aborted]
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
            if not task.done():
                task.cancel()
                attempt.check()
            return task.result()

        return wait_on(attempt.loop, race(), jobs)
