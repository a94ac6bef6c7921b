"""Records what steps change in the `deps` of their runs, and repeats those changes when a replay skips the steps.

Invariant: the changes of a step are stored whole or not at all, in one numbered record, and a replay applies the
records in that order. Whatever a replay cannot restore exactly goes to report().
"""

import itertools
import json
from collections.abc import Iterator, Mapping, Set
from contextlib import contextmanager, suppress

from .._step_code import not_supported
from .._steps import Json, Steps
from ..errors import InvalidInput
from ._containers import SEQUENCES, Container, Parts, containers_in, parts_of
from ._edits import Change, EditReader, EditWriter, Unrestorable, change_of, text_of
from ._history import History, prompt_changed
from ._loss import loss, report
from ._opaque import fingerprint, is_opaque
from ._sharing import is_replaced, mark_of, shared_among

_ATTRIBUTE = "muster_changes"
_MAX_IN_ERROR = 32_000


class ChangedDeps:
    """For one attempt, since runs may have objects in common. A `root` has the watched objects by name."""

    def __init__(self, steps: Steps, history: History) -> None:
        self._steps = steps
        self._records: dict[str, Json] = {
            name: json.loads(step["prompt"]["changes"])
            for name, step in history.steps.items()
            if isinstance(step.get("prompt"), dict) and "changes" in step["prompt"]
        }
        self._numbers = itertools.count(1 + max((each["number"] for each in self._records.values()), default=0))
        self._expected: dict[str, Parts] = {}
        """The roots of the recorded steps that have begun, until their changes are applied."""
        self._known: dict[int, Container] = {}
        """By id: the watched containers, with the parts that a replay gives them."""
        self._running: dict[str, Parts] = {}
        self._unrecorded: set[str] = set()
        """The tools whose changes another step may record, although they can run again."""
        self._failed: set[str] = set()
        """The tools that have raised in this attempt."""
        self._judged: dict[int, object] = {}
        self._shared: set[int] = set()
        self.diverged: dict[int, str] = {}
        """By id: the containers with changes that were not stored, and why. Later changes may depend on those."""

    def expect(self, step: str, root: Parts) -> None:
        """Call this when a step begins."""
        if step in self._records:
            self._expected[step] = root

    def repeat(self, step: str | None = None) -> None:
        """Applies the expected changes, up to those of this step."""
        while self._expected and (step is None or step in self._expected):
            first = min(self._expected, key=lambda name: self._records[name]["number"])
            self._apply(first, self._expected.pop(first))

    @contextmanager
    def watching(self, step: str, root: Parts, *, is_tool: bool) -> Iterator[Json]:
        """After the block, the dict has the fields to add to the step's result."""
        # A step that has failed runs again before the code receives the results of parallel ones.
        self.repeat()
        busy = {own for other in self._running.values() for own in containers_in(other, self._known_parts)}
        self._known = {**self.read(root), **{own: self._known[own] for own in busy}}
        self._running[step] = root
        if is_tool:
            self._unrecorded.add(step)
        fields: Json = {}
        try:
            yield fields
        except Exception as error:
            if is_tool:
                self._attach(step, root, error)
            raise
        finally:
            self._running.pop(step, None)
        self._unrecorded.discard(step)
        if record := self._record(step, root):
            # The outline of a history has this field of each result.
            fields["prompt"] = {"changes": json.dumps(record)}

    def _attach(self, step: str, root: Parts, error: Exception) -> None:
        """The changes of a failed tool are stored in its error, so they count only if the failure does."""
        self._failed.add(step)
        vars(error).pop(_ATTRIBUTE, None)
        known = self._known
        record = self._record(step, root)
        # The records of parallel steps must not depend on this one.
        self._known = known
        if record is None:
            self._unrecorded.discard(step)
            return
        if len(json.dumps(record)) > _MAX_IN_ERROR:
            problem = "its changes are too large for its error. Next: raise ModelRetry or ToolFailed instead"
            record = {"number": record["number"], "beside": [], "lost": problem}
        vars(error)[_ATTRIBUTE] = json.dumps(record)

    def repeat_failed(self, step: str, root: Parts, error: Exception) -> None:
        """Like repeat(), for the error of a step."""
        text = vars(error).pop(_ATTRIBUTE, None)
        if text is None or step in self._failed:
            return
        record = json.loads(text)
        later = (name for name, each in self._records.items() if each["number"] > record["number"])
        including = next((name for name in later if step in self._records[name]["beside"]), None)
        if including not in self._steps.begun:
            including = step
            self._records[step] = record
            self.expect(step, root)
        self.repeat(including)

    def require_recorded(self, step: str, result: Json) -> None:
        """Call this with the stored result of a step, whose effect is then not repeated."""
        record = record_in(result)
        if "doubled" in record:
            what = f"Step '{step}' has run again, and may have changed {record['doubled']} twice"
            remedy = "give `sequential=True` to tools that change the same value"
            report(self._steps.attempt, not_supported(what, remedy))
        if "lost" in record:
            report(self._steps.attempt, loss(step, record["lost"]))

    def read(self, root: Parts) -> dict[int, Container]:
        found = containers_in(root, self._watched_parts)
        opaque = {own: each for own, each in found.items() if not each.parts and parts_of(each.value) is None}
        # A shared one may be a model of several gigabytes.
        self._judge(opaque)
        for own in opaque.keys() - self._shared:
            found[own].parts["fingerprint"] = fingerprint(found[own].value)
        return found

    def has_changed(self, before: Mapping[int, Container]) -> bool:
        """Whether an object of the task differs from this result of read()."""
        return any(id(change.before.value) not in self._shared for change in self._changes_in(before))

    def _known_parts(self, value: object) -> Parts | None:
        return self._known[id(value)].parts if id(value) in self._known else None

    def _watched_parts(self, value: object) -> Parts | None:
        if id(value) in self._shared:
            return None
        parts = parts_of(value)
        return {} if parts is None and is_opaque(value) else parts

    def _shared_among(self, ids: Set[int]) -> set[int]:
        return shared_among(ids, self._steps.inherited.values())

    def _judge(self, containers: Mapping[int, Container]) -> None:
        if new := containers.keys() - self._judged.keys():
            self._shared |= self._shared_among(new)
            self._judged.update((own, containers[own].value) for own in new)

    def _changes_in(self, before: Mapping[int, Container]) -> list[Change]:
        changes = [change for each in before.values() if (change := change_of(each, _current_parts(each)))]
        if any(id(change.before.value) not in self._judged for change in changes):
            self._judge(before)
        return changes

    def _record(self, step: str, root: Parts) -> Json | None:
        before = containers_in(root, self._known_parts)
        if not (changes := self._changes_in(before)):
            return None
        changed = {id(each.before.value): each.after for each in changes if id(each.before.value) not in self._shared}
        record: Json = {"number": next(self._numbers), "beside": sorted(self._unrecorded)}
        earlier = next((problem for own, problem in self.diverged.items() if own in before), None)
        try:
            record |= {"lost": earlier} if earlier and changed else self._written(step, root, before, changes)
        except Unrestorable as problem:
            record["lost"] = str(problem)
        if "lost" in record:
            self.diverged |= dict.fromkeys(changed, str(record["lost"]))
        # A thread may have made further changes meanwhile, which its own step must still find.
        self._known = {**self.read(root), **self._known, **changed}
        return record

    def _written(self, step: str, root: Parts, before: Mapping[int, Container], changes: list[Change]) -> Json:
        own = {key: each for key, each in before.items() if key not in self._shared}
        paths = [change.before.path for change in changes if id(change.before.value) not in own]
        # The keys within a shared object are not the task's either.
        outermost = (before[id(part)] for each in own.values() for part in each.parts.values() if id(part) in before)
        shared = [
            each
            for each in outermost
            if id(each.value) not in own and any(path[: len(each.path)] == each.path for path in paths)
        ]
        changes = [change for change in changes if id(change.before.value) in own]
        writer = EditWriter(root, own, changes, self._shared_among)
        written: Json = {
            "shared": [[writer.path(each.path), mark_of(each.value)] for each in shared],
            "edits": [writer.write(change) for change in changes],
        }
        for change, edit in zip(changes, written["edits"], strict=True):
            if self._is_doubled(step, change, edit):
                written["doubled"] = text_of(change.before.path)
        return written

    def _is_doubled(self, step: str, change: Change, edit: Json) -> bool:
        """Whether a parallel step may have recorded this change during an earlier run of the step."""
        # An item that is appended again has the same value. A total that is raised again has the same key.
        compared = 1 if isinstance(change.before.value, SEQUENCES) else 0
        earlier = [
            part[compared]
            for record in self._records.values()
            if step in record["beside"]
            for each in record.get("edits", ())
            if each["at"] == edit["at"]
            for part in each["assign"]
        ]
        return any(part[compared] in earlier for part in edit["assign"])

    def _apply(self, step: str, root: Parts) -> None:
        record = self._records[step]
        attempt = self._steps.attempt
        if "lost" in record:
            report(attempt, loss(step, record["lost"]))
            return
        reader = EditReader(root)
        try:
            for path, mark in record["shared"]:
                with suppress(LookupError):  # The code no longer has that object.
                    if is_replaced(mark, reader.at(path)):
                        raise Unrestorable(path, "is not stored, because a global variable leads to it")
            edited = reader.apply(record["edits"])
        except Unrestorable as problem:
            report(attempt, loss(step, str(problem)))
        except (LookupError, InvalidInput) as error:
            report(attempt, prompt_changed(step, f"its changes do not fit `deps` ({error})"))
        else:
            if self._running:
                now = self.read(root)
                self._known = {**now, **self._known, **{own: now[own] for own in map(id, edited) if own in now}}


def record_in(result: Json) -> Json:
    """The changes that accompany the result of a step."""
    return dict(json.loads(result.get("prompt", {}).get("changes", "{}")))


def _current_parts(container: Container) -> Parts:
    if (parts := parts_of(container.value)) is not None:
        return parts
    # A client that connects on first use has a fingerprint only until then.
    current = container.parts.get("fingerprint") and fingerprint(container.value)
    return {"fingerprint": current} if current else container.parts
