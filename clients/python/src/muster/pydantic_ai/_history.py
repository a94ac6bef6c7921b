"""What earlier attempts have recorded, and whether the code still follows it.

Invariant: from assume() until the code reaches the steps in question, no step starts that the history does not know. If
the code ends or stalls before that, the assumption was wrong, and has had no effect.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from .._loop import pause
from .._steps import Steps
from ..errors import MusterError

_STALL = 5
"""How long new steps wait for the rest of the code to reach another recorded step."""
_POLL = 0.01

BOOKKEEPING = "check "
"""Begins the names of the steps that timelines hide."""
_HARMLESS = (f"{BOOKKEEPING}get_", "#timer")
"""Timers and the listings of toolsets have no effect, and a recorded run may not continue without them."""


def prompt_changed(step: str, difference: str | None = None, keys: str = "", *, retryable: bool = True) -> MusterError:
    """A task is deferred with this error, since another agent may still have the earlier code."""
    remedy = keys and (
        " If a run is the same as a recorded one, for example with new wording or the current time, let the `key` of "
        f"MusterDurability be that of the record in this task: {keys}. Give it a key of your own in all other tasks."
    )
    return MusterError(
        f"The code no longer fits what step '{step}' recorded, and has been stopped"
        f"{f': {difference}' if difference else ''}. Next: restore the earlier code, which continues the task.{remedy} "
        "If runs were added, removed or reordered, do that only where flow.patched() is true. If a retry skips "
        "finished runs, let it make them again: they replay without effects.",
        code="PROMPT_CHANGED",
        retryable=retryable,
    )


class History:
    def __init__(self, steps: Steps, outline: Mapping[str, Any]) -> None:
        self.workflow: str = outline["workflow"]
        self.retry: Mapping[str, Any] = outline["retry"]
        self.has_failed: bool = outline["has_failed"]
        self.is_retry: bool = self.has_failed or outline.get("is_replayed", False)
        """Also in the replay of a dead letter."""
        self.steps: dict[str, Mapping[str, Any]] = {
            step["name"]: {**step, "place": place} for place, step in enumerate(outline["steps"])
        }
        self._steps = steps
        self._missing: set[str] = set()
        self._doubt: Exception | None = None
        self._delayed: list[Callable[[], None]] = []

    def has_ended(self, name: str) -> bool:
        return name in self.steps and bool(self.steps[name]["has_ended"])

    def has_reached(self, name: str) -> bool:
        step = self._steps.begun.get(name)
        return step is not None and (step.completion.done() or not self.steps[name]["has_ended"])

    def precedes(self, name: str, other: str) -> bool:
        """Whether the history has the step, and has the other one later or not at all."""
        return name in self.steps and (
            other not in self.steps or self.steps[name]["place"] < self.steps[other]["place"]
        )

    def assume(self, doubt: Exception, steps: Iterable[str]) -> None:
        """The attempt fails with `doubt` unless the code reaches these recorded steps."""
        self._doubt = self._open_doubt() or doubt
        self._missing.update(steps)
        self._steps.probation = self

    def _open_doubt(self) -> Exception | None:
        self._missing = {name for name in self._missing if not self.has_reached(name)}
        return self._doubt if self._missing else None

    def admit(self, name: str, start: Callable[[], None]) -> None:
        """Calls `start` when the step may start."""
        if name in self.steps or name.startswith(_HARMLESS) or self._open_doubt() is None:
            start()
            return
        self._delayed.append(start)
        if len(self._delayed) == 1:
            self._steps.spawn(self._watch())

    def conclude(self) -> None:
        if self._doubt is not None and not self._missing <= self._steps.begun.keys():
            self._steps.attempt.fail(self._doubt)
            raise self._doubt

    async def _watch(self) -> None:
        steps = self._steps
        begun, stalled = len(steps.begun), 0.0
        with steps.hold():
            while (doubt := self._open_doubt()) is not None:
                begun, stalled = len(steps.begun), stalled + _POLL if begun == len(steps.begun) else 0
                if stalled >= _STALL:
                    steps.attempt.fail(doubt)
                    return
                await pause(_POLL)
            while self._delayed:
                self._delayed.pop(0)()
