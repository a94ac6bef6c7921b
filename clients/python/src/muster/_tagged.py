"""The stored form of Python values: JSON that the API passes on unchanged.

A value that JSON and JavaScript preserve is stored as it is. Any other becomes an object with the field '$python':

    {"$python": "tuple", "value": [1, 2]}
    {"$python": "shop.orders:Order", "id": 7, "due": {"$python": "date", "value": "2030-01-02"}}

Reading runs no constructor or validator of the program's classes, and imports nothing.
"""

import json
import math
import re
from typing import Any, NoReturn

from . import _exceptions, _instances
from ._classes import Classes
from ._json import MAX_SAFE_INTEGER, is_reordered
from ._standard_types import BY_TAG, BY_TYPE, Unsupported
from .errors import UnrecordableResult

TAG = "$python"

_MAX_DEPTH = 150
_MAX_ERROR_CHARACTERS = 100_000
_SURROGATE = re.compile("[\ud800-\udfff]")


class Omitted:
    """For `undo`: stands for a part of the result that could not be stored."""

    def __init__(self, what: str) -> None:
        self._what = what

    def _refuse(self, *_: object) -> NoReturn:
        raise UnrecordableResult(f"This part of the result was not stored: it is {self._what}.")

    __getattr__ = __getitem__ = __call__ = __iter__ = __bool__ = __str__ = _refuse


def tagged(tag: str, value: Any) -> dict[str, Any]:
    return {TAG: tag, "value": value}


def _is_text(value: Any) -> bool:
    return type(value) is str and (value.isascii() or not _SURROGATE.search(value))


def _is_object(value: dict[Any, Any]) -> bool:
    return all(map(_is_text, value)) and TAG not in value and "__proto__" not in value and not is_reordered(value)


class Writer:
    """With `omits`, a part that cannot be stored is written as Omitted. Otherwise write() raises Unsupported."""

    def __init__(self, classes: Classes, *, omits: bool = False) -> None:
        self.has_tags = False
        self.has_secret = False
        self._classes = classes
        self._omits = omits
        self._ancestors: set[int] = set()
        self._room: int | None = None
        """Set within an exception: how many more characters it may have."""
        self._accepted: dict[int, tuple[Any, Any]] = {}
        """Within an exception: the parts that fit, with their stored forms."""

    def write(self, value: Any) -> Any:
        kind = type(value)
        if value is None or kind is bool or _is_text(value):
            return value
        if kind is int and abs(value) <= MAX_SAFE_INTEGER:
            return value
        # JavaScript writes 1.0 as 1.
        if kind is float and math.isfinite(value) and not value.is_integer():
            return value
        if id(value) in self._accepted:
            return self._accepted[id(value)][1]
        try:
            if id(value) in self._ancestors:
                raise Unsupported("a value that contains itself")
            if len(self._ancestors) > _MAX_DEPTH:
                raise Unsupported("a value that is nested too deeply")
            self._ancestors.add(id(value))
            try:
                return self._compound(value)
            finally:
                self._ancestors.remove(id(value))
        except Unsupported as problem:
            if not self._omits:
                raise
            return tagged("omitted", str(problem))

    def _compound(self, value: Any) -> Any:
        kind = type(value)
        if kind is list:
            return [self._part(index, part) for index, part in enumerate(value)]
        if kind is dict and _is_object(value):
            return {name: self._part(name, part) for name, part in value.items()}
        self.has_tags = True
        if (form := BY_TYPE.get(kind)) is not None:
            simple = self.write(form.simplify(value))
            return tagged(kind.__name__, sorted(simple, key=json.dumps) if kind in (set, frozenset) else simple)
        if isinstance(value, BaseException):
            return {TAG: "exception", **self._exception(value)}
        if hasattr(kind, "get_secret_value"):
            # Anyone who can read the task can read its history.
            self.has_secret = True
            raise Unsupported("a secret")
        if self._room is not None and (message := _exceptions.http_message(value, self._is_storable)):
            return tagged("http", self.write(message))
        name, parts = _instances.take_apart(value, self._classes)
        if cached := {key: part for key, part in parts.pop("$cached", {}).items() if self._is_storable(part)}:
            parts["$cached"] = cached
        return {TAG: name, **self._compound(parts if _is_object(parts) else {"$parts": parts})}

    def _part(self, name: str | int, value: Any) -> Any:
        try:
            return self.write(value)
        except Unsupported as problem:
            problem.path = (f"[{name}]" if isinstance(name, int) else f".{name}") + problem.path
            raise

    def _exception(self, error: BaseException) -> dict[str, Any]:
        is_outermost = self._room is None
        if is_outermost:
            self._room = _MAX_ERROR_CHARACTERS
        try:
            parts = _exceptions.take_apart(error, self._is_storable)
            return {name: self.write(part) for name, part in parts.items()}
        finally:
            if is_outermost:
                self._room = None
                self._accepted.clear()

    def _is_storable(self, value: Any) -> bool:
        room, omits, self._omits = self._room, self._omits, False
        try:
            written = self.write(value)
            if not isinstance(value, BaseException):
                Reader(self._classes).read(written)
        except Exception:
            self._room = room
            return False
        finally:
            self._omits = omits
        if room is None:
            return True
        size = len(json.dumps(written))
        self._room = room - size if size <= room else room
        if size <= room:
            self._accepted[id(value)] = (value, written)
        return size <= room


class ClassNotFound(Exception):
    pass


class Reader:
    """Each call of read() returns a new value. It raises ClassNotFound, or whatever a class that has changed causes."""

    def __init__(self, classes: Classes) -> None:
        self.has_tags = False
        self.has_omissions = False
        self._classes = classes

    def read(self, stored: Any) -> Any:
        if type(stored) is list:
            return [self.read(part) for part in stored]
        if type(stored) is not dict:
            return stored
        if TAG not in stored:
            return {name: self.read(part) for name, part in stored.items()}
        self.has_tags = True
        tag, rest = stored[TAG], {name: part for name, part in stored.items() if name != TAG}
        if ":" in tag:
            return self._instance(tag, rest)
        if tag == "exception":
            return self.exception(rest)
        value = self.read(rest["value"])
        if tag == "omitted":
            self.has_omissions = True
            return Omitted(value)
        return _exceptions.restored_http_message(value) if tag == "http" else BY_TAG[tag].restore(value)

    def _instance(self, name: str, stored: dict[str, Any]) -> Any:
        kind = self._classes.find(name, [field for field in stored if not field.startswith("$")])
        if kind is None:
            raise ClassNotFound(name)
        self._classes.include(kind)
        return _instances.put_together(kind, self.read(stored.get("$parts", stored)), self._classes)

    def exception(self, stored: dict[str, Any]) -> BaseException | None:
        """Omits the arguments and attributes whose classes this process lacks."""
        parts = {"args": [stored.get("message")], **self._readable(stored)}
        attributes = stored.get("attributes", {})
        parts["attributes"] = parts.get("attributes") or self._readable({} if TAG in attributes else attributes)
        return _exceptions.put_together(parts, self._classes)

    def _readable(self, stored: dict[str, Any]) -> dict[str, Any]:
        parts = {}
        for name, part in stored.items():
            try:
                parts[name] = self.read(part)
            except Exception:
                continue
        return parts
