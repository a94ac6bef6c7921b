"""Lends the record of a task's only run to a retry with other `deps`, such as a new request id.

Another customer looks the same as a new request id. So the first request must be the recorded one, no second run may
fit the record, and the task stops as soon as a later run shows that the loan may have been wrong.
"""

from collections.abc import Mapping, Set
from typing import NamedTuple, NoReturn

from .._history import BOOKKEEPING
from .._records import Mark, Past, Records, Start, result_step, twin_step
from . import has_deps, warn

_LENT = (
    "A run has other `deps` than the record of step 'model %s', and Muster has guessed that it is the same "
    "conversation, because the task has no other. If `deps` name another customer, that guess is wrong. Pass `key` to "
    "MusterDurability(), or turn on defaults 0.3, which never guess."
)
_CONTESTED = "runs with different deps fit this record, and one of them has already received it"


def _continued_step(conversation: str) -> str:
    """Marks a conversation that was lent before it had finished, so its later steps have used other `deps`."""
    return f"{BOOKKEEPING}lent {conversation}/1"


class _Loan(NamedTuple):
    past: Past
    borrower: Start


class SoleRun:
    """For one attempt. `started`: by series and messages, the `deps` of the runs that have started in it."""

    def __init__(self, records: Records, started: Mapping[tuple[str, str], Set[str]]) -> None:
        self._records = records
        self._started = started
        self._loan: _Loan | None = None
        # Only a handler needs marks, since a workflow starts the same runs in the same order in every replay.
        self._is_handler = records.steps.versions is None

    def deps_of_steps(self, start: Start) -> str:
        """The `deps` after which a run's operations are named. These may precede its first request, and so lend()."""
        if (past := self._record_for(start)) is None:
            return start.deps
        self._loan = _Loan(past, start)
        return str(past.identity["deps"])

    async def lend(self, start: Start, request: str, mark: Mark) -> Past | None:
        """None if the ordinary rules decide, which prefer a record with equal `deps`."""
        await self._require_uncontested(start, request, mark)
        past = self._record_for(start)
        if past is None or past.identity["all"] != request:
            return None
        self._loan, past.claimed_by = _Loan(past, start), request
        warn(self._records, _LENT, past.name)
        if self._is_handler and not self._records.history.has_ended(result_step(past.name)):
            await mark(_continued_step(past.name))
        return past

    def _record_for(self, start: Start) -> Past | None:
        if self._loan is not None:
            return self._loan.past if self._loan.borrower is start else None
        records = self._records
        if not records.history.is_retry or (past := self._only_run()) is None:
            return None
        recorded = (past.series, past.identity["messages"], past.identity["repeats"])
        if recorded != (start.series, start.messages, start.repeats) or "keyed" in past.identity:
            return None
        has_exact = any(has_deps(each, start) for each in records.own)
        has_rival = len(self._started[start.series, start.messages]) > 1 or records.is_ambiguous(past)
        if has_exact or has_rival or past.claimed_by is not None:
            return None
        # Without tools to repeat, a handler can safely ask again, and compute the rest from its own `deps`.
        return None if self._is_handler and not past.has_acted and self._has_used_deps(past) else past

    def _only_run(self) -> Past | None:
        own = self._records.own
        if len({(past.series, past.identity["ordinal"]) for past in own}) != 1:
            return None
        # A handler's run gets a new record in each attempt until the model has answered.
        runs = [past for past in own if past.is_answered or past.has_acted] if self._is_handler else own
        return runs[0] if len(runs) == 1 else None

    def _has_used_deps(self, past: Past) -> bool:
        """Whether a tool, an output or an operation is recorded. Otherwise the record depends only on its request."""
        records = self._records
        marks = {*records.by_step, result_step(past.name), _continued_step(past.name)}
        others = (step for step in records.history.steps if step.startswith(BOOKKEEPING) and step not in marks)
        return past.has_acted or any(map(records.is_incidental, others))

    async def _require_uncontested(self, start: Start, request: str, mark: Mark) -> None:
        """Stops a run that may be the owner of a record which other `deps` have received."""
        records = self._records
        if self._loan is not None:
            past, borrower = self._loan
            fits = (past.series, past.identity["all"]) == (start.series, request)
            if fits and start.deps != borrower.deps and self._has_used_deps(past):
                if self._is_handler and twin_step(past.name) not in records.steps.begun:
                    await mark(twin_step(past.name))
                self._stop(past)
        for past in records.unclaimed:
            is_owner = past.identity["messages"] == start.messages and has_deps(past, start)
            if is_owner and _continued_step(past.name) in records.history.steps and self._has_used_deps(past):
                self._stop(past)

    def _stop(self, past: Past) -> NoReturn:
        self._records.stop(self._records.changed(past, _CONTESTED, retryable=not self._records.is_handler_retry))
