"""client.votes: questions that several agents or people decide together."""

import math
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal

from ._blocking import Blocking, blocking
from ._json import present
from ._time import Duration, milliseconds, seconds
from ._transport import idempotent, segment
from ._untrusted import MarkedTransport
from .errors import WaitTimeout

Choice = Literal["yes", "no", "abstain"]

_PATH = "/api/v1/collaboration/votes"
_MAX_WAIT = 30


@dataclass(frozen=True)
class Ballot:
    choice: Choice
    confidence: float | None = None
    """From 0 to 1."""
    reason: str | None = None


@dataclass(frozen=True)
class Vote:
    id: str
    question: str
    voters: list[str]
    opened_by: str
    closes_at: datetime
    decision: Literal["approved", "rejected", "expired"] | None
    """None while the vote is open."""
    ballots: dict[str, Ballot]
    """By voter. Hidden until the vote has ended."""
    action: str | None = None
    """The `action` of the proposal, if the vote has approved it."""

    @property
    def approved(self) -> bool:
        return self.decision == "approved"


def vote_of(record: Mapping[str, Any]) -> Vote:
    cast = record.get("ballots", ())
    return Vote(
        id=record["id"],
        question=record["question"],
        voters=record["voters"],
        opened_by=record["opened_by"],
        closes_at=datetime.fromisoformat(record["closes_at"]),
        decision=record.get("decision"),
        ballots={each["voter"]: Ballot(each["choice"], each.get("confidence"), each.get("reason")) for each in cast},
        action=record.get("action"),
    )


class Votes:
    def __init__(self, transport: MarkedTransport) -> None:
        self._transport = transport

    async def open(
        self,
        question: str,
        *,
        voters: Sequence[str],
        quorum: Literal["majority", "unanimous", "threshold"] = "majority",
        threshold: float | None = None,
        timeout: Duration = 300,
        idempotency_key: str | None = None,
    ) -> Vote:
        """Opens a vote. It ends once the remaining ballots cannot change its result, or after `timeout`."""
        body = present(question=question, voters=voters, quorum=quorum, threshold=threshold)
        body["timeout_ms"] = milliseconds(timeout)
        headers = idempotent(idempotency_key)
        return vote_of(await self._transport.call("POST", _PATH, body, headers=headers))

    async def cast(self, vote: Vote | str, ballot: Ballot | Choice) -> None:
        """Casts the caller's ballot, which is final."""
        given = ballot if isinstance(ballot, Ballot) else Ballot(ballot)
        await self._transport.call("POST", f"{_path(vote)}/ballots", present(**vars(given)))

    async def result(self, vote: Vote | str, *, timeout: Duration | None = None) -> Vote:
        """Waits until the vote has ended. Raises WaitTimeout after `timeout`."""
        until = math.inf if timeout is None else time.monotonic() + seconds(timeout)
        while True:
            wait = round(max(0, min(until - time.monotonic(), _MAX_WAIT)), 3)
            found = vote_of(await self._transport.call("GET", f"{_path(vote)}/result", query={"wait": wait}, wait=wait))
            if found.decision is not None:
                return found
            if time.monotonic() >= until:
                raise WaitTimeout(f"Vote '{found.id}' is still open. It closes at {found.closes_at}.")

    async def waiting(self) -> list[Vote]:
        """The open votes that await the caller's ballot, newest first."""
        page = await self._transport.call("GET", "/api/v1/collaboration/waiting-votes")
        return [vote_of(record) for record in page["items"]]


def _path(vote: Vote | str) -> str:
    return f"{_PATH}/{segment(vote if isinstance(vote, str) else vote.id)}"


class SyncVotes(Blocking[Votes]):
    open = blocking(Votes.open)
    cast = blocking(Votes.cast)
    result = blocking(Votes.result)
    waiting = blocking(Votes.waiting)
