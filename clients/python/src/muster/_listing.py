"""Decides what a turn says about each open step.

A value, which is the input of a task or the outcome of code, is sent only while the API lacks it, and a turn carries a
limited amount of values. If the API refuses a turn, the one step that has caused it fails, and no other is affected.
"""

import itertools
from collections.abc import Callable, Iterable, KeysView, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ._failure import failure_of
from ._json import dumps
from .errors import InvalidInput, MusterError

Json = dict[str, Any]
Refuse = Callable[[str, Json, MusterError], Json | None]
"""Returns what to send instead of the refused outcome of a step, if anything."""

MAX_OPEN = 20_000
_MAX_BYTES = 768 * 1024
"""Below the default limit of common proxies. A larger value has a turn to itself."""
_SMALL = 1024


@dataclass
class _Entry:
    source: Json
    """The command of the step. A step that changes gets a new one."""
    command: Json
    """The same, or what has replaced it after a refusal."""
    position: int
    """Orders the steps by their beginning."""
    is_new: bool = False
    size: int = 0
    changed_in: int = 0
    """The last turn that first had this form of the step."""
    is_accepted: bool = False
    is_wanted: bool = False
    """Whether the API needs the value."""

    @property
    def is_suspect(self) -> bool:
        """Whether the API has yet to read a part of it."""
        return self.is_wanted or not self.is_accepted

    def form(self, with_value: bool) -> Json:
        form = {key: value for key, value in self.command.items() if key != "locks" or value}
        if not with_value and _has_value(form):
            form["deferred"] = True
            if form.pop("outcome", None) is None:
                form["task"] = {key: value for key, value in form["task"].items() if key != "parameters"}
        return {**form, "is_new": True} if self.is_new else form


class Listing:
    """`is_resumed`: an earlier attempt may have submitted the tasks, so large inputs wait until the API asks."""

    def __init__(self, refuse_outcome: Refuse, is_resumed: bool) -> None:
        self._refuse_outcome = refuse_outcome
        self._is_resumed = is_resumed
        self._entries: dict[str, _Entry] = {}
        self._recent: dict[str, _Entry] = {}
        """The entries that are suspects, or have changed after a turn to which the next may refer."""
        self._positions = itertools.count()
        self._closed: dict[str, int] = {}
        self._listed: list[_Entry] = []
        self._suspects: list[_Entry] = []
        """Those of the last turn."""
        self._max_suspects = MAX_OPEN

    def __len__(self) -> int:
        return len(self._entries)

    @property
    def names(self) -> KeysView[str]:
        return self._entries.keys()

    @property
    def is_incomplete(self) -> bool:
        return any(entry.is_suspect for entry in self._recent.values())

    def update(self, steps: Iterable[tuple[Json, bool]], closed: Iterable[str], turn: int) -> None:
        """`steps`: the commands that may have changed, and whether each began after the last completion."""
        for name in closed:
            self._recent.pop(name, None)
            if self._entries.pop(name, None) is not None:
                self._closed[name] = turn
        for command, is_new in steps:
            entry = self._entries.get(command["name"])
            if entry is None or entry.source is not command:
                entry = _Entry(command, command, next(self._positions) if entry is None else entry.position)
                self._measure(entry)
            if entry.is_new != is_new:
                entry.is_new, entry.changed_in = is_new, turn
            self._entries[command["name"]] = self._recent[command["name"]] = entry

    def replace(self, steps: Sequence[tuple[Json, bool]], turn: int) -> None:
        """Lists only these steps, in this order."""
        names = [command["name"] for command, _ in steps]
        self.update(steps, self.names - names, turn)
        self._entries = {name: self._entries[name] for name in names}

    def changes(self, since: int, turn: int) -> Json:
        """The fields of a turn that state the changes after the turn `since`."""
        entries = sorted(self._recent.values(), key=lambda entry: entry.position) if since else self._entries.values()
        self._suspects = self._next_suspects(entries)
        sent = {id(entry) for entry in self._suspects}
        self._listed, steps, is_cut = [], [], False
        for entry in entries:
            is_sent = id(entry) in sent
            if not entry.is_accepted:
                entry.changed_in = turn
                # Code that has started is always listed, or the API would start it again.
                if not is_sent and "ticket" not in entry.command and self._is_searching:
                    is_cut = True
                    continue
            if is_sent or entry.changed_in > since:
                self._listed.append(entry)
                steps.append(entry.form(is_sent and entry.is_wanted))
        closed = [name for name, closed_in in self._closed.items() if closed_in > since > 0]
        return {"since": since, "steps": steps, "closed": closed, "more": is_cut}

    def accepted(self, needs: Iterable[str], oldest_turn: int) -> None:
        """The API has served the last turn. No later turn refers to one before `oldest_turn`."""
        for entry in self._listed:
            entry.is_accepted = True
        for entry in self._suspects:
            entry.is_wanted = False
        for name in needs:
            self._entries[name].is_wanted = True
            self._recent[name] = self._entries[name]
        self._recent = {
            name: entry for name, entry in self._recent.items() if entry.is_suspect or entry.changed_in > oldest_turn
        }
        self._max_suspects = min(MAX_OPEN, 2 * self._max_suspects)
        self._closed = {name: turn for name, turn in self._closed.items() if turn > oldest_turn}

    def refused(self, error: MusterError) -> bool:
        """Fails the steps that have caused the refusal of the last turn, or narrows them down. False if none has."""
        if issues := error.details.get("issues"):
            problems: dict[int, str] = {}
            for issue in issues:
                if issue["path"][:1] == ["steps"] and len(issue["path"]) > 1:
                    problems.setdefault(int(issue["path"][1]), _describe(issue))
            # The API stops reading a long list at its first problem.
            self._max_suspects = min(self._max_suspects, 100)
            return bool(problems) and all(
                self._refuse(self._listed[i], InvalidInput(why)) for i, why in problems.items()
            )
        if len(self._suspects) == 1 and (self._is_searching or len(self._listed) == 1):
            return self._refuse(self._suspects[0], error)
        self._max_suspects = max(1, len(self._suspects) // 2)
        return bool(self._suspects)

    @property
    def _is_searching(self) -> bool:
        return self._max_suspects < MAX_OPEN

    def _next_suspects(self, entries: Iterable[_Entry]) -> list[_Entry]:
        """Outcomes come first, since their effects have happened."""
        suspects = [entry for entry in entries if entry.is_suspect]
        suspects.sort(key=lambda entry: "outcome" not in entry.command)
        chosen: list[_Entry] = []
        size = 0
        for entry in suspects:
            cost = entry.size if entry.is_wanted else 0
            if len(chosen) < self._max_suspects and (not size or not cost or size + cost <= _MAX_BYTES):
                chosen.append(entry)
                size += cost
        return chosen

    def _measure(self, entry: _Entry) -> None:
        try:
            entry.size = len(dumps(entry.command, "it"))
        except InvalidInput as error:
            self._refuse(entry, error)
        is_likely_stored = self._is_resumed and "task" in entry.command and entry.size > _SMALL
        entry.is_wanted = _has_value(entry.command) and not is_likely_stored

    def _refuse(self, entry: _Entry, error: MusterError) -> bool:
        """False if there is nothing left to replace."""
        command = entry.command
        if "outcome" in command:
            if (outcome := self._refuse_outcome(command["name"], command["outcome"], error)) is None:
                return False
            entry.command = {**command, "outcome": outcome}
        elif command["kind"] == "refused" or "ticket" in command:
            return False
        else:
            code = error.code if error.code == "PAYLOAD_TOO_LARGE" else InvalidInput.code
            failure = failure_of(MusterError(f"Step '{command['name']}' was refused: {error}", code=code))
            entry.command = {"kind": "refused", "name": command["name"], "for": command["kind"], "failure": failure}
        entry.is_accepted = False
        self._recent[command["name"]] = entry
        self._measure(entry)
        return True


def _has_value(command: Json) -> bool:
    return "outcome" in command or "parameters" in command.get("task", ())


def _describe(issue: Mapping[str, Any]) -> str:
    return f"{'.'.join(issue['path'][2:])}: {issue['message']}"
