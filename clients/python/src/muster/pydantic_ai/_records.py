"""The conversations that the history has, and what the code of one attempt has claimed of them.

'check run 2/1'                    the identity of conversation 2
'model 2', 'model 2.3'             its first and its third model call
'tool search 2.3/1', 'approve …'   the first tool call of that answer, and its approval
"""

import re
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, NoReturn

from .._steps import Steps
from ..errors import MusterError
from ._history import BOOKKEEPING, History, prompt_changed
from ._messages import digest_of

Mark = Callable[[str], Awaitable[object]]
"""Records a step with this name."""

_STEP = re.compile(r"(?:#approval \d+:)?(model|tool \S+|approve \S+|check run) (.*?\d+)(?:\.(\d+))?(?:/\d+)?")
_MAX_NAMED = 10
"""How many records an error names."""


def identity_step(conversation: str) -> str:
    return f"{BOOKKEEPING}run {conversation}/1"


def result_step(conversation: str) -> str:
    return f"{BOOKKEEPING}finished {conversation}/1"


def twin_step(conversation: str) -> str:
    """Marks a conversation whose identity a second one had too."""
    return f"{BOOKKEEPING}twin {conversation}/1"


@dataclass(frozen=True, eq=False)
class Start:
    """A run that starts. Threads may reorder the first requests of concurrent runs, but not their starts."""

    series: str
    """Begins the names of its conversations: '' or 'judge '."""
    messages: str
    """A digest of the agent's name, the message history and the prompt."""
    deps: str
    """A digest of the data in `deps`."""
    keyed: str | None
    """A digest of the agent's name and the run's key."""
    key: str
    """Empty if the run has none."""
    prompt: str
    uses: int
    """How many runs of the series have started with the same key, or else with the same messages and `deps`."""
    repeats: int
    """How many runs of the series have started with the same messages before."""
    reached: frozenset[str]
    """The steps that had ended. Empty unless the task began at defaults 0.2."""


@dataclass(eq=False)
class Past:
    name: str
    identity: Mapping[str, Any] = field(default_factory=dict)
    last: str = ""
    calls: defaultdict[int, list[str]] = field(default_factory=lambda: defaultdict(list))
    """The steps of its tool calls and approvals, by round."""
    is_answered: bool = False
    follows_undone: bool = False
    """Its prompt may hold the result of a step that has been undone."""
    has_acted: bool = False
    """An answer has asked for tools, which may have run even if they are not recorded."""
    expects_more: bool = True
    is_claimed: bool = False

    @property
    def key(self) -> str:
        """Names this record, and gives it to a run whatever its request."""
        return f"#{digest_of([self.name, self.identity['all']])[:12]}"

    @property
    def series(self) -> str:
        return self.name.rstrip("0123456789")


class Records:
    def __init__(self, steps: Steps, history: History) -> None:
        self.steps = steps
        self.history = history
        self.by_name: dict[str, Past] = {}
        for name, step in history.steps.items():
            if step.get("role") != "application" and (match := _STEP.fullmatch(name)):
                self._read(name, match, step.get("prompt"))
        capability = steps.attempt.task["capability"]
        self.own = [past for past in self.by_name.values() if past.identity.get("by") == capability]
        """Without those of other capabilities that have held the task."""

    @property
    def unclaimed(self) -> list[Past]:
        return [past for past in self.own if not past.is_claimed]

    @property
    def is_handler_retry(self) -> bool:
        """Such code often skips the work that it has done, and continues with similar work."""
        return self.steps.versions is None and self.history.has_failed

    def changed(self, past: Past, difference: str | None = None, *, retryable: bool = True) -> MusterError:
        """The code does not fit a record. The error has its key, and those of the records that are still unreached."""
        named = [past, *(each for each in self.unclaimed if each is not past)][:_MAX_NAMED]
        keys = ", ".join(f"'{each.key}' for 'model {each.name}'" for each in named)
        return prompt_changed(f"model {past.name}", difference, keys, retryable=retryable)

    def is_ambiguous(self, past: Past) -> bool:
        """At defaults 0.2, 'check lent …' marked a conversation that a run with other `deps` had continued."""
        return any(mark in self.history.steps for mark in (twin_step(past.name), f"{BOOKKEEPING}lent {past.name}/1"))

    def named(self, key: str) -> Past | None:
        """The record whose own key this is."""
        return next((past for past in self.own if past.key == key), None) if key.startswith("#") else None

    def stop(self, error: Exception) -> NoReturn:
        self.steps.attempt.fail(error)
        raise error

    def _read(self, step: str, match: re.Match[str], prompt: Any) -> None:
        kind, name, round = match[1], match[2], int(match[3] or 1)
        past = self.by_name.setdefault(name, Past(name))
        past.last = step
        if kind == "check run":
            past.identity = prompt or {}
            past.follows_undone = self.history.steps[step].get("follows_undone", False)
        elif kind != "model":
            past.calls[round].append(step)
            past.has_acted = True
        elif isinstance(prompt, dict):
            past.is_answered = True
            # A conversation that has gained a key has it only in its later rounds.
            past.identity = {**past.identity, **prompt.get("identity", {})}
            past.expects_more = prompt.get("calls_tools") is True
            past.has_acted |= past.expects_more
