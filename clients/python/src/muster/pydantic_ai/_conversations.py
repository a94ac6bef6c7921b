"""Gives each run of an agent its conversation, from which its steps are named.

Invariant: a run receives a recorded conversation only if its first request is the recorded one, or if only the messages
are and the code then follows the history to its end. A new conversation starts only if it cannot be a recorded one with
other messages. In doubt, the attempt stops before any effect.

    'check run 2/1'                    the identity of conversation 2
    'model 2', 'model 2.3'             its first and its third model call
    'tool search 2.3/1', 'approve …'   the first tool call of that answer, and its approval
"""

import asyncio
import re
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NoReturn

from .._loop import pause
from .._step_code import not_supported
from .._steps import Steps
from ..errors import MusterError
from ._history import BOOKKEEPING, History, prompt_changed

_STEP = re.compile(r"(?:#approval \d+:)?(model|tool \S+|approve \S+|check run) (.*?\d+)(?:\.(\d+))?(?:/\d+)?")
_RIVAL_POLLS = 200
_INCIDENTAL = (BOOKKEEPING, "#timer")
"""Code that follows the history need not begin these steps again."""


def identity_step(conversation: str) -> str:
    return f"{BOOKKEEPING}run {conversation}/1"


@dataclass(frozen=True, eq=False)
class Start:
    """A run that starts. Threads may reorder the first requests of concurrent runs, but not their starts."""

    series: str
    """Begins the names of its conversations: '' or 'judge '."""
    messages: str
    """A digest of the agent's name, the message history and the prompt."""
    repeats: int
    """How many runs of the series have started with the same messages before."""
    ordinal: int
    reached: frozenset[str] | None
    """The steps that had ended. None if the code had passed the whole history."""


@dataclass(eq=False)
class _Past:
    name: str
    identity: Mapping[str, Any] = field(default_factory=dict)
    last: str = ""
    calls: defaultdict[int, list[str]] = field(default_factory=lambda: defaultdict(list))
    """The steps of its tool calls and approvals, by round."""
    has_acted: bool = False
    """An answer has asked for tools, which may have run even if they are not recorded."""
    expects_more: bool = True
    claimed_by: str | None = None
    """The digest of the request that has received it."""

    @property
    def series(self) -> str:
        return self.name.rstrip("0123456789")


class Conversations:
    """Those of one attempt."""

    history: History

    def __init__(self, steps: Steps) -> None:
        self.steps = steps
        self._loading: asyncio.Task[None] | None = None
        self._past: dict[str, _Past] = {}
        self._own: list[_Past] = []
        """Without those of other capabilities that have held the task."""
        self._last: str | None = None
        self._counts: Counter[object] = Counter()
        self._numbers: Counter[str] = Counter()
        self._unresolved: dict[Start, str | None] = {}
        """The runs without a conversation, and the digests of their first requests once these are known."""

    def start(self, series: str, messages: str) -> Start:
        is_past = self._loading is not None and self._loading.done() and not self._is_behind()
        ended = (name for name, step in self.steps.begun.items() if step.completion.done() or self._waits(name))
        reached = None if is_past else frozenset(ended)
        start = Start(series, messages, self._count(series, messages), self._count(series), reached)
        self._unresolved[start] = None
        return start

    def end(self, start: Start) -> None:
        self._unresolved.pop(start, None)

    async def load(self) -> None:
        self._loading = self._loading or self.steps.spawn(self._load())
        await asyncio.shield(self._loading)

    async def resolve(self, start: Start, request: str, *, reuses: bool) -> tuple[str, dict[str, Any]]:
        """The conversation of a run, and the identity to record. `request`: a digest of its whole first request."""
        self._unresolved[start] = request
        await self._await_rivals(start, request)
        self.end(start)
        identity = {
            "all": request,
            "messages": start.messages,
            "repeats": start.repeats,
            "ordinal": start.ordinal,
            "by": self.steps.attempt.task["capability"],
        }
        past = self._recorded(start, request, reuses)
        if past is None:
            return self._add(start), identity
        past.claimed_by = request
        return past.name, identity

    def require_calls(self, conversation: str, round: int) -> None:
        """Stops unless the code has replayed the tool calls of a round, which the model could ask for again."""
        past = self._past.get(conversation)
        for name in past.calls[round] if past else ():
            if name not in self.steps.begun:
                self._stop(name)

    async def _await_rivals(self, start: Start, request: str) -> None:
        """A concurrent run with the same messages may have the better claim to a record."""
        unclaimed = (past.identity for past in self._own if past.claimed_by is None)
        similar = {(each["all"], each["repeats"]) for each in unclaimed if each["messages"] == start.messages}
        if not similar or (request, start.repeats) in similar:
            return
        with self.steps.hold():
            for _ in range(_RIVAL_POLLS):
                if all(known or other.messages != start.messages for other, known in self._unresolved.items()):
                    return
                await pause(0.01)

    def _recorded(self, start: Start, request: str, reuses: bool) -> _Past | None:
        series = [past for past in reversed(self._own) if past.series == start.series]
        similar = [past for past in series if past.identity["messages"] == start.messages]
        rivals = {(known, other.repeats) for other, known in self._unresolved.items()}
        copies = [past for past in similar if past.identity["all"] == request]
        free = [
            past for past in copies if past.claimed_by is None and (request, past.identity["repeats"]) not in rivals
        ]
        if free:
            return min(free, key=lambda past: abs(past.identity["repeats"] - start.repeats))
        if reuses:
            unclaimed = (past for past in series if past.claimed_by is None)
            return next((past for past in unclaimed if past.identity["ordinal"] == start.ordinal), None)
        for past in copies:
            # It was taken for an edit of this very request.
            if past.claimed_by not in (None, request):
                self._stop(f"model {past.name}")
        asked = {known for known, _ in rivals}
        edits = (past for past in similar if past.claimed_by is None and past.identity["all"] not in asked)
        edited = next((past for past in edits if past.identity["repeats"] == start.repeats), None)
        if edited is None or self._had_passed(start):
            return None
        is_last = edited.last == self._last
        # Asking again is safe, and this may be another question.
        if is_last and not edited.has_acted:
            return None
        # The retry of a handler often skips the work that it has done, and continues with similar work.
        if self._may_skip and not (is_last and edited.expects_more):
            return None
        self.history.assume(self._doubt(f"model {edited.name}"), [self._last or edited.last])
        return edited

    def _add(self, start: Start) -> str:
        if not self._had_passed(start):
            unclaimed = [past for past in self._own if past.claimed_by is None]
            for past in unclaimed:
                if past.has_acted and (past.series == start.series or past.identity["messages"] == start.messages):
                    self.history.assume(self._doubt(f"model {past.name}"), [identity_step(past.name)])
            # Later steps may have used an answer that this run would replace.
            answered = [past for past in unclaimed if past.series == start.series and not past.has_acted]
            if answered and self.steps.versions is not None:
                self._require_later_steps(answered)
        while True:
            self._numbers[start.series] += 1
            name = f"{start.series}{self._numbers[start.series]}"
            if name not in self._past and f"model {name}" not in self.steps.begun:
                return name

    def _require_later_steps(self, answered: list[_Past]) -> None:
        names = {past.name for past in answered}
        for step in reversed(self.history.steps):
            match = _STEP.fullmatch(step)
            if step.startswith(_INCIDENTAL) or (match and match[2] in names):
                continue
            if self.history.precedes(answered[0].last, step):
                self.history.assume(self._doubt(f"model {answered[0].name}"), [step])
            return

    @property
    def _may_skip(self) -> bool:
        return self.steps.versions is None and self.history.has_failed

    def _doubt(self, step: str) -> MusterError:
        # Such a handler has probably asked something else without any deployment, so waiting would not help.
        return prompt_changed(step, retryable=not self._may_skip)

    def _stop(self, step: str) -> NoReturn:
        error = self._doubt(step)
        self.steps.attempt.fail(error)
        raise error

    def _had_passed(self, start: Start) -> bool:
        return start.reached is None or self._last is None or self._last in start.reached

    def _is_behind(self) -> bool:
        return self._last is not None and not self.history.has_reached(self._last)

    def _waits(self, name: str) -> bool:
        """Whether an open step was open in the history too. Unknown, and so False, until that is loaded."""
        return name == self._last and not self.history.steps[name]["has_ended"]

    def _count(self, *what: str) -> int:
        self._counts[what] += 1
        return self._counts[what] - 1

    async def _load(self) -> None:
        try:
            with self.steps.hold():
                self.history = History(self.steps, await self.steps.attempt.call("outline", {}))
        except MusterError as error:
            if error.code == "ROUTE_NOT_FOUND":
                raise not_supported("This version of the API cannot run Pydantic AI agents", "upgrade it") from error
            raise
        for name, step in self.history.steps.items():
            if match := _STEP.fullmatch(name):
                self._read(name, match, step.get("prompt"))
            if match or not name.startswith(_INCIDENTAL):
                self._last = name
        capability = self.steps.attempt.task["capability"]
        self._own = [past for past in self._past.values() if past.identity.get("by") == capability]

    def _read(self, step: str, match: re.Match[str], prompt: Any) -> None:
        kind, name, round = match[1], match[2], int(match[3] or 1)
        past = self._past.setdefault(name, _Past(name))
        past.last = step
        if kind == "check run":
            past.identity = prompt or {}
        elif kind != "model":
            past.calls[round].append(step)
            past.has_acted = True
        elif isinstance(prompt, dict):
            past.expects_more = prompt.get("calls_tools") is True
            past.has_acted |= past.expects_more
