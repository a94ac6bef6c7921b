"""The stored form of changes to a graph of objects.

An edit removes and assigns parts of one container, so applying it twice changes nothing. It refers to an existing
object by its path before the changes, so objects keep their identity. An assigned value is one of:

    ["at", path]                     an existing object
    ["shared", path, digest]         an object of the process, whose contents are not stored
    ["value", encoded]               a new value that has no part in common with another
    ["new", number, shell, parts]    any other new container; ["same", number] refers to it again
    ["tuple", items]
"""

import copy
import json
from collections import Counter, deque
from collections.abc import Callable, Mapping, Set
from contextlib import suppress
from types import SimpleNamespace
from typing import Any, NamedTuple

from pydantic import BaseModel

from .._classes import Classes, bare, name_of
from .._codec import decode, encode
from .._steps import Json
from ..errors import UnrecordableResult
from ._containers import SEQUENCES, Container, Parts, Path, containers_in, find, is_same, parts_of, put, remove
from ._deps import SCALARS, deps_digest
from ._sharing import is_library, process_state

MAX_CHARACTERS = 512 * 1024
"""Of what accompanies the result of a step, which must still fit into a request."""
_WHAT = "A change to deps"


class Change(NamedTuple):
    before: Container
    after: Container
    removed: list[Any]
    assigned: Parts


def change_of(before: Container, now: Parts) -> Change | None:
    old = before.parts
    after = before._replace(parts=now)
    kept = [key for key in old if key in now]
    if isinstance(before.value, dict) and kept != list(now)[: len(kept)]:
        return Change(before, after, list(old), now)
    removed = [key for key in old if key not in now]
    assigned = {key: part for key, part in now.items() if key not in old or not is_same(old[key], part)}
    if not (removed or assigned):
        return None
    return Change(before, after, [len(now)] if isinstance(before.value, SEQUENCES) else removed, assigned)


def text_of(path: Path) -> str:
    return ".".join(map(str, path))[:200]


def _is_plain(kind: type) -> bool:
    """Whether attributes are all the state that this class gives an object."""
    is_own = kind.__module__ in ("abc", "typing") or not is_library(kind.__module__)
    return is_own and vars(kind).keys().isdisjoint({"__del__", "__setstate__", "__reduce__", "__reduce_ex__"})


def _reachable_before(root: Parts, existing: Mapping[int, Container]) -> dict[int, Container]:
    """The objects of the task and of the process, with their paths before the changes."""
    return containers_in(
        existing[id(root)].parts | process_state(),
        lambda value: existing[id(value)].parts if id(value) in existing else parts_of(value),
    )


class Unrestorable(Exception):
    def __init__(self, path: Path, why: str) -> None:
        super().__init__(
            f"{text_of(path)} {why}. Next: let tools change only the task's own data, or a deep copy of shared data. "
            "Set up clients and secrets before the run, and keep tables and other values in a file or a database"
        )


class EditWriter:
    """`existing`: the task's containers before the changes. Its methods raise Unrestorable."""

    def __init__(
        self,
        root: Parts,
        existing: Mapping[int, Container],
        changes: list[Change],
        shared_among: Callable[[Set[int]], set[int]],
    ) -> None:
        self._near = list(root.values())
        self._room = MAX_CHARACTERS
        self._numbers: dict[int, int] = {}
        self._paths = {
            id(part): (*each.path, key)
            for each in reversed(list(existing.values()))
            for key, part in each.parts.items()
            if not isinstance(part, SCALARS)
        }
        assigned = [part for change in changes for part in change.assigned.values()]
        new = self._new_in(assigned)
        self._uses = Counter(id(part) for each in new.values() for part in each.parts.values())
        mutable = {own for own, each in new.items() if each.path and type(each.value) is not tuple}
        self._shared = shared_among(mutable) if mutable else set()
        self._named = _reachable_before(root, existing) if self._shared else {}

    def write(self, change: Change) -> Json:
        holder, path, _ = change.before
        if parts_of(holder) is None:
            raise Unrestorable(path, f"has changed, and its type {type(holder).__name__} cannot be stored")
        removed = self._key(change.removed, path)
        return {"at": self.path(path), "remove": removed, "assign": self._parts(change.assigned, path)}

    def path(self, path: Path) -> Any:
        return self._key(list(path), path)

    def _key(self, key: object, path: Path) -> Any:
        try:
            return self._encode(key)
        except UnrecordableResult:
            raise Unrestorable(path, "has a key or an element that cannot be stored") from None

    def _parts(self, parts: Parts, path: Path) -> list[Any]:
        return [[self._key(key, path), self._value(part, (*path, key))] for key, part in parts.items()]

    def _value(self, value: Any, path: Path) -> list[Any]:
        if id(value) in self._paths:
            return ["at", self.path(self._paths[id(value)])]
        if id(value) in self._numbers:
            return ["same", self._numbers[id(value)]]
        if id(value) in self._shared:
            if id(value) not in self._named:
                raise Unrestorable(path, "is shared with other tasks")
            return ["shared", self.path(self._named[id(value)].path), deps_digest(value)]
        shell = self._shell(value)
        if (shell is None and type(value) is not tuple) or self._is_separate(value):
            with suppress(UnrecordableResult):
                return self._within_room(self._encode(value), path)
        if type(value) is tuple:
            return ["tuple", [self._value(item, path) for item in value]]
        if shell is None:
            raise Unrestorable(path, f"cannot be stored, because its type is {type(value).__name__}")
        number = self._numbers[id(value)] = len(self._numbers)
        return ["new", number, shell, self._parts(parts_of(value) or {}, path)]

    def _within_room(self, written: Any, path: Path) -> list[Any]:
        if (size := len(json.dumps(written))) > self._room:
            raise Unrestorable(path, f"makes the changes of one step exceed {MAX_CHARACTERS // 1024} KiB")
        self._room -= size
        return ["value", written]

    def _new_in(self, value: object) -> dict[int, Container]:
        return containers_in(value, lambda each: None if id(each) in self._paths else parts_of(each))

    def _is_separate(self, value: object) -> bool:
        return all(
            self._uses[own] == 1
            and own not in self._shared
            and self._paths.keys().isdisjoint(map(id, each.parts.values()))
            for own, each in self._new_in(value).items()
        )

    def _shell(self, value: Any) -> Json | None:
        """The container without its parts."""
        kind = type(value)
        if issubclass(kind, dict | list | set | deque):
            (empty := copy.copy(value)).clear()
            return {"empty": self._encode(empty)} if self._is_storable(empty) else None
        bases = (base for base in kind.__mro__ if base not in (object, BaseModel, SimpleNamespace))
        if not all(map(_is_plain, bases)) or parts_of(value) is None:
            return None
        return {"class": name_of(kind)} if Classes(*self._near).find(name_of(kind)) is kind else None

    def _is_storable(self, value: object) -> bool:
        try:
            self._encode(value)
        except UnrecordableResult:
            return False
        return True

    def _encode(self, value: object) -> Any:
        return encode(value, _WHAT, near=self._near)


class EditReader:
    """Its methods raise Unrestorable, LookupError or InvalidInput if the objects or their classes no longer fit."""

    def __init__(self, root: Parts) -> None:
        self._root = root
        self._near = list(root.values())
        self._new: dict[int, object] = {}

    def apply(self, edits: list[Json]) -> list[object]:
        """Returns the edited containers."""
        # An edit may move the objects to which later paths refer.
        resolved = [(self.at(each["at"]), self._decode(each["remove"]), self._parts(each["assign"])) for each in edits]
        for holder, removed, assigned in resolved:
            for key in removed:
                remove(holder, key)
            for key, part in assigned:
                put(holder, key, part)
        return [holder for holder, _, _ in resolved]

    def at(self, path: Any) -> Any:
        return find(self._root, self._decode(path))

    def _parts(self, written: list[Any]) -> list[tuple[Any, Any]]:
        return [(self._decode(key), self._value(part)) for key, part in written]

    def _value(self, written: list[Any]) -> Any:
        match written:
            case ["at", path]:
                return self.at(path)
            case ["shared", path, digest]:
                return self._shared(self._decode(path), digest)
            case ["value", encoded]:
                return self._decode(encoded)
            case ["same", number]:
                return self._new[number]
            case ["tuple", items]:
                return tuple(map(self._value, items))
            case ["new", number, shell, parts]:
                self._new[number] = self._decode(shell["empty"]) if "empty" in shell else self._bare(shell["class"])
                for key, part in self._parts(parts):
                    put(self._new[number], key, part)
                return self._new[number]
        raise LookupError(written[0])

    def _shared(self, path: Path, digest: str) -> object:
        with suppress(LookupError):
            value = find(self._root | process_state(), path)
            if deps_digest(value) == digest:
                return value
        raise Unrestorable(path, "is shared with other tasks, and has changed since the step put it into `deps`")

    def _bare(self, name: str) -> object:
        if (kind := Classes(*self._near).find(name)) is None:
            raise LookupError(name)
        return bare(kind)

    def _decode(self, written: Any) -> Any:
        return decode(written, _WHAT, near=self._near)
