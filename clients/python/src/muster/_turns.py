"""The requests with which an attempt reports its steps. Any API process may serve each, and each is safe to repeat."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from ._attempt import Attempt
from ._json import present
from ._listing import Json, Listing, Refuse
from .errors import MusterError, Suspended

_MAX_WAIT = 20
_FEW_STEPS = 8
"""So few are listed whole, which needs no API process to know an earlier turn."""
_MAX_LAG = 32


class Turns:
    """`versions` is set for a workflow."""

    def __init__(
        self,
        attempt: Attempt,
        versions: Sequence[str] | None,
        refuse_outcome: Refuse,
        is_strict: bool,
        renews_keys: bool | None,
        is_resident: Callable[[], bool],
    ) -> None:
        self.number = 0
        self.roles: dict[str, str] = {}
        """Of the steps that a library has begun, by name."""
        self._attempt = attempt
        self._versions = versions
        self._is_strict = is_strict
        self._renews_keys = renews_keys
        self._is_resident = is_resident
        self._listing = Listing(refuse_outcome, attempt.task["attempt"] > 1)
        self._served: deque[int] = deque(maxlen=_MAX_LAG)
        self._lag = 1
        """A turn states the changes of this many turns, since several API processes may take turns."""
        self._whole_until = 0
        self._is_past = False

    @property
    def is_incomplete(self) -> bool:
        """Whether the last turn has left something for the next."""
        return self._listing.is_incomplete

    async def take(self, steps: Sequence[tuple[Json, bool]], report: Json, closed: Iterable[str] = ()) -> Json:
        """For `steps` and `closed`, see Listing.update().

        A report with `end` has all its steps in `steps`, and takes as many turns as their values need.
        """
        is_last = "end" in report
        if is_last:
            self._listing.replace(steps, self.number + 1)
        else:
            self._listing.update(steps, closed, self.number + 1)
        traced = [each.get("began") for each in report.get("trace", ())]
        while True:
            self.number += 1
            listed = self._listing.changes(self._since(is_last), self.number)
            listed.update(self._roles(listed["steps"], traced))
            if self._versions is not None:
                listed.update(reports_interrupted=True, timed=True, strict=self._is_strict)
            listed.update(present(renew_keys=self._renews_keys))
            try:
                answer = await self.call(
                    "steps", {**report, **listed, **present(turn=self.number, versions=self._versions)}
                )
            except MusterError as error:
                if not (is_refusal(error) and self._listing.refused(error)):
                    raise
                continue
            if answer.get("forgotten"):
                self._lag = min(_MAX_LAG, 2 * self._lag)
                self._whole_until = self.number + self._lag
            elif answer.get("stale"):
                await asyncio.sleep(0.01)
            else:
                self._served.append(self.number)
                self._listing.accepted(answer.get("needs", ()), self._served[0])
                if not (is_last and "needs" in answer):
                    return answer

    async def report_interrupted(self, returned: Iterable[Json]) -> None:
        """The last request of an attempt, which may be over. `returned`: the steps with `undo` that have returned."""
        self._is_past = True
        await self.take([(command, False) for command in returned], {"end": {"as": "interrupted"}})

    async def call(self, verb: str, body: Mapping[str, Any]) -> Json:
        """Calls an operation that may end the attempt."""
        attempt = self._attempt
        is_resident = self._is_resident() and verb in ("steps", "once", "hand-off")
        while True:
            answer = await self._post(verb, {**body, "resident": True} if is_resident else body)
            # The caller of a turn waits itself, since it knows what else must wake the handler.
            if "resident" not in answer or verb == "steps":
                break
            assert attempt.reside is not None
            await attempt.reside(attempt, asyncio.Event())
        attempt.untrusted = attempt.untrusted or answer.get("untrusted")
        if "ended" in answer and answer.keys().isdisjoint({"cached_bytes", "resident"}):
            attempt.abort(Suspended(f"The attempt at task '{attempt.id}' has ended: {answer['ended']}."))
            attempt.check()
        return answer

    async def _post(self, verb: str, body: Mapping[str, Any]) -> Json:
        """A stopping agent says so, and the API then hands the task back between two steps."""
        attempt = self._attempt
        if (grace := attempt.session.grace) is not None and verb in ("steps", "undo"):
            body = {**body, "stopping": {"seconds_ago": attempt.loop.time() - grace[0], "grace_seconds": grace[1]}}
        answer: Json = await attempt.call(verb, body, wait=_MAX_WAIT, even_if_ended=self._is_past)
        return answer

    def _roles(self, listed: Iterable[Json], traced: Sequence[str]) -> Json:
        if not (self._listing or traced):
            return {}
        names = (*(step["name"] for step in listed), *traced)
        return {"listed_roles": {name: self.roles[name] for name in names if name in self.roles}}

    def _since(self, is_last: bool) -> int:
        # The last turn also lists steps that have ended, in their order.
        if is_last or len(self._listing) <= _FEW_STEPS or self.number <= self._whole_until:
            return 0
        return self._served[-self._lag] if self._lag <= len(self._served) else 0


def is_refusal(error: MusterError) -> bool:
    """Whether the API, or a proxy, has refused the body of a request without acting on it."""
    return error.code in ("INVALID_INPUT", "UNREADABLE_REQUEST", "PAYLOAD_TOO_LARGE")
