"""The replay loop: passes the completions of steps to the code, one at a time and in the order of the history.

The API decides everything else. Each turn reports the open steps, and returns what happens next.
"""

import asyncio
import contextvars
import functools
import json
import weakref
from collections import Counter, defaultdict, deque
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext, suppress
from typing import Any, Protocol

from . import _replays
from ._attempt import Attempt, Stopping, guard_asks
from ._caught import CaughtFailures
from ._changes import Changes
from ._effect_timers import EffectTimers
from ._failure import MORE_FIELDS, failure_of
from ._interrupted import report_when_ended
from ._json import present
from ._listing import MAX_OPEN
from ._loop import ObservedTask, Observer, observer, pause
from ._open_work import WAITS, OpenWork
from ._outcomes import instead_of, outcome_of
from ._races import Races
from ._readings import HandlerReadings, Readings
from ._repetitions import Repetitions
from ._step_code import Code, Placeholder, idempotency_key, not_supported, running_step
from ._step_errors import causes_of, rebuilt_error
from ._step_state import Step
from ._timers import Timers, is_timer
from ._transport import log
from ._turns import Turns
from ._watched import watched
from .errors import MusterError, Suspended

Json = dict[str, Any]

_GAP = 0.5
"""How long the code may take to reach the next step of the history. After that, it is assumed to have changed."""
_OUTRUN = 10
"""How long a failing attempt waits for code that may have lost a race."""

held_locks: contextvars.ContextVar[tuple[str, ...]] = contextvars.ContextVar("muster.locks", default=())
current: contextvars.ContextVar[Steps | None] = contextvars.ContextVar("muster.current", default=None)
"""The handler or workflow whose code is running, for code that is not given its context."""


def current_steps() -> Steps | None:
    """Also set inside the steps of that code, and in the tasks and threads that inherit its context variables."""
    return current.get()


class _Held(Exception):
    """The API does not let a strict workflow continue. The argument is the error that defers it."""


class Probation(Protocol):
    """Checks an assumption that a library has made about changed code."""

    def admit(self, name: str, start: Callable[[], None]) -> None:
        """Calls `start` when the step may start."""

    def conclude(self) -> None:
        """The code has ended. Fails the attempt and raises if the assumption was wrong."""


class Steps:
    """The durable steps of one attempt. `versions` is set for a workflow."""

    def __init__(
        self,
        attempt: Attempt,
        versions: Sequence[str] | None = None,
        is_strict: bool = False,
        renews_keys: bool | None = None,
    ) -> None:
        self.attempt = attempt
        attempt.steps = weakref.ref(self)
        self.versions = versions
        self.begun: dict[str, Step] = {}
        self.changes = Changes(self.begun)
        self.readings = HandlerReadings(attempt) if versions is None else Readings(attempt)
        self.rejections: list[tuple[Exception, list[str]]] = []
        """Errors by which a library rejects the results of steps. If one ends the attempt, its steps run again."""
        self.counts: Counter[object] = Counter()
        """Numbers the calls that have no key."""
        self.effects: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        """Concurrent calls of once() with one key run it once. Keys that begin with '#' order other calls."""
        self.used_keys: dict[object, object] = {}
        """The arguments of the context's waits and the states of its effects, by scope, method and key."""
        self.repetitions: defaultdict[object, Repetitions] = defaultdict(Repetitions)
        self.failures = CaughtFailures(attempt)
        self.races = Races(weakref.proxy(self))
        self.libraries: dict[type, Any] = {}
        """What integrations keep for this attempt, by its class."""
        self.probation: Probation | None = None
        self.inherited = contextvars.copy_context()
        """The context variables from before the code began."""
        # A reference cycle would slow down every short task. The context of a timer keeps this object alive.
        self.timers = EffectTimers(weakref.proxy(self)) if versions is None else Timers(self)
        self.observer: Observer = Observer(attempt.loop, self.timers.add, attempt.has_ended_with)
        self._work = OpenWork()
        self._open: dict[str, Step] = {}
        self._changed: dict[str, None] = {}
        """The steps that may have opened, changed or closed since the last turn, in order."""
        self._started: set[str] = set()
        """The open steps whose code has started."""
        self._running_count = 0
        """How many of those are still running."""
        self._expected: deque[Json] = deque()
        self._expected_waits: set[str] = set()
        self._is_strict = is_strict
        self._renews_keys = renews_keys
        self._received = 0
        self._acted_after = -1
        """`_received` when the code last began work that is no step."""
        self._last: tuple[str, float] | None = None
        self._errors: list[tuple[str, Exception]] = []
        self._raised_in: list[tuple[str, Exception, asyncio.Task[Any] | None]] = []
        self._passing: dict[asyncio.Task[Any] | None, tuple[list[BaseException], int]] = {}
        """By task whose section an error is ending: that error with its causes, and `_received` when it was raised."""
        self._caught: list[str] = []
        self._news = asyncio.Event()
        """A step has begun, or its code has ended, since the last turn."""
        self._polls: list[asyncio.Event] = []
        self._tasks: set[asyncio.Task[Any]] = set()
        self._driver: asyncio.Task[None] | None = None
        self._numbered: dict[str, object] = {}
        self.is_replayed = True
        """False after skip_replay()."""
        self._holds = 0
        self._draining: list[str | None] = []
        self._gap = _GAP
        self._is_working: Callable[[], bool] = lambda: False
        self._has_running_code: Callable[[], bool] = lambda: True
        self._is_outrun = False
        self._is_over = False

    @functools.cached_property
    def _turns(self) -> Turns:
        """Created on first use: it forms a reference cycle, whose collection would slow down every short task."""
        options = (self._is_strict, self._renews_keys)
        return Turns(self.attempt, self.versions, self._instead_of, *options, lambda: self.is_resident)

    @functools.cached_property
    def _staying(self) -> asyncio.Lock:
        """Held while the task may be suspended with its code in memory."""
        return asyncio.Lock()

    @functools.cached_property
    def _guarding(self) -> asyncio.Lock:
        """Held during a turn and while a guard asks, since a turn would withdraw the guard's question."""
        return asyncio.Lock()

    async def await_guard(self) -> None:
        """Waits in memory for the approval to read untrusted data. It may return earlier."""
        with self.hold():
            async with self._guarding:
                await self.call_in_memory("guard", {})

    @property
    def is_resident(self) -> bool:
        """Whether the code waits in memory. A workflow resumes from its history, and an idle graph from its state."""
        return self.versions is None and self._has_running_code() and self.attempt.reside is not None

    async def call_in_memory(self, verb: str, body: Mapping[str, Any]) -> Json:
        """For a request that may suspend the resident task. If it does, this returns when the task runs here again."""
        wake = asyncio.Event()
        try:
            return await asyncio.shield(self.spawn(self._stay(verb, body, wake)))
        finally:
            wake.set()

    async def _stay(self, verb: str, body: Mapping[str, Any], wake: asyncio.Event) -> Json:
        observer.set(None)
        attempt = self.attempt
        assert attempt.reside is not None
        with self.hold():
            # Ends a suspension for the waits of other branches.
            self._news.set()
            async with self._staying:
                if wake.is_set():
                    return {}
                attempt.may_be_resident = True
                answer: Json = await attempt.call(verb, {**body, "resident": True})
                if "resident" in answer:
                    await attempt.reside(attempt, wake)
                attempt.may_be_resident = False
                return answer

    async def call(self, verb: str, body: Mapping[str, Any]) -> Json:
        await self.readings.save()
        await self.failures.save()
        await self.races.save()
        return await self.attempt.past_guard(lambda _: self._turns.call(verb, body))

    def declare(self, name: str, role: str) -> None:
        """A library is about to begin this step as a 'model' call, as part of a 'tool' call, or for 'bookkeeping'."""
        self._turns.roles[name] = role

    def begin(
        self, command: Json, code: Code | None = None, undo: Callable[[Any], Code] | None = None
    ) -> Awaitable[Json]:
        """Begins a step, unless it has begun before. The result is its completion, even if the step has failed."""
        name = command["name"]
        self.attempt.check()
        if idempotency_key.get() is not None and (self.versions is not None or self._is_over):
            raise not_supported(f"Step '{name}' cannot begin inside another step or its undo", "run them in sequence")
        if self._is_over:
            raise not_supported(f"Step '{name}' began after its task had ended", "await the code that begins it")
        if name not in self.begun:
            if len(self._open) >= MAX_OPEN:
                what = f"Step '{name}' cannot begin while {MAX_OPEN} steps are open"
                raise not_supported(what, "use flow.map(), or limit the concurrency with an asyncio.Semaphore")
            # A section that an error ends is not a reaction to that error.
            if not command.get("failed"):
                self._finalize_failures()
            if not is_timer(name):
                self.failures.on_effect()
                self.races.on_work()
            command = {**command, **present(undo=undo and True), "locks": held_locks.get()}
            step = Step(command, self.attempt.loop.create_future(), code, undo, self._received)
            self.begun[name] = step
            self.changes.began(name)
            if _replays.forced and not is_timer(name):
                _replays.forced.began(self.attempt, command)
            if self.probation is None:
                self._admit(step)
            else:
                self.probation.admit(name, lambda: self._admit(step))
        completion = asyncio.shield(self.begun[name].completion)
        if not is_timer(name):
            self._add_work(completion, is_wait=command["kind"] in WAITS)
        return completion

    def _add_work(self, ended: asyncio.Future[Any], *, is_wait: bool = False) -> None:
        # Only the tasks of the code itself are observed, and not those of steps.
        if observer.get() is self.observer:
            self._work.add(ended, is_wait=is_wait)

    @contextmanager
    def working(self, *, holds: bool = True) -> Iterator[None]:
        """For work that is no step, and must end before the task does. `holds`: it also prevents a suspension."""
        ended: asyncio.Future[None] = self.attempt.loop.create_future()
        self._add_work(ended)
        self._acted_after = self._received
        try:
            with self.hold() if holds else nullcontext():
                yield
        finally:
            ended.set_result(None)

    async def admitted(self, name: str) -> None:
        """For an effect that is no open step. Waits until a guard and a probation let it start."""
        if self.attempt.untrusted is not None:
            async with self._guarding:
                pass
        if self.probation is not None:
            may_start = asyncio.Event()
            self.probation.admit(name, may_start.set)
            await may_start.wait()

    def _admit(self, step: Step) -> None:
        self._open[step.command["name"]] = step
        self._changed[step.command["name"]] = None
        self._expected_waits.discard(step.command["name"])
        self._news.set()
        self._start()

    def require_order(self, action: str, branch: object | None) -> None:
        """Locks and timers are numbered in the order of their calls, which must be the same in a replay."""
        if branch is not None and self._numbered.setdefault(action, branch) is not branch:
            what = f"Two coroutines of asyncio.as_completed() {action}, but it starts them in a random order"
            raise not_supported(what, "pass each through asyncio.create_task() first")

    def abandon(self, name: str) -> None:
        """The code no longer waits for this sleep step."""
        self._open.pop(name, None)
        self._changed[name] = None

    def reopen(self, name: str) -> None:
        """The reverse of abandon()."""
        if name not in self._open and not self.begun[name].completion.done():
            self._admit(self.begun[name])

    async def poll(self) -> None:
        """Returns when the API has been asked for the next completions, which expects() then shows."""
        self._polls.append(is_answered := asyncio.Event())
        self._news.set()
        await is_answered.wait()

    def expects(self, name: str) -> bool:
        """Whether the replay has yet to deliver the end of this step."""
        return any(completion["name"] == name for completion in self._expected)

    @property
    def is_behind(self) -> bool:
        """Whether the history has steps that the code has not reached."""
        return bool(self._expected or self._expected_waits)

    def has_recorded(self, name: str) -> bool:
        """Whether the code has yet to reach this step, or the first of this group."""
        return any(each in self._expected_waits or self.expects(each) for each in (name, f"{name}/0"))

    def output_of(self, completion: Mapping[str, Any]) -> Any:
        """Raises the error of a step that has failed."""
        if "error" not in completion:
            return completion.get("output")
        name = completion["name"]
        step = self.begun[name]
        error = rebuilt_error(completion["error"], step.code.near if step.code else ())
        self._errors.append((name, error))
        self._raised_in.append((name, error, asyncio.current_task()))
        raise error.with_traceback(None if step.raised is None else step.raised.__traceback__)

    def watch(self, name: str, result: Any) -> Any:
        """In a check, the result notices how the code reads it."""

        def on_read(field: str | None) -> None:
            if (read := present(step=name, field=field)) not in self.changes.reads:
                self.changes.reads.append(read)

        return watched(result, on_read) if self.attempt.is_checked else result

    def _finalize_failures(self) -> None:
        """The code may be reacting to the failures that it has seen, so their steps must never run again."""
        if not self._raised_in:
            return
        # The code that such an error will reach has not run yet, so the step belongs to another branch.
        passing = {task: errors for task, (errors, received) in self._passing.items() if received != self._received}
        underway = {id(error) for errors in passing.values() for error in errors}
        raised, self._raised_in = self._raised_in, []
        for name, error, task in raised:
            if (isinstance(task, ObservedTask) and task.has_unread_error) or task in passing or id(error) in underway:
                self._raised_in.append((name, error, task))
            else:
                self._caught.append(name)

    @contextmanager
    def passing_on(self, error: BaseException) -> Iterator[None]:
        """For the wait of an error at the end of a section."""
        task = asyncio.current_task()
        self._passing[task] = (causes_of(error), self._received)
        try:
            yield
        finally:
            del self._passing[task]

    @contextmanager
    def hold(self) -> Iterator[None]:
        """Prevents suspension during work that the API cannot see."""
        self._holds += 1
        try:
            yield
        finally:
            self._holds -= 1
            self._news.set()

    def skip_replay(self, is_working: Callable[[], bool], has_running_code: Callable[[], bool]) -> None:
        """For code that resumes from its own state, and does not reach finished steps again, such as a graph.

        The task is not suspended while `is_working`. It waits in memory while it `has_running_code`.
        """
        self._gap = 0
        self.is_replayed = False
        self._is_working = is_working
        self._has_running_code = has_running_code

    @property
    def open_steps(self) -> list[Step]:
        return list(self._open.values())

    @property
    def is_running(self) -> bool:
        return not self._is_over and not self.attempt.aborted.done()

    @property
    def is_waiting(self) -> bool:
        return bool(self._open)

    @property
    def is_held(self) -> bool:
        return self._holds > 0

    @property
    def is_failing(self) -> bool:
        """Whether the code has received a failure that is not final yet."""
        return bool(self._raised_in)

    async def drain(self) -> None:
        """For code that is about to suspend the task. Waits until other steps are recorded, or are waiting here too."""

        def is_unrecorded(step: Step) -> bool:
            return step.running is not None or "output" in step.command.get("outcome", ())

        own = running_step.get()
        self._draining.append(own)
        try:
            while any(is_unrecorded(step) for name, step in self._open.items() if name not in self._draining):
                await pause(0.02)
        finally:
            self._draining.remove(own)

    def work_under(self, lock: str) -> list[asyncio.Future[Json]]:
        """The completions of the code and the tasks that are in progress in the section of this lock step."""
        work = (step for step in self._open.values() if step.command["kind"] in ("step", "task"))
        return [step.completion for step in work if lock in step.command["locks"]]

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Runs work until it ends, or the attempt does."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def open(self) -> str | None:
        """Reads the history, and returns the version of the workflow's code that continues it."""
        answer = await self._take_turn({})
        self._accept(answer)
        self.attempt.output.discard(answer.get("discard", ()))
        self.attempt.is_replaying = self.versions is not None and bool(self._expected or self._expected_waits)
        return answer.get("version")

    async def run[T](self, code: Awaitable[T]) -> T:
        """Runs a handler or a workflow, and records its end."""
        try:
            try:
                result = await self._own(code)
                await self._finish_work()
            finally:
                if self.probation is not None and self.is_running:
                    self.probation.conclude()
        except Exception as error:
            if not self.attempt.aborted.done():
                await self.readings.save()
                await self.failures.on_thrown(error)
            if self._driver is not None and not self.attempt.aborted.done():
                await self._threw(error)
            raise
        else:
            if self._driver is not None or self.versions is not None:
                await self._returned()
            return result
        finally:
            self.close()
            if undoable := [step for step in self._open.values() if step.code and step.undo]:
                report_when_ended(self._turns, undoable)

    async def _finish_work(self) -> None:
        """Raises the error of work that the code has not awaited."""
        if self.observer.has_tasks and self.is_running:
            # A handler that had not waited does not expect to run again.
            with self.hold() if self.versions is None else nullcontext():
                await self._work.finish(self.quiescent)
        self.attempt.operations.require_started()

    async def _own[T](self, code: Awaitable[T]) -> T:
        self._work.start()
        current.set(self)
        self.observer.start()
        token = observer.set(self.observer)
        try:
            return await code
        finally:
            observer.reset(token)

    def close(self) -> None:
        self._stop()
        self.timers.close()
        for task in self._tasks:
            task.cancel()
        for step in self._open.values():
            step.completion.cancel()

    def _stop(self) -> None:
        self._is_over = True
        self.attempt.is_replaying = False
        if self._driver is not None:
            self._driver.cancel()

    def _start(self) -> None:
        if self._driver is None:
            self._driver = self.spawn(self._drive())

    async def _drive(self) -> None:
        observer.set(None)
        try:
            if self._turns.number == 0:
                # The first turn must list the timers that compete with the first steps.
                await self.quiescent()
                await self.open()
            is_idle = False
            try:
                while True:
                    await self._replay()
                    is_idle = await self._advance(is_idle)
            except _Held as held:
                await self._defer(held)
        except Suspended:
            pass  # call() has aborted the attempt.
        except Exception as error:
            self.attempt.fail(error)

    async def _advance(self, is_idle: bool) -> bool:
        """Takes the next turn. Returns whether the API has found the task idle."""
        if is_idle and not self.is_held:
            self.attempt.output.end_replay()
        # In the stream of a tree, what the code has emitted precedes the chunks of the tasks that it then submits.
        changed = (self._open[name] for name in self._changed if name in self._open)
        if self._news.is_set() and any("task" in step.command for step in changed):
            # The turn may carry outcomes. The refusal of chunks fails the attempt later.
            with suppress(MusterError):
                await self.attempt.output.flush()
        elif is_idle and not self._news.is_set():
            await self.attempt.output.flush()
        if self._news.is_set():
            self._news.clear()
            polls, self._polls = self._polls, []
            is_idle = self._accept(await self._take_turn({"mode": "poll"}))
            for each in polls:
                each.set()
            return is_idle
        if len(self._open) == self._running_count:
            await self._news.wait()
            return False
        if is_idle and (self.is_held or self._is_working()):
            await self._await_news(1)
            return False
        if is_idle:
            return self._accept(await self._suspend())
        # The next turn fences this one, so it can be abandoned as soon as there is something to report.
        turn = asyncio.create_task(self._take_turn({"mode": "wait"}))
        try:
            await self._await_news(None, turn)
            return turn.done() and self._accept(turn.result())
        finally:
            turn.cancel()

    async def _suspend(self) -> Json:
        """Returns if there is news, or when the task has resumed with its code in memory."""
        self.failures.pass_all()
        if self.is_resident and (reside := self.attempt.reside) is not None:
            async with self._staying:
                self.attempt.may_be_resident = True
                answer = await self._take_turn({"mode": "suspend"})
                if "resident" in answer:
                    await reside(self.attempt, self._news)
                self.attempt.may_be_resident = False
                return answer
        cache = self.attempt.cache
        if cache is None or self.versions is None or _replays.forced or "fit" in self.changes.report():
            return await self._take_turn({"mode": "suspend"})
        with cache.offering(self.attempt):
            answer = await self._take_turn({"mode": "suspend", "cache": True})
            if "cached_bytes" in answer:
                await cache.hold(self.attempt, answer["cached_bytes"])
        return answer

    async def _await_news(self, timeout: float | None, *others: asyncio.Task[Any]) -> None:
        news = asyncio.create_task(self._news.wait())
        try:
            await asyncio.wait([news, *others], timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
        finally:
            news.cancel()

    async def _take_turn(self, report: Json, steps: Iterable[Step] | None = None) -> Json:
        """Reports the changes of the open steps. A report with `end` needs `steps` instead."""
        await self.readings.save()
        if "end" not in report:
            await self.failures.save()
            await self.timers.save()
            await self.races.save()
        mode = report.get("mode")
        while not (mode == "suspend" and self.is_resident and self.is_held):
            try:
                async with self._guarding:
                    return await self._send_turn(report, steps)
            except MusterError as error:
                if not guard_asks(error):
                    raise
            # Such a turn may be abandoned, or holds `_staying`. The poll that follows it waits for the guard.
            if mode in ("wait", "suspend"):
                self._news.set()
                break
            await self.await_guard()
        return {}

    async def _send_turn(self, report: Json, steps: Iterable[Step] | None) -> Json:
        self.attempt.output.keep()
        closed = [name for name in self._changed if name not in self._open]
        if steps is None:
            steps = [self._open[name] for name in self._changed if name in self._open]
        listed = [(step.command, step.received_before == self._received) for step in steps]
        # With the next completion, these are no longer new.
        self._changed = {command["name"]: None for command, is_new in listed if is_new}
        received = self._last and {"name": self._last[0], "seconds_ago": self.attempt.loop.time() - self._last[1]}
        caught, changes = list(self._caught), {**self.changes.report(), **self.readings.report()}
        answer = await self._turns.take(
            listed, {**report, **changes, **present(received=received, caught=caught)}, closed
        )
        for line in answer.get("warnings", ()):
            log.warning("Workflow '%s': %s", self.attempt.id, line)
            self.attempt.output.log(json.dumps({"level": "warn", "message": line}))
        # The state stays as it was, so that a later turn is held too.
        if held := answer.get("held"):
            raise _Held(MusterError(held["message"], code=held["code"], retryable=True))
        del self._caught[: len(caught)]
        self.changes.accept(changes, answer)
        self.readings.accept(changes, answer)
        if self._turns.is_incomplete:
            self._news.set()
        return answer

    async def _end_turn(self, end: Json, steps: Iterable[Step], unusable: Sequence[str] = ()) -> Json:
        try:
            return await self._take_turn({"end": end, **present(unusable=unusable or None)}, steps)
        except _Held as held:
            await self._defer(held)
            raise held.args[0] from None

    async def _defer(self, held: _Held) -> None:
        """Records the code that has run, which every further attempt would repeat, and fails the attempt."""
        if running := self._running():
            await asyncio.wait(running)
        if ended := [(step.command, False) for step in self._open.values() if "outcome" in step.command]:
            await self._turns.take(ended, {"end": {"as": "threw", "failure": failure_of(held.args[0])}})
        self.attempt.fail(held.args[0])

    def _instead_of(self, name: str, outcome: Json, refusal: MusterError) -> Json | None:
        code = self.begun[name].code
        return None if code is None else instead_of(outcome, code, refusal)

    def _accept(self, answer: Json) -> bool:
        for run in answer.get("run", ()):
            step = self._open[run["name"]]
            self._is_outrun = self._is_outrun and self._running_count > 0
            step.command = {**{k: v for k, v in step.command.items() if k != "outcome"}, "ticket": run["ticket"]}
            self._changed[run["name"]] = None
            self._started.add(run["name"])
            self._running_count += step.running is None
            step.running = step.variables.run(self.spawn, self._run_code(step, run["idempotency_key"]))
        self._expected.extend(answer.get("completions", ()))
        self._expected_waits = {name for name in answer.get("waiting", ()) if name not in self.begun}
        return bool(answer.get("idle"))

    def _running(self) -> list[asyncio.Task[None]]:
        return [task for name in self._started if (task := self.begun[name].running)]

    async def _run_code(self, step: Step, key: str) -> None:
        observer.set(None)
        assert step.code is not None
        try:
            outcome = {"output": await step.code.run(self.attempt, key)}
        except BaseException as error:
            # The error is most likely caused by the end of the attempt.
            if self.attempt.stopped.is_set() or step.completion.cancelled():
                return
            step.raised, outcome = error, outcome_of(error, step.code)
        step.command = {**step.command, "outcome": outcome}
        self._changed[step.command["name"]] = None
        self._running_count -= step.running is not None and step.command["name"] in self._open
        step.running = None
        step.code.last.result.clear()
        self._news.set()

    async def _replay(self) -> None:
        """Delivers the expected completions, as far as the code asks for them. The API offers the others again."""
        await self.quiescent()
        while self._expected:
            completion = self._expected.popleft()
            self._force_replay(completion["name"])
            if not await self._deliver(completion):
                break
        self._expected.clear()
        await self._reach(lambda: not self._expected_waits)
        self.attempt.is_replaying = False

    def _force_replay(self, name: str) -> None:
        """In a test, ends the attempt if a longer wait for this step would have suspended it."""
        if not (
            _replays.forced and name in self._open and _replays.forced.is_due(self.attempt, self._open[name].command)
        ):
            return
        # No wait restarts a plain handler or a node. For a graph with a single attempt, this would be an interruption.
        if self.is_resident or (self.versions is None and self.attempt.task["max_attempts"] == 1):
            return
        if not (self.is_held or any(step.code for step in self._open.values()) or self._is_working()):
            self.attempt.abort(Stopping(f"Task '{self.attempt.id}' is replayed after the wait '{name}'."))
            self.attempt.check()

    async def _deliver(self, completion: Json) -> bool:
        """Returns once the code has reacted. False if the code does not ask for this step."""
        name = completion["name"]
        if not await self._reach(lambda: name in self.begun, self.timers.patience_for(name)):
            return False
        step = self.begun[name]
        if step.command["kind"] != completion["kind"]:
            return False
        if self.effects and name in self._open and not is_timer(name):
            await self.races.await_earlier(name)
            self.races.on_outcome(name, step.completion)
        if self._open.pop(name, None) is not None:
            self._changed[name] = None
            self._started.discard(name)
            self._running_count -= step.running is not None
            self._received += 1
            self._numbered.clear()
            self.observer.advance_to(completion.get("elapsed_seconds", 0))
            self.timers.received(completion)
            self.changes.received(completion)
            self._last = (name, self.attempt.loop.time())
            self._work.ended_waits += completion["kind"] in WAITS
            self._is_outrun |= completion["kind"] in ("sleep", "event", "approval") and self._running_count > 0
            self.attempt.is_replaying &= bool(self._expected or self._expected_waits)
            step.completion.set_result(_usable(completion, step) if completion.get("placeholder") else completion)
            await self.quiescent()
        return True

    async def _reach(self, has_arrived: Callable[[], bool], patience: float = 0) -> bool:
        """The code may be awaiting something that is not a step."""
        give_up_at = self.attempt.loop.time() + max(self._gap, patience)
        while not has_arrived():
            if self.attempt.loop.time() >= give_up_at:
                self._gap = 0
                return False
            await asyncio.sleep(0.002)
            await self.quiescent()
        return True

    async def quiescent(self) -> None:
        await self.observer.quiescent()
        self.timers.settle()

    async def _returned(self) -> None:
        self._stop()
        # A message that arrived in the meantime may replace the expiry of the last waits for one.
        receiving = set()
        for name, step in reversed(self.begun.items()):
            if "inbox" not in step.command:
                break
            receiving.add(name)
        steps = [step for name, step in self.begun.items() if name in self._open or name in receiving]
        await self.attempt.output.flush()
        await self._end_turn({"as": "returned"}, steps)

    async def _threw(self, error: Exception) -> None:
        """Raises another error if the API decides that the failure has another code, or must not be retried."""
        self._stop()
        if running := self._running():
            await asyncio.wait(running, timeout=_OUTRUN if self._is_outrun else None)
        thrown = causes_of(error)
        causes = [name for name, given in self._errors if any(given is each for each in thrown)]
        failure = failure_of(error)
        end = {
            "as": "threw",
            "failure": failure,
            "failed": [name for name, step in self.begun.items() if has_failed(step)],
            "causes": [*causes, *self.timers.to_restart(thrown)],
            "retried": [name for name in causes if "retry" in self.begun[name].command],
            "has_acted": self._acted_after == self._received,
        }
        unusable = [name for given, names in self.rejections if any(given is each for each in thrown) for name in names]
        final = (await self._end_turn(end, self.open_steps, unusable))["error"]
        if (final["code"], final["retryable"]) != (failure["error"]["code"], failure["retryable"]):
            decided = MusterError(final["message"], code=final["code"], retryable=final["retryable"])
            if final.get("is_exhausted"):
                vars(decided)[MORE_FIELDS] = {**failure, "retryable": False, "is_exhausted": True}
            raise decided from error


def _usable(made_up: Json, step: Step) -> Json:
    """A check gives a new step `{}`, or the result of the step that it may replace. Either may lack its type."""
    output = made_up.get("output")
    if made_up["kind"] not in ("step", "task", "event") or "error" in made_up:
        return made_up
    if output != {}:
        with suppress(MusterError):
            if step.code is not None:
                step.code.read(output)
            return made_up
    return {**made_up, "output": Placeholder()}


def has_failed(step: Step) -> bool:
    return step.completion.done() and "error" in step.completion.result()
