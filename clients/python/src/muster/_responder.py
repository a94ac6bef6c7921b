"""Answers requests and broadcasts with the handlers of the agent's capabilities. Nothing is stored."""

import asyncio
import time
from collections.abc import Mapping
from typing import Any

from ._attempt import Attempt
from ._failure import error_record, failure_of
from ._jobs import Jobs
from ._json import present
from ._session import Session, survive
from ._slots import Slots
from ._tracing import span
from ._transport import log, request_chain
from ._untrusted import Mark, strictest
from ._worker import Offer
from .errors import MusterError, NonRetryable, TaskTimeout

_MIN_CONCURRENCY = 16
_WAIT = 30
_MAX_REMEMBERED = 20_000
_MAX_SECONDS = 7 * 86_400
_PRIORITIES = {"critical": "P0", "high": "P1", "medium": "P2", "low": "P3"}

_Outcome = dict[str, Any]


class RequestAttempt(Attempt):
    """Lets a handler treat a request as a task."""

    def __init__(self, session: Session, claimed: Mapping[str, Any], is_guarded: bool) -> None:
        request = claimed["request"]
        task = {
            "id": claimed.get("call_id", request["event_id"]),
            "run": "",
            "key": "",
            "token": 0,
            "attempt": claimed.get("attempt", 1),
            "capability": request["action"],
            "priority": _PRIORITIES.get(request["priority"], request["priority"]),
            "parameters": request["parameters"],
            "traceparent": claimed["traceparent"],
            "trace_extras": claimed.get("trace_extras"),
            "untrusted": request.get("untrusted"),
            "tenant": claimed.get("tenant"),
        }
        super().__init__(session, task)
        self.requester = request["source_agent"]
        self.claimed = claimed
        self.is_guarded = is_guarded
        self.path = f"{session.path}/requests"
        deadline = round((time.time() + min(request["timeout_seconds"], _MAX_SECONDS)) * 1000)
        sponsor = present(tenant=task["tenant"], payer=claimed.get("payer"), untrusted=task["untrusted"])
        served = {"action": request["action"], "deadline": deadline, **sponsor}
        self.fence = {"request": served, "instance": self.instance}

    async def read_untrusted(self, mark: Mark) -> None:
        self.untrusted = strictest(self.untrusted, mark)
        if self.is_guarded:
            raise NonRetryable(
                f"'{self.task['capability']}' refuses untrusted requests, and has read work from {mark['source']!r}. "
                "Next: submit it as a task.",
                code="UNTRUSTED_REFUSED",
            )

    @property
    def headers(self) -> Mapping[str, str]:
        if (payer := self.claimed.get("payer")) is None:
            return super().headers
        return {**super().headers, "muster-payer": payer}

    @property
    def outgoing_mark(self) -> Mark | None:
        return self.untrusted

    async def call(self, verb: str, body: Mapping[str, Any], *, wait: float = 0, even_if_ended: bool = False) -> Any:
        if not even_if_ended:
            self.check()
        if verb.endswith("-model-call"):
            return await super().call(verb, body, wait=wait, even_if_ended=even_if_ended)
        if verb == "once":
            return body if "output" in body else {"idempotency_key": f"{self.id}/{body['key']}"}
        if verb not in ("progress", "output", "labels"):
            self.require_task()
        return None

    def require_task(self) -> None:
        raise NonRetryable(
            f"'{self.task['capability']}' was called as a request, which has no budget, artifacts, locks or durable "
            "waits. Next: submit it as a task.",
            code="NOT_SUPPORTED",
        )


class Responder:
    def __init__(self, session: Session, offers: Mapping[str, Offer], concurrency: int, jobs: Jobs) -> None:
        self._session = session
        self._offers = offers
        self._concurrency = max(_MIN_CONCURRENCY, concurrency)
        self._jobs = jobs
        self._slots = Slots(self._concurrency)
        self._broadcasts: dict[str, None] = {}
        """The ids of the latest ones."""

    async def run(self) -> None:
        """Claims requests even while the agent is full or stopping, so that their callers can try another agent."""
        body = {"max": 100, "wait_seconds": _WAIT, "validate_input": False, "ack_broadcasts": True}
        while True:
            try:
                answer = await self._session.call("requests/claim", body, wait=_WAIT, retry_for=_WAIT)
            except MusterError as error:
                if error.code == "TOPOLOGY_MISSING":
                    log.warning("Agent '%s' takes no requests: %s", self._session.agent_id, error)
                    await asyncio.Event().wait()
                await survive(error)
                continue
            if receipts := [claimed["receipt"] for claimed in answer["requests"] if "receipt" in claimed]:
                self._jobs.start(self._acknowledge(receipts))
            for claimed in answer["requests"]:
                self._accept(claimed)

    async def _acknowledge(self, receipts: list[str]) -> None:
        await self._session.transport.call(
            "POST", f"{self._session.path}/events/ack", {"receipts": receipts}, retry_for=_WAIT
        )

    def _accept(self, claimed: Mapping[str, Any]) -> None:
        request = claimed["request"]
        is_broadcast = request["target_agent"] == "*"
        if is_broadcast:
            if claimed.get("may_repeat") and request["event_id"] in self._broadcasts:
                return
            self._broadcasts[request["event_id"]] = None
            if len(self._broadcasts) > _MAX_REMEMBERED:
                del self._broadcasts[next(iter(self._broadcasts))]
        if self._session.is_leaving:
            self._jobs.start(self._decline(claimed, "it is stopping"))
            return
        priority = _class_of(request["priority"])
        hold, waited = claimed.get("hold_seconds"), claimed.get("waited_seconds", 0)
        turn = self._slots.broadcast(priority) if is_broadcast else self._slots.request(priority, hold, waited)
        self._jobs.start(self._run(claimed, turn, is_broadcast))

    async def _decline(self, claimed: Mapping[str, Any], why: str) -> None:
        message = f"Agent '{self._session.agent_id}' is not accepting requests: {why}"
        await self._respond(claimed, _failed(MusterError(message, code="AGENT_BUSY")))

    async def _run(self, claimed: Mapping[str, Any], turn: asyncio.Future[bool], is_broadcast: bool) -> None:
        try:
            has_slot = await turn
        except asyncio.CancelledError:
            log.warning("'%s' was not started, because the agent has stopped.", claimed["request"]["action"])
            raise
        if not has_slot:
            return await self._decline(claimed, f"it is already handling {self._concurrency}")
        offer = self._offers.get(claimed["request"]["action"])
        attempt = RequestAttempt(self._session, claimed, offer is not None and "untrusted" in offer.record)
        handler = asyncio.create_task(self._handle(attempt, claimed))
        handler.add_done_callback(lambda _: self._slots.release(is_broadcast))
        await self._serve(claimed, attempt, handler)

    async def _handle(self, attempt: Attempt, claimed: Mapping[str, Any]) -> _Outcome:
        action = attempt.task["capability"]
        request_chain.set(claimed["chain"])
        attempt.enter()
        try:
            with span(f"serve {action}", attempt.task, {"muster.request.id": attempt.id}):
                return {"status": "success", "result": await self._offers[action].call(attempt)}
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt | GeneratorExit):
                raise
            if not attempt.stopped.is_set():
                log.warning("Request '%s' failed.", action, exc_info=error)
            if "attempt" not in claimed:
                return _failed(error)
            failure = failure_of(error)
            advice = present(retryable=failure["retryable"], retry_after_seconds=failure.get("retry_after_seconds"))
            return {**_failed(error), **advice}
        finally:
            attempt.has_ended = True
            attempt.has_returned = not attempt.aborted.done()

    async def _serve(self, claimed: Mapping[str, Any], attempt: Attempt, handler: asyncio.Task[_Outcome]) -> None:
        timeout = claimed["request"]["timeout_seconds"]
        waits: list[asyncio.Future[Any]] = [handler, attempt.aborted]
        late = TaskTimeout(f"Request '{attempt.task['capability']}' exceeded its time limit of {timeout:g} s.")
        try:
            await asyncio.wait(waits, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
            if attempt.aborted.done():
                reason = attempt.aborted.result()
                outcome = _failed(next((cause for cause in reason.args if isinstance(cause, Exception)), reason))
            else:
                outcome = handler.result() if handler.done() else {**_failed(late), "status": "timeout"}
        finally:
            attempt.abort(late)
            attempt.output.close()
            handler.cancel()
        marked = present(untrusted=attempt.untrusted)
        try:
            await self._respond(claimed, {**outcome, **marked})
        except MusterError as refusal:
            if outcome["status"] != "success" or refusal.retryable:
                raise
            await self._respond(claimed, {**_failed(refusal), **marked})

    async def _respond(self, claimed: Mapping[str, Any], outcome: _Outcome) -> None:
        path, body = f"{self._session.path}/requests/respond", {"reply_to": claimed["reply_to"], **outcome}
        await self._session.transport.call("POST", path, body, retry_for=claimed["request"]["timeout_seconds"])


def _class_of(priority: object) -> int:
    """A number, which another program may state, waits as P2."""
    name = _PRIORITIES.get(str(priority), str(priority))
    return int(name[1]) if name in _PRIORITIES.values() else 2


def _failed(error: BaseException) -> _Outcome:
    record = error_record(error)
    return {"status": "error", "error": {"code": record["code"], "message": record["message"]}}
