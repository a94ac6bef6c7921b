"""What an attempt at a workflow needs for code that has changed since its history began.

The API decides whether the code fits the history, from a trace of the steps that the code has begun and received. Only
flow.patched() is answered here, because it cannot wait for a turn.
"""

from collections import Counter
from collections.abc import Container, Mapping
from typing import Any

Json = dict[str, Any]


class Changes:
    """`begun`: the names of the steps that the code has begun."""

    def __init__(self, begun: Container[str]) -> None:
        self.conversations: list[Json] = []
        """What a check has yet to learn about the conversations with models."""
        self.reads: list[Json] = []
        """What a check has yet to learn about the fields that the code has read."""
        self._begun = begun
        self._fit: str | None = None
        """The API's state of the comparison. None once the code has reached the whole history."""
        self._trace: list[Json] = []
        self._skips: Mapping[str, int] = {}
        self._tail: list[Json] = []
        self._place = 0
        self._calls: Counter[str] = Counter()
        self._applied: set[str] = set()
        self._unrecorded: list[Json] = []

    def began(self, name: str) -> None:
        if self._fit is not None:
            self._trace.append({"began": name})

    def received(self, completion: Json) -> None:
        self._place = max(self._place, completion.get("place", 0))
        if self._fit is not None:
            self._trace.append({"received": completion["name"]})

    def report(self) -> Json:
        """The fields of the next turn."""
        fields: Json = {} if self._fit is None else {"fit": self._fit, "trace": list(self._trace)}
        if self.conversations:
            fields["conversations"] = list(self.conversations)
        if self.reads:
            fields["reads"] = list(self.reads)
        return {**fields, "patches": list(self._unrecorded)} if self._unrecorded else fields

    def accept(self, report: Json, answer: Json) -> None:
        """The API has served a turn with the fields of report(). The code may have continued meanwhile."""
        del self._unrecorded[: len(report.get("patches", ()))]
        del self.conversations[: len(report.get("conversations", ()))]
        del self.reads[: len(report.get("reads", ()))]
        self._fit = answer.get("fit")
        del self._trace[: None if self._fit is None else len(report.get("trace", ()))]
        if patches := answer.get("patches"):
            self._skips = {marker["name"]: marker["skips"] for marker in patches["markers"]}
            self._tail = list(patches["tail"])

    def patched(self, name: str) -> bool:
        """The rule of src/core/workflows/engine/changes/patches.ts."""
        if name in self._applied:
            return True
        skips = self._calls[name]
        self._calls[name] += 1
        if name not in self._skips:
            if self._is_behind():
                return False
            self._unrecorded.append({"name": name, "skips": skips})
        elif skips < self._skips[name]:
            return False
        self._applied.add(name)
        return True

    def _is_behind(self) -> bool:
        """Whether the history has a later step that the code has not begun."""
        while self._tail and self._tail[-1]["name"] in self._begun:
            self._tail.pop()
        return bool(self._tail) and self._tail[-1]["place"] > self._place
