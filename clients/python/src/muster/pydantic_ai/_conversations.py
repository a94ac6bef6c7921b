"""Gives each run of an agent its conversation, from which its steps are named."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple, NoReturn

from .._json import present
from .._steps import Json, Steps
from ..errors import InvalidInput
from . import _exact
from ._changed_deps import ChangedDeps
from ._history import BOOKKEEPING, History, prompt_changed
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

    def __init__(self, steps: Steps) -> None:
        self.steps = steps
        self.call_ids: set[str] = set()
        """The ids of the tool calls in all answers so far."""
        self._loading: asyncio.Task[None] | None = None
        self._counts: Counter[object] = Counter()
        self._numbers: Counter[str] = Counter()
        self._identified: dict[tuple[str, ...], _Identified] = {}
        """By series and key, or else by series, request and `deps`."""

    def start(self, series: str, messages: str, *, deps: str, keyed: str | None, key: str, prompt: str) -> Start:
        begun = self.steps.begun if self.steps.attempt.began_at_0_2 else {}
        reached = frozenset(name for name, step in begun.items() if step.completion.done())
        uses = self._count(series, keyed) if keyed else self._count(series, messages, deps)
        repeats = self._count(series, messages)
        return Start(series, messages, deps, keyed, key, prompt, uses, repeats, reached)

    def release_identity(self, start: Start) -> None:
        """The run has failed, and the code may try again."""
        self._identified = {own: each for own, each in self._identified.items() if each.start is not start}

    async def load(self) -> None:
        self._loading = self._loading or self.steps.spawn(self._load())
        await asyncio.shield(self._loading)

    async def resolve(
        self, start: Start, request: str, instructions: str, *, has_tools: bool, mark: Mark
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
            "by": self.steps.attempt.task["capability"],
            "shown": {"messages": shown(start.prompt[:_MAX_SHOWN]), "instructions": shown(instructions[:_MAX_SHOWN])},
        }
        own = (start.series, start.keyed) if start.keyed else (start.series, request, start.deps)
        prompt = (start.messages, identity["instructions"], start.deps)
        # Without tools, the answers to one prompt are interchangeable. Tools may act on a subject that it omits.
        # At defaults 0.2, their order identified equal runs without keys.
        may_repeat = not has_tools or (start.keyed is None and self.steps.attempt.began_at_0_2)
        if (first := self._identified.get(own)) and not (may_repeat and first.prompt == prompt):
            await self._refuse(first, mark)
        if (past := _exact.find(self._records, start, identity)) is not None:
            await _exact.require_key(self._records, start, past, mark)
        name = self._claim(past, start)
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
        past.is_claimed = True
        prompt = (start.messages, past.identity["instructions"], start.deps)
        self._identified[start.series, start.keyed] = _Identified(start, prompt, past.name)

    def report(self, conversation: str, identity: Json, models: Sequence[Json]) -> None:
        """Tells a check how a run differs from its record. `models`: those without a stated price."""
        past = self._records.by_name.get(conversation)
        difference = _exact.difference(past.identity, identity) if past and past.is_answered else None
        self.steps.changes.conversations.append(
            present(step=f"model {conversation}", difference=difference, models=models)
        )

    def operation_steps(self, start: Start, what: str) -> str:
        """Begins the names of the steps of a run's operation, which may precede its first request."""

        def named(subject: object, earlier_runs: int) -> str:
            return f"{BOOKKEEPING}{what[:60]} {digest_of([start.series, subject, what])[:8]} {earlier_runs + 1}"

        own = named(start.keyed or [start.messages, start.deps], start.uses)
        # Defaults 0.2 named them after the messages of a run without a key, and the number of runs with those.
        if past := self._records.named(start.key):
            run = past.identity
            recorded = [
                named(run.get("keyed") or [run["messages"], run.get("deps")], run.get("uses", 0)),
                named(run["messages"], run["repeats"]),
            ]
        elif self.steps.attempt.began_at_0_2 and not self._has_other_deps(start):
            recorded = [named(start.messages, start.repeats)]
            # An agent of release 0.7.0 may continue the task, and looks for the new steps under this name.
            own = own if start.keyed else recorded[0]
        else:
            return own
        return next((name for name in (own, *recorded) if f"{name}/1" in self.history.steps), own)

    def _has_other_deps(self, start: Start) -> bool:
        """Whether a retry has put this run in the position of a recorded one with other `deps`."""
        runs = (past.identity for past in self._records.own)
        same = (run for run in runs if (run["messages"], run["repeats"]) == (start.messages, start.repeats))
        return self.history.is_retry and any(run.get("deps", start.deps) != start.deps for run in same)

    def require_calls(self, conversation: str, round: int) -> None:
        """Stops unless the code has replayed the tool calls of a round, which the model could ask for again."""
        past = self._records.by_name.get(conversation)
        for name in past.calls[round] if past else ():
            if name not in self.steps.begun:
                self._records.stop(prompt_changed(name, retryable=not self._records.is_handler_retry))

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

    def _claim(self, past: Past | None, start: Start) -> str:
        if past is None:
            return self._new_name(start.series)
        past.is_claimed = True
        return past.name

    def _new_name(self, series: str) -> str:
        while True:
            self._numbers[series] += 1
            name = f"{series}{self._numbers[series]}"
            if name not in self._records.by_name and f"model {name}" not in self.steps.begun:
                return name

    def _count(self, *what: str) -> int:
        self._counts[what] += 1
        return self._counts[what] - 1

    async def _load(self) -> None:
        with self.steps.hold():
            self.history = History(self.steps, await self.steps.attempt.call("outline", {}))
        self._records = Records(self.steps, self.history)
        self.deps = ChangedDeps(self.steps, self.history)
