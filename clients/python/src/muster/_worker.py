"""Claims tasks for free slots, runs their handlers, and reports how each attempt ended."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from . import _contention
from ._attempt import Attempt, Failed, Stopping
from ._blocking import cancel
from ._cache import WorkflowCache
from ._failure import error_record, failure_of
from ._middleware import HandlerCall, HandlerOutcome, through_middleware
from ._residents import Residents
from ._results import Results
from ._session import Session, survive
from ._tracing import SpanSeries, span
from ._transport import log
from .errors import LeaseLost, MusterError, NonRetryable, Suspended, TaskTimeout

MAX_HELD = 1000
_MAX_LISTED = 10_000
"""A claim lists every attempt, including the waiting ones."""
_MAX_CLAIM = 100
_WAIT = 30
_REPORT_GRACE = 5
_STUCK_AFTER = 1
_EXCEED_AFTER: float = 10
"""If no slot becomes free for this long, a handler whose wait has ended continues without one: the others may await a
lock that it holds. The time doubles with each handler above the concurrency."""
_CANCEL_GRACE = 30
_RENEW_GRACE: float = 10
_WARN_AFTER_RENEWALS = 3
_OVERRUN_NOTE = "attempt {} has timed out, but its handler does not return"
"""`muster status` names the tasks with this note."""

_End = dict[str, Any]
Invoke = Callable[[Attempt], Awaitable[Any]]


@dataclass(frozen=True)
class Offer:
    """A capability with its handler."""

    record: Mapping[str, Any]
    """The capability in the agent's card."""
    invoke: Invoke
    """Returns the result as JSON. Raises Suspended if the API has already ended the attempt."""
    timeout: float | None = None
    max_waiting: int = 1000
    """With this many handlers waiting in memory, the agent claims only the tasks that they need."""

    async def call(self, attempt: Attempt) -> Any:
        """Invokes the handler inside the agent's middleware."""
        if not attempt.session.middleware:
            return await self.invoke(attempt)
        task = attempt.task
        is_workflow = "workflow" in self.record.get("tags", ())
        call = HandlerCall(
            "request" if attempt.requester is not None else "workflow" if is_workflow else "task",
            task["capability"],
            attempt.id,
            task["attempt"],
            task.get("tenant"),
            task.get("parameters"),
        )
        chain = attempt.session.middleware
        return await through_middleware(chain, call, lambda: self.invoke(attempt), lambda: _interruption(attempt))


def _interruption(attempt: Attempt) -> HandlerOutcome | None:
    if not attempt.aborted.done():
        return None
    reason = attempt.aborted.result()
    if isinstance(reason, Suspended) and not isinstance(reason, Stopping):
        return HandlerOutcome("suspended")
    if isinstance(reason, Failed):
        return HandlerOutcome("failed", error=reason.args[0])
    return HandlerOutcome("failed" if isinstance(reason, TaskTimeout) else "aborted", error=reason)


class FailedElsewhere(MusterError):
    """A failure that the process of the handler has already described and logged."""

    def __init__(self, end: _End) -> None:
        super().__init__(end["error"]["message"], code=end["error"]["code"])
        self.end = end


class Worker:
    def __init__(self, session: Session, offers: Mapping[str, Offer], concurrency: int) -> None:
        self.results = Results(session)
        self.cache = WorkflowCache(self._leave_slot)
        self.residents = Residents(session, self._leave_slot)
        if any("workflow" in offer.record.get("tags", ()) for offer in offers.values()):
            _contention.install()
        self._session = session
        self._offers = offers
        self._concurrency = concurrency
        self._held: dict[Attempt, asyncio.Task[_End | None]] = {}
        """The attempts whose end the API has not confirmed, and the cached ones, with their handlers."""
        self._handlers: set[asyncio.Task[_End | None]] = set()
        """One per occupied slot. A handler that ignores its cancellation keeps its slot."""
        self._stuck: set[asyncio.Task[_End | None]] = set()
        """The handlers that have outlived their attempts."""
        self._stuck_changed = asyncio.Event()
        self._runs: set[asyncio.Task[None]] = set()
        self._changed = asyncio.Event()
        self._returning: deque[tuple[asyncio.Task[_End | None], asyncio.Future[None]]] = deque()
        """The suspended code that waits for a slot to resume in."""
        self._claiming: asyncio.Task[list[Mapping[str, Any]]] | None = None
        self._excess: asyncio.TimerHandle | None = None
        self._requested = 0
        """The slots for which that claim asks."""
        self._has_claimed = False

    def held(self) -> list[Attempt]:
        """May be called from any thread."""
        return list(self._held.copy())

    def recall(self, tasks: Sequence[str]) -> None:
        if tasks:
            self.cache.recall(tasks)
            self.residents.recall(tasks, self._held)

    @property
    def stuck(self) -> int:
        """May be read from any thread."""
        return len(self._stuck)

    async def claim(self) -> None:
        """Keeps the slots filled until it is cancelled."""
        # Until the first heartbeat, the API would not notice a kill.
        await self._session.is_heard.wait()
        while True:
            # A slot is free while its result is being sent, but unsent results must not accumulate without bound.
            cached = len(self.cache.suspended()) + len(self.residents.waiting())
            unreported = min(min(2 * self._concurrency, MAX_HELD) + cached, _MAX_LISTED) - len(self._held)
            self._return_slots()
            slots = self._concurrency - len(self._handlers)
            # A spare slot lets suspended code resume without ending the claim.
            free = min(slots - (cached > 0 and slots > 1), unreported, _MAX_CLAIM)
            if free <= 0:
                self._changed.clear()
                await self._changed.wait()
                continue
            tasks = await self._claim_for_slots(free)
            # An earlier attempt of a task may still run here, if the API has ended it unnoticed.
            self._has_claimed = bool(tasks)
            claimed = {task["id"] for task in tasks}
            for attempt in self._held:
                if attempt.id in claimed:
                    attempt.lose()
            self.cache.yield_memory()
            for task in tasks:
                self._start(Attempt(self._session, task))
            # Lets short handlers finish, so that the next claim includes their slots.
            await asyncio.sleep(0)
            await asyncio.sleep(0)

    async def _claim_for_slots(self, count: int) -> list[Mapping[str, Any]]:
        """A cached workflow that needs one of these slots ends the claim."""
        claiming = self._claiming = asyncio.create_task(self._claim(count, _WAIT))
        self._requested = count
        try:
            await asyncio.wait([claiming])
        finally:
            await cancel(claiming)
            self._claiming, self._requested = None, 0
        if not claiming.cancelled():
            return claiming.result()
        self._return_slots()
        # Releases the tasks of a response that was not read.
        return await self._claim(0, 0)

    def _leave_slot(self, attempt: Attempt) -> Callable[[], Awaitable[None]]:
        handler = self._held[attempt]
        self._free_slot(handler)

        async def regain() -> None:
            has_slot: asyncio.Future[None] = attempt.loop.create_future()
            self._returning.append((handler, has_slot))
            self._return_slots()
            if not has_slot.done() and self._claiming is not None:
                self._claiming.cancel()
            await has_slot

        return regain

    def _return_slots(self, *, exceeds: bool = False) -> None:
        while self._returning and (exceeds or len(self._handlers) + self._requested < self._concurrency):
            if self._excess is not None:
                self._excess.cancel()
                self._excess = None
            handler, has_slot = self._returning.popleft()
            if not has_slot.done() and not handler.done():
                self._handlers.add(handler)
                has_slot.set_result(None)
                exceeds = False
        if self._returning and self._excess is None:
            delay = _EXCEED_AFTER * 2 ** max(0, len(self._handlers) - self._concurrency)
            self._excess = asyncio.get_running_loop().call_later(delay, lambda: self._return_slots(exceeds=True))

    async def _claim(self, count: int, wait: float) -> list[Mapping[str, Any]]:
        holding = list({attempt.id for attempt in self._held})
        # The handler's own schema may accept more than its JSON Schema describes.
        body = {"holding": holding, "max": count, "wait_seconds": wait, "validate_input": False}
        if count > 0:
            limits = {name: offer.max_waiting for name, offer in self._offers.items()}
            body.update(self.residents.claim_fields(limits, has_claimed=self._has_claimed))
        try:
            return list((await self._session.call("claim", body, wait=wait))["tasks"])
        except MusterError as error:
            await survive(error)
            return []

    async def _stop_claiming(self) -> None:
        await self._claim(0, 0)
        if self._held and self._session.is_routed_to:
            body = {"holding": list({attempt.id for attempt in self._held}), "max": 0, "stopping": True}
            await self._session.call("claim", body)

    async def drain(self, seconds: float, hurry: asyncio.Event) -> None:
        """Waits for the running tasks, then releases the rest. Call this after cancelling claim()."""
        self.cache.close()
        self.residents.close()
        self._return_slots()
        # Releases the tasks of a claim whose response was not read.
        releasing = asyncio.create_task(asyncio.wait_for(self._stop_claiming(), _REPORT_GRACE))
        finished = asyncio.gather(releasing, *self._runs, return_exceptions=True)
        hurried = asyncio.create_task(hurry.wait())
        waits: list[asyncio.Future[Any]] = [finished, hurried]
        await asyncio.wait(waits, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
        for attempt in self._held:
            attempt.abort(Stopping(f"Agent '{self._session.agent_id}' is stopping, and has released the task."))
        await asyncio.wait([finished], timeout=_REPORT_GRACE)
        await cancel(hurried, releasing)

    async def abandon(self) -> None:
        """Cancels everything without reporting it."""
        for attempt in self._held:
            attempt.lose()
        await cancel(*self._runs, *self._handlers, *self._held.values())

    def _start(self, attempt: Attempt) -> None:
        attempt.cache = self.cache if self.cache.is_enabled else None
        attempt.reside = self.residents.wait
        handler = self._held[attempt] = asyncio.create_task(handle(attempt, self._offers))
        self._handlers.add(handler)
        handler.add_done_callback(self._free_slot)
        run = asyncio.create_task(self._run(attempt, handler))
        self._runs.add(run)
        run.add_done_callback(self._runs.discard)

    def _free_slot(self, handler: asyncio.Task[_End | None]) -> None:
        self._handlers.discard(handler)
        if handler in self._stuck:
            self._stuck.remove(handler)
            self._stuck_changed.set()
        self._return_slots()
        self._changed.set()

    async def _run(self, attempt: Attempt, handler: asyncio.Task[_End | None]) -> None:
        try:
            end = await conclude(attempt, handler)
            if not handler.done():
                attempt.loop.call_later(_STUCK_AFTER, self._check_stuck, handler)
            await self.cache.release(attempt)
            await self.residents.release(attempt, is_reported=end is not None)
            if end is not None:
                await self._report(attempt, end)
        finally:
            attempt.output.close()
            del self._held[attempt]
            self._changed.set()
        if end is None and attempt.aborted.done() and isinstance(attempt.aborted.result(), LeaseLost):
            await _end_grace(attempt, handler)

    def _check_stuck(self, handler: asyncio.Task[_End | None]) -> None:
        if handler not in self._handlers:
            return
        self._stuck.add(handler)
        self._stuck_changed.set()
        log.warning(
            "Handlers that did not stop after their attempts ended occupy %d of %d slots. "
            'Next: let them check context.cancelled, or use executor="process".',
            self.stuck,
            self._concurrency,
        )

    async def report_stuck(self) -> None:
        """Reports each change of `stuck` immediately. Heartbeats repeat it, so a failure needs no retry."""
        while True:
            await self._stuck_changed.wait()
            self._stuck_changed.clear()
            with suppress(MusterError):
                await self._session.call("heartbeat", {"stuck": self.stuck}, retry_for=0)

    async def _report(self, attempt: Attempt, end: _End) -> None:
        fence = {"task_id": attempt.id, "token": attempt.token, "instance": attempt.instance}
        while (refusal := await self.results.send({**fence, **end})) is not None:
            if isinstance(refusal, LeaseLost) or refusal.code == "TASK_NOT_FOUND":
                return
            log.warning("The end of task '%s' was not stored: %s", attempt.id, refusal)
            if refusal.retryable:
                await asyncio.sleep(1)
            elif end["end"] == "complete":
                end = {"end": "fail", **failure_of(refusal)}
            else:
                return


async def handle(attempt: Attempt, offers: Mapping[str, Offer]) -> _End | None:
    """Runs the handler of an attempt."""
    task = attempt.task
    name = task["capability"]
    attempt.enter()
    try:
        offer = offers.get(name)
        if offer is None:
            raise NonRetryable(f"Agent '{attempt.session.agent_id}' does not offer '{name}'.", code="NOT_SUPPORTED")
        if (timeout := task.get("timeout_seconds", offer.timeout)) is not None:
            attempt.timeout = timeout
            attempt.limit(timeout)
        attempt.spans = SpanSeries()
        attributes = {
            "muster.task.id": attempt.id,
            "muster.task.attempt": task["attempt"],
            "muster.run.id": task["run"],
            "muster.capability": name,
        }
        with span(f"process {name}", task, attributes, attempt.spans):
            output = await offer.call(attempt)
        if attempt.skip_reason is not None:
            return {"end": "skip", "reason": attempt.skip_reason}
        return {"end": "complete", "output": output}
    except Suspended:
        return None
    except FailedElsewhere as failure:
        return failure.end
    except BaseException as error:
        if isinstance(error, KeyboardInterrupt | GeneratorExit):
            raise
        if not attempt.stopped.is_set():
            log.warning("Attempt %d of task '%s' failed.", task["attempt"], attempt.id, exc_info=error)
        return {"end": "fail", **failure_of(error)}
    finally:
        attempt.has_ended = True
        attempt.has_returned = not attempt.aborted.done()
        attempt.clear_limit()
        attempt.operations.close()


async def conclude(attempt: Attempt, handler: asyncio.Task[_End | None]) -> _End | None:
    """Waits until the attempt ends, and stores its output. Returns what to report, if the API has not ended it."""
    waits: list[asyncio.Future[Any]] = [handler, attempt.aborted]
    try:
        await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
    finally:
        if attempt.loan is not None:
            attempt.loan.close()
    if attempt.aborted.done():
        handler.cancel()
        end = _end_after(attempt.aborted.result())
        if isinstance(attempt.aborted.result(), TaskTimeout):
            if attempt.outage:
                end = {"end": "fail", **failure_of(attempt.outage[0])}
            elif end is not None and attempt.breaker_calls:
                end = {**end, "breaker_call": attempt.breaker_calls[0]()}
            await _wait_for_handler(attempt, handler)
    else:
        end = handler.result()
    if end is None:
        return None
    if end["end"] == "complete":
        attempt.output.end_replay()
    try:
        await attempt.output.flush()
    except MusterError as error:
        if end["end"] == "complete":
            return {"end": "fail", **failure_of(error)}
    return end


async def _wait_for_handler(attempt: Attempt, handler: asyncio.Task[_End | None]) -> None:
    """Reporting a timeout frees the task's limits and locks, but a thread continues until its function returns."""
    if (grace := attempt.task.get("grace_seconds", _CANCEL_GRACE if attempt.is_exclusive else None)) is None:
        return
    await _extend_grace(attempt, grace)
    await _outlast(attempt, handler, grace)


async def _end_grace(attempt: Attempt, handler: asyncio.Task[_End | None]) -> None:
    """A cancelled task keeps its limits, locks and order key until the API learns that its handler has returned."""
    await _outlast(attempt, handler, _CANCEL_GRACE)
    # The response is LEASE_LOST. If the request fails, the grace period ends anyway.
    with suppress(MusterError):
        await attempt.call("release", {}, even_if_ended=True)


async def _outlast(attempt: Attempt, handler: asyncio.Task[_End | None], grace: float) -> None:
    """Waits for the handler. If it excludes other work, the grace period is renewed until it returns."""
    if not attempt.is_exclusive:
        await asyncio.wait([handler], timeout=grace)
        return
    renewals = 0
    while not (await asyncio.wait([handler], timeout=_RENEW_GRACE))[0]:
        await _extend_grace(attempt, grace)
        if (renewals := renewals + 1) == _WARN_AFTER_RENEWALS:
            note = _OVERRUN_NOTE.format(attempt.task["attempt"])
            with suppress(MusterError):  # The task may have been cancelled.
                await attempt.call("progress", {"fraction": 0, "note": note}, even_if_ended=True)
            has_locks = attempt.open_locks or attempt.task.get("locks")
            log.warning(
                "The handler of task '%s' has outlived its attempt, and keeps its locks, order key and limits until "
                "it returns. Next: let it check context.cancelled. To let the next task start, stop its agent%s.",
                attempt.id,
                f", or free its locks with 'muster lock free --task {attempt.id} --reason TEXT'" if has_locks else "",
            )


async def _extend_grace(attempt: Attempt, seconds: float) -> None:
    try:
        await attempt.call("extend", {"seconds": seconds}, even_if_ended=True)
    except LeaseLost:
        pass  # The API extends the grace period of a cancelled task before it refuses the call.
    except MusterError as error:
        log.warning("Task '%s' may lose its limits and locks before its handler stops: %s", attempt.id, error)


def _end_after(reason: BaseException) -> _End | None:
    """What to report for an aborted attempt. None: the API has already ended it."""
    if isinstance(reason, Failed):
        return {"end": "fail", **failure_of(reason.args[0])}
    if isinstance(reason, TaskTimeout):
        return {"end": "timeout", "error": error_record(reason)}
    return {"end": "release"} if isinstance(reason, Stopping) else None
