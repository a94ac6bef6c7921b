"""Makes later runs of a handler take the same branch after a failure of once().

A failure is stored when the code begins another effect or wait, and later runs get it again. It is withdrawn when an
attempt fails with it, so that the retry tries the effect again.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from ._attempt import Attempt
from ._step_code import Code, before_effect, idempotency_key
from ._step_errors import causes_of, rebuilt_error, recorded_failure


@dataclass
class _Failure:
    code: Code
    number: int
    error: Exception
    is_stored: bool = False
    is_passed: bool = False
    """The code has continued past it in this run."""
    task: asyncio.Task[Any] | None = field(default_factory=asyncio.current_task)

    @property
    def has_ended_task(self) -> bool:
        """Of several such failures in gather(), the code sees only the first."""
        task = self.task
        return task is not None and task.done() and not task.cancelled() and task.exception() is self.error


def is_at_top() -> bool:
    """Whether every run reaches the calling code. A step, a once() or a graph's node may be skipped."""
    return idempotency_key.get() is None and before_effect.get() is None


class CaughtFailures:
    """Those of one attempt."""

    def __init__(self, attempt: Attempt) -> None:
        self._attempt = attempt
        self._received: list[_Failure] = []
        self._unsaved: list[_Failure] = []
        self._numbers: dict[str, int] = {}
        """By key: the number of the last failure that this run has received or skipped."""
        self._saving = asyncio.Lock()
        self._has_thrown = False

    def repeat(self, code: Code, earlier: Sequence[Any]) -> None:
        """Raises the next failure of an earlier run, if there is one."""
        for record in earlier[self._numbers.get(code.name, 0) :]:
            number = self._next_number(code)
            if record is not None:
                error = rebuilt_error(record, code.near)
                self._received.append(_Failure(code, number, error, is_stored=True))
                raise error

    def add(self, code: Code, error: Exception) -> None:
        """Call after repeat(), for a new failure."""
        self._received.append(_Failure(code, self._next_number(code), error))

    def _next_number(self, code: Code) -> int:
        self._numbers[code.name] = self._numbers.get(code.name, 0) + 1
        return self._numbers[code.name]

    def on_effect(self, key: str | None = None) -> None:
        """The code begins an effect or wait. Another try of `key` is no reaction to its failures."""
        if self._received and is_at_top():
            self.pass_all(key)

    def pass_all(self, except_key: str | None = None) -> None:
        for failure in self._received:
            if not (self._has_thrown or failure.is_passed or failure.is_stored or failure.code.name == except_key):
                failure.is_passed = True
                self._unsaved.append(failure)

    async def save(self) -> None:
        """Call before an effect starts."""
        if not self._unsaved:
            return
        async with self._saving:
            while self._unsaved:
                failure = self._unsaved[0]
                record = recorded_failure(failure.error, failure.code.near)
                await self._send(
                    failure, error={**record["error"], "retryable": record["retryable"], "data": record["data"]}
                )
                failure.is_stored = True
                del self._unsaved[0]

    async def on_thrown(self, error: Exception) -> None:
        self._has_thrown = True
        await self.save()
        thrown = causes_of(error)
        causes = [failure for failure in self._received if any(failure.error is each for each in thrown)]
        keys = {failure.code.name for failure in causes}
        has_siblings = any(failure.has_ended_task for failure in causes)
        for failure in self._received:
            if failure.is_stored and (failure.code.name in keys or (has_siblings and failure.has_ended_task)):
                await self._send(failure)

    async def _send(self, failure: _Failure, **fields: Any) -> None:
        await self._attempt.call("once", {"key": failure.code.name, "failure": {"number": failure.number, **fields}})
