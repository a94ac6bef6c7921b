"""Calls to external services under the circuit breakers that the whole fleet shares."""

import asyncio
import logging
import time
from typing import Any

from ._attempt import Attempt
from ._failure import MORE_FIELDS, error_record, is_rejection
from ._json import present
from ._options import Breaker, code_of
from ._transport import segment
from .errors import CircuitOpen, MusterError, NonRetryable, RetryLater

log = logging.getLogger("muster")


class BreakerCall:
    """One block under a breaker."""

    def __init__(self, attempt: Attempt, name: str, options: Breaker | None) -> None:
        self._attempt = attempt
        self._name = name
        self._rules = (options or Breaker()).to_json()
        self._ignored = set(self._rules.pop("ignore", ()))
        self._probe: str | None = None
        self._began_at = time.monotonic()

    async def begin(self) -> None:
        """Raises CircuitOpen if the call must not be made."""
        self._attempt.check()
        admission = await self._post("begin-call", None)
        self._began_at = time.monotonic()
        if "refusal" in admission:
            refusal = CircuitOpen(admission["refusal"], details={"breaker": self._name})
            self._blame(refusal, retry_after_seconds=admission.get("retry_after_seconds"))
            raise refusal
        self._probe = admission.get("probe")
        self._attempt.breaker_calls.append(self.described)

    async def end(self, error: BaseException | None) -> None:
        """Never raises an error of the API, which would replace the outcome of the call."""
        attempt, result = self._attempt, self._result_of(error)
        if not attempt.aborted.done():
            attempt.breaker_calls.remove(self.described)
        task = None if attempt.requester is not None else {"id": attempt.id, "attempt": attempt.task["attempt"]}
        seconds = time.monotonic() - self._began_at
        body = present(result=result, seconds=seconds, probe=self._probe, task=task, rules=self._rules)
        if error is not None and result == "failed":
            self._blame(error)
            body |= {"error": error_record(error), "is_rejected": is_rejection(error)}
        if result == "released" and self._probe is None:
            return
        try:
            await asyncio.shield(self._post("end-call", body))
        except MusterError as failure:
            log.warning("The result of a call was not reported to the breaker '%s': %s", self._name, failure)

    def described(self) -> dict[str, Any]:
        """The field `breaker_call` of a failed attempt."""
        is_sole = self._attempt.failed_breakers <= {self._name}
        return {"breaker": self._name, "seconds": time.monotonic() - self._began_at, "is_sole": is_sole}

    def _blame(self, error: BaseException, **more: Any) -> None:
        self._attempt.failed_breakers.add(self._name)
        vars(error).setdefault(MORE_FIELDS, present(breaker_call=self.described(), **more))

    def _result_of(self, error: BaseException | None) -> str:
        if error is None:
            return "succeeded"
        # Muster's own errors, such as a spent budget or another open breaker, say nothing about this service.
        is_ours = isinstance(error, MusterError) and not isinstance(error, NonRetryable | RetryLater)
        if is_ours or not isinstance(error, Exception) or self._attempt.stopped.is_set():
            return "released"
        names = {error_record(error)["code"], *map(code_of, type(error).__mro__)}
        return "succeeded" if names & self._ignored else "failed"

    async def _post(self, verb: str, body: dict[str, Any] | None) -> Any:
        session = self._attempt.session
        return await session.transport.call("POST", f"{session.path}/breakers/{segment(self._name)}/{verb}", body)
