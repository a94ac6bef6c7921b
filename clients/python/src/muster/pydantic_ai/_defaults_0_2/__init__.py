"""The matcher of defaults 0.2, for runs without a key. It is frozen, because released programs rely on it.

It guesses whether a run with the messages of a record is that run after an edit, and logs every guess. A guess can be
wrong: reworded instructions look like those for another customer. _exact.py replaces it.
"""

import logging

from ..._loop import pause
from ...errors import MusterError
from .._records import Past, Records, Start, identity_step

_RIVAL_POLLS = 200
_GUESSED = (
    "A run differs from the record of step 'model %s', and Muster has guessed that it %s the same conversation. Pass "
    "`key` to MusterDurability(), or turn on defaults 0.3, which never guess."
)


async def guess(
    records: Records, unresolved: dict[Start, str | None], start: Start, request: str, *, reuses: bool
) -> Past | None:
    """The record of a run, or None if the run is new. `unresolved`: the concurrent runs, and their first requests."""
    return await _Matcher(records, unresolved).find(start, request, reuses)


def warn(records: Records, message: str, *values: str) -> None:
    attempt = records.steps.attempt
    # A replay would mute the line.
    is_replaying, attempt.is_replaying = attempt.is_replaying, False
    logging.getLogger("muster.task").warning(message, *values)
    attempt.is_replaying = is_replaying


def has_deps(past: Past, start: Start) -> bool:
    """Release 0.2 recorded none."""
    return bool(past.identity.get("deps", start.deps) == start.deps)


class _Matcher:
    def __init__(self, records: Records, unresolved: dict[Start, str | None]) -> None:
        self._records = records
        self._unresolved = unresolved

    async def find(self, start: Start, request: str, reuses: bool) -> Past | None:
        self._unresolved[start] = request
        await self._await_rivals(start, request)
        del self._unresolved[start]
        past = self._recorded(start, request, reuses)
        if past is None:
            self._guard_new(start)
            if similar := [each for each in self._records.unclaimed if each.identity["messages"] == start.messages]:
                self._warn(similar[0], "is not")
        elif not reuses and (past.identity["all"] != request or not has_deps(past, start)):
            self._warn(past, "is")
        return past

    def _warn(self, past: Past, verdict: str) -> None:
        warn(self._records, _GUESSED, past.name, verdict)

    async def _await_rivals(self, start: Start, request: str) -> None:
        """A concurrent run with the same messages may have the better claim to a record."""
        unclaimed = (past.identity for past in self._records.own if past.claimed_by is None)
        similar = {(each["all"], each["repeats"]) for each in unclaimed if each["messages"] == start.messages}
        if not similar or (request, start.repeats) in similar:
            return
        with self._records.steps.hold():
            for _ in range(_RIVAL_POLLS):
                if all(known or other.messages != start.messages for other, known in self._unresolved.items()):
                    return
                await pause(0.01)

    def _recorded(self, start: Start, request: str, reuses: bool) -> Past | None:
        series = [past for past in reversed(self._records.own) if past.series == start.series]
        if self._records.history.is_retry:
            series = [past for past in series if has_deps(past, start)]
        similar = [past for past in series if past.identity["messages"] == start.messages]
        rivals = {(known, other.repeats) for other, known in self._unresolved.items()}
        copies = [past for past in similar if past.identity["all"] == request]
        free = [
            past for past in copies if past.claimed_by is None and (request, past.identity["repeats"]) not in rivals
        ]
        own = [past for past in copies if past.claimed_by is None and past.identity.get("deps") == start.deps]
        if free := [past for past in free if past in own] or own or free:
            return min(free, key=lambda past: abs(past.identity["repeats"] - start.repeats))
        if reuses:
            unclaimed = (past for past in series if past.claimed_by is None)
            return next((past for past in unclaimed if past.identity["ordinal"] == start.ordinal), None)
        for past in copies:
            # It was taken for an edit of this very request.
            if past.claimed_by not in (None, request):
                self._records.stop(self._doubt(past))
        asked = {known for known, _ in rivals}
        edits = (
            past
            for past in similar
            if past.claimed_by is None and past.identity["all"] not in asked and "keyed" not in past.identity
        )
        edited = next((past for past in edits if past.identity["repeats"] == start.repeats), None)
        if edited is None or self._had_passed(start):
            return None
        is_last = edited.last == self._records.last
        # Asking again is safe, and this may be another question.
        if is_last and not edited.has_acted:
            return None
        # The retry of a handler often skips the work that it has done, and continues with similar work.
        if self._records.is_handler_retry and not (is_last and edited.expects_more):
            return None
        self._records.history.assume(self._doubt(edited), [self._records.last or edited.last])
        return edited

    def _guard_new(self, start: Start) -> None:
        if not self._had_passed(start):
            unclaimed = [past for past in self._records.own if past.claimed_by is None]
            for past in unclaimed:
                if past.has_acted and (past.series == start.series or past.identity["messages"] == start.messages):
                    self._records.history.assume(
                        self._doubt(past, None if has_deps(past, start) else "the deps differ"),
                        [identity_step(past.name)],
                    )
            # Later steps may have used an answer that this run would replace.
            answered = [past for past in unclaimed if past.series == start.series and not past.has_acted]
            if answered and self._records.steps.versions is not None:
                self._require_later_steps(answered)

    def _require_later_steps(self, answered: list[Past]) -> None:
        for step in reversed(self._records.history.steps):
            if self._records.is_incidental(step) or self._records.by_step.get(step) in answered:
                continue
            if self._records.history.precedes(answered[0].last, step):
                self._records.history.assume(self._doubt(answered[0]), [step])
            return

    def _doubt(self, past: Past, difference: str | None = None) -> MusterError:
        # Such a handler has probably asked something else without any deployment, so waiting would not help.
        return self._records.changed(past, difference, retryable=not self._records.is_handler_retry)

    def _had_passed(self, start: Start) -> bool:
        return start.reached is None or self._records.last is None or self._records.last in start.reached
