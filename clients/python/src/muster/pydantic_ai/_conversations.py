"""Gives each run of an agent its conversation, from which its steps are named."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import NamedTuple, NoReturn

from .._json import present
from .._step_code import not_supported
from .._steps import Json, Steps
from ..errors import InvalidInput, MusterError
from . import _exact
from ._changed_deps import ChangedDeps
from ._defaults_0_2 import guess
from ._defaults_0_2.sole_run import SoleRun
from ._history import History, prompt_changed
from ._messages import digest_of, shown
from ._records import Mark, Past, Records, Start, twin_step

_MAX_SHOWN = 4000
"""How much of a prompt is kept to show a difference."""


class _Identified(NamedTuple):
    start: Start
    prompt: tuple[str, ...]
    conversation: str


class Conversations:
    """Those of one attempt."""

    history: History
    deps: ChangedDeps
    _records: Records
    _sole_run: SoleRun

    def __init__(self, steps: Steps) -> None:
        self.steps = steps
        self.call_ids: set[str] = set()
        """The ids of the tool calls in all answers so far."""
        self._loading: asyncio.Task[None] | None = None
        self._last: str | None = None
        self._counts: Counter[object] = Counter()
        self._numbers: Counter[str] = Counter()
        self._identified: dict[tuple[str, ...], _Identified] = {}
        """By series and key, or else by series, request and `deps`."""
        self._unresolved: dict[Start, str | None] = {}
        """The runs without a conversation, and the digests of their first requests once these are known."""
        self._started: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
        """By series and messages: the `deps` of the runs that have started."""

    def start(self, series: str, messages: str, *, deps: str, keyed: str | None, key: str, prompt: str) -> Start:
        is_past = self._loading is not None and self._loading.done() and not self._is_behind()
        ended = (name for name, step in self.steps.begun.items() if step.completion.done() or self._waits(name))
        reached = None if is_past else frozenset(ended)
        uses = self._count(series, keyed) if keyed else self._count(series, messages, deps)
        repeats, ordinal = self._count(series, messages), self._count(series)
        start = Start(series, messages, deps, keyed, key, prompt, uses, repeats, ordinal, reached)
        self._unresolved[start] = None
        self._started[series, messages].add(deps)
        return start

    def end(self, start: Start) -> None:
        self._unresolved.pop(start, None)

    def release_identity(self, start: Start) -> None:
        """The run has failed, and the code may try again."""
        self._identified = {own: each for own, each in self._identified.items() if each.start is not start}

    async def load(self) -> None:
        self._loading = self._loading or self.steps.spawn(self._load())
        await asyncio.shield(self._loading)

    async def resolve(
        self, start: Start, request: str, instructions: str, *, reuses: bool, has_tools: bool, mark: Mark
    ) -> tuple[str, Json]:
        """The conversation of a run, and the identity to record. `request`: a digest of its whole first request."""
        identity: Json = {
            "all": request,
            "messages": start.messages,
            "instructions": digest_of(instructions),
            "deps": start.deps,
            **present(keyed=start.keyed),
            "uses": start.uses,
            "repeats": start.repeats,
            "ordinal": start.ordinal,
            "by": self.steps.attempt.task["capability"],
            "shown": {"messages": shown(start.prompt[:_MAX_SHOWN]), "instructions": shown(instructions[:_MAX_SHOWN])},
        }
        if not self._is_exact(start):
            if past := await self._sole_run.lend(start, request, mark):
                self.end(start)
            else:
                past = await guess(self._records, self._unresolved, start, request, reuses=reuses)
            return self._claim(past, start, request), identity
        self.end(start)
        own = (start.series, start.keyed) if start.keyed else (start.series, request, start.deps)
        prompt = (start.messages, identity["instructions"], start.deps)
        # Without tools, the answers to one prompt are interchangeable. Tools may act on a subject that it omits.
        if (first := self._identified.get(own)) and (has_tools or first.prompt != prompt):
            await self._refuse(first, mark)
        name = self._claim(_exact.find(self._records, start.series, identity, start.key), start, request)
        self._identified[own] = _Identified(start, prompt, name)
        return name, identity

    def with_key(self, start: Start) -> Past | None:
        """The record that resolve() gives to the first run with this key, whatever its request."""
        for past in self._records.unclaimed if start.uses == 0 else ():
            if (past.series, past.identity.get("keyed"), past.identity.get("uses")) == (start.series, start.keyed, 0):
                return None if past.follows_undone or self._records.is_ambiguous(past) else past
        return None

    def take(self, past: Past, start: Start) -> None:
        """Takes the place of resolve() for a run that is not entered."""
        assert start.keyed is not None
        self.end(start)
        past.claimed_by = past.identity["all"]
        prompt = (start.messages, past.identity["instructions"], start.deps)
        self._identified[start.series, start.keyed] = _Identified(start, prompt, past.name)

    def report(self, conversation: str, identity: Json, models: Sequence[Json]) -> None:
        """Tells a check how a run differs from its record. `models`: those without a stated price."""
        past = self._records.by_name.get(conversation)
        difference = _exact.difference(past.identity, identity) if past and past.is_answered else None
        self.steps.changes.conversations.append(
            present(step=f"model {conversation}", difference=difference, models=models)
        )

    def label(self, start: Start, what: str) -> str:
        """Identifies a run in the name of a step that may precede its first request."""
        deps = start.deps if self._is_exact(start) else self._sole_run.deps_of_steps(start)
        same = (past.identity for past in self._records.own if past.identity["messages"] == start.messages)
        is_taken = self._records.history.is_retry and any(
            each["repeats"] == start.repeats and each.get("deps", deps) != deps for each in same
        )
        if self._is_exact(start) or is_taken:
            return f"{digest_of([start.series, start.keyed or [start.messages, deps], what])[:8]} {start.uses + 1}"
        return f"{digest_of([start.series, start.messages, what])[:8]} {start.repeats + 1}"

    def require_calls(self, conversation: str, round: int) -> None:
        """Stops unless the code has replayed the tool calls of a round, which the model could ask for again."""
        past = self._records.by_name.get(conversation)
        for name in past.calls[round] if past else ():
            if name not in self.steps.begun:
                self._records.stop(prompt_changed(name, retryable=not self._records.is_handler_retry))

    def _is_exact(self, start: Start) -> bool:
        return start.keyed is not None or self.steps.attempt.has_default("exact_conversations")

    async def _refuse(self, first: _Identified, mark: Mark) -> NoReturn:
        # The replay of a handler's dead letter may skip the first run, and begin with the second.
        if self.steps.versions is None and twin_step(first.conversation) not in self.steps.begun:
            await mark(twin_step(first.conversation))
        same = "key" if first.start.keyed else "request, tools and `deps`"
        self._records.stop(
            InvalidInput(
                f"Two runs of an agent have the same {same}. Next: pass a function as `key` that names the subject of "
                "each run, such as `lambda run: run.deps.customer`."
            )
        )

    def _claim(self, past: Past | None, start: Start, request: str) -> str:
        if past is None:
            return self._new_name(start.series)
        past.claimed_by = request
        return past.name

    def _new_name(self, series: str) -> str:
        while True:
            self._numbers[series] += 1
            name = f"{series}{self._numbers[series]}"
            if name not in self._records.by_name and f"model {name}" not in self.steps.begun:
                return name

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
        self._records = Records(self.steps, self.history)
        self._sole_run = SoleRun(self._records, self._started)
        self.deps = ChangedDeps(self.steps, self.history)
        self._last = self._records.last
