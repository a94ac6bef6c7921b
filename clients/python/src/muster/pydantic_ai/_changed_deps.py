"""Records what the steps of a run change in its `deps`, and repeats those changes when a replay skips the steps.

Invariant: a change is repeated only on the value that it first changed. So an object that outlives the attempt is not
rewound, and the changes of parallel steps apply in their original order.
"""

import dataclasses
import json
import logging
import threading
import weakref
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from types import SimpleNamespace
from typing import Any, NamedTuple

from pydantic import BaseModel

from .._attempt import Attempt
from .._classes import attributes_of, set_attributes
from .._codec import decode, encode
from .._steps import Json
from ..errors import UnrecordableResult
from ._deps import MAX_DEPTH, SCALARS, deps_digest, is_installed

_CONTENTS = "contents"
"""The only part of a collection that has no keys."""
_COLLECTIONS = (set, deque, bytearray)
_LOST = (
    "Step '%s' has changed %s. A replay skips the step, and so loses the change. Next: turn on defaults 0.3, which "
    "record it."
)
_UNSTORABLE = "Keep other objects outside `deps`, or create them before the run."

_running: "weakref.WeakSet[ChangedDeps]" = weakref.WeakSet()
_joining = threading.Lock()


class _State(NamedTuple):
    """A value at one moment. A container has `parts`, an immutable value a `digest`, and any other object neither."""

    value: Any
    digest: str
    parts: "dict[Any, _State] | None"


class _Change(NamedTuple):
    path: tuple[Any, ...]
    before: str | None
    """The digest of the earlier value, if there was one."""
    after: tuple[Any, ...]
    """The new value, or nothing if it was removed."""


class ChangedDeps:
    """For one run. Defaults 0.2 store no changes, and only warn of them."""

    def __init__(self, deps: object, attempt: Attempt) -> None:
        self._deps = deps
        self._task = attempt.id
        self._is_stored = attempt.has_default("records_whole_runs")
        self._has_warned = False
        self._shared: set[int] = set()
        """The ids of the containers that runs of other tasks use too. Their changes may hold another tenant's data."""
        self._steps = 0
        self._pending: list[_Change] = []
        self._state = _read(deps)
        self._containers = {id(each): each for each in _containers_in(self._state)}
        if self._containers:
            self._join()

    def _join(self) -> None:
        with _joining:
            for other in _running:
                if other._task != self._task:
                    common = self._containers.keys() & other._containers.keys()
                    self._shared |= common
                    other._shared |= common
            _running.add(self)

    @contextmanager
    def watching(self, step: str, *, is_repeated: bool = False) -> Iterator[Json]:
        """After the block, the dict has the field `deps` for the step's result: the changes that no other step has."""
        fields: Json = {}
        if self._has_warned or is_repeated:
            yield fields
            return
        if self._steps == 0:
            self._state = _read(self._deps)
        self._steps += 1
        try:
            yield fields
        finally:
            self._steps -= 1
        earlier, self._state = self._state, _read(self._deps)
        if not (changes := list(self._differences((), earlier, self._state))):
            return
        if not self._is_stored:
            self._has_warned = True
            logging.getLogger("muster.task").warning(_LOST, step, _name_of(changes[0]))
            return
        try:
            fields["deps"] = {"changes": json.dumps([self._written(change, step) for change in changes])}
        except UnrecordableResult as error:
            fields["deps"] = {"refusal": f"{error} {_UNSTORABLE}"}
        # A step that a crash has interrupted may have made a change on which a recorded one depends.
        self._apply_pending()

    def require_recorded(self, field: Json | None) -> None:
        if field and "refusal" in field:
            raise UnrecordableResult(field["refusal"])

    def repeat(self, field: Json | None) -> None:
        """For a step that a replay skips."""
        self.require_recorded(field)
        for written in json.loads(field["changes"]) if field else ():
            self._pending.append(_Change(*decode(written, "A change to deps", near=[self._deps])))
        self._apply_pending()

    def _written(self, change: _Change, step: str) -> Any:
        return encode(list(change), f"The change of step '{step}' to {_name_of(change)}", near=[self._deps])

    def _apply_pending(self) -> None:
        count = None
        while count != len(self._pending):
            count = len(self._pending)
            self._pending = [change for change in self._pending if not self._apply(change)]

    def _apply(self, change: _Change) -> bool:
        holder = self._deps
        *way, key = change.path
        for part in way:
            if not (found := _get(holder, part)):
                return False
            holder = found[0]
        found = _get(holder, key)
        if found is None or (_digest_of(_read(found[0])) if found else None) != change.before:
            return False
        # Only the end of a list grows and shrinks.
        if isinstance(holder, list) and (key > len(holder) if change.after else key != len(holder) - 1):
            return False
        _put(holder, key, change.after)
        return True

    def _differences(self, path: tuple[Any, ...], old: _State | None, new: _State | None) -> Iterator[_Change]:
        if old and new and old.value is new.value and old.parts is not None and new.parts is not None:
            if id(new.value) not in self._shared:
                for key in [*(key for key in reversed(old.parts) if key not in new.parts), *new.parts]:
                    yield from self._differences((*path, key), old.parts.get(key), new.parts.get(key))
        elif not (old and new and (old.value is new.value or (old.digest and old.digest == new.digest))):
            yield _Change(path, old and _digest_of(old), (new.value,) if new else ())


def _name_of(change: _Change) -> str:
    return ".".join(["deps", *map(str, change.path)])[:200]


def _read(root: object) -> _State:
    """An object that several paths reach is read at the first."""
    seen: set[int] = set()

    def read(value: object, depth: int) -> _State:
        if isinstance(value, (*SCALARS, tuple, frozenset)):
            return _State(value, deps_digest([type(value).__name__, value]), None)
        if id(value) in seen or depth > MAX_DEPTH or (parts := _parts_of(value)) is None:
            return _State(value, "", None)
        seen.add(id(value))
        return _State(value, "", {key: read(part, depth + 1) for key, part in parts.items()})

    return read(root, 0)


def _parts_of(value: Any) -> dict[Any, Any] | None:
    """None for a value that cannot change, and for the objects of libraries, such as clients."""
    kind = type(value)
    if isinstance(value, dict):
        return dict(value)
    if isinstance(value, list):
        return dict(enumerate(value.copy()))
    if isinstance(value, _COLLECTIONS):
        return {_CONTENTS: frozenset(value) if isinstance(value, set) else tuple(value)}
    if isinstance(value, (*SCALARS, type)) or kind.__module__.startswith(("muster.", "builtins")):
        return None
    if isinstance(value, BaseModel):
        return {**vars(value), **(value.__pydantic_private__ or {})}
    if kind is SimpleNamespace or dataclasses.is_dataclass(value) or not is_installed(kind.__module__):
        return attributes_of(value)
    return None


def _get(holder: Any, key: Any) -> tuple[Any, ...] | None:
    """The part, or nothing if the holder lacks it. None if it is no container."""
    if isinstance(holder, list):
        return tuple(holder[key : key + 1]) if isinstance(key, int) else None
    parts = holder if isinstance(holder, dict) else _parts_of(holder)
    return None if parts is None else (parts[key],) if key in parts else ()


def _put(holder: Any, key: Any, value: tuple[Any, ...]) -> None:
    if isinstance(holder, BaseModel) and key in holder.__private_attributes__:
        holder = holder.__pydantic_private__
    if isinstance(holder, list):
        holder[key : key + 1] = value
    elif isinstance(holder, _COLLECTIONS):
        holder.clear()
        (holder.update if isinstance(holder, set) else holder.extend)(*value)
    elif isinstance(holder, dict) and value:
        holder[key] = value[0]
    elif isinstance(holder, dict):
        del holder[key]
    elif value:
        set_attributes(holder, {key: value[0]})
    else:
        object.__delattr__(holder, key)


def _digest_of(state: _State) -> str:
    if state.parts is None:
        return state.digest
    return deps_digest({key: _digest_of(part) for key, part in state.parts.items()})


def _containers_in(state: _State) -> Iterator[object]:
    if state.parts is not None:
        yield state.value
        for part in state.parts.values():
            yield from _containers_in(part)
