"""Records the exception of a step, and rebuilds it. The code gets the copy in every run, so all runs behave alike."""

import contextlib
import json
import sys
from collections.abc import Mapping
from typing import Any

from ._failure import failure_of, members_of
from ._json import dumps
from .errors import InvalidInput, error_of

_MAX_VALUE = 10_000


def recorded_failure(error: BaseException) -> dict[str, Any]:
    """The outcome of code that has raised."""
    failure = failure_of(error)
    args = _storable([error.args])
    data = {
        "classes": [[kind.__module__, kind.__qualname__] for kind in type(error).__mro__[:-1]],
        "args": args[0] if args else [failure["error"]["message"]],
        "attributes": dict(_storable(list(vars(error).items()))),
        "advice": {name: value for name, value in failure.items() if name != "error"},
    }
    return {**failure, "data": data}


def rebuilt_error(record: Mapping[str, Any]) -> Exception:
    """An instance of the nearest class that this process has imported, with the attributes that are JSON."""
    data = record.get("data") or {}
    for module, name in data.get("classes", ()):
        kind: Any = sys.modules.get(module)
        for part in name.split("."):
            kind = getattr(kind, part, None)
        if isinstance(kind, type) and issubclass(kind, Exception) and (error := _instance(kind, data)) is not None:
            return error
    return error_of(record["code"], record["message"], record["retryable"], record.get("details"))


def causes_of(error: BaseException) -> list[BaseException]:
    """The exception, its explicit causes, and the members of exception groups."""
    found = [error]
    for each in found:
        for inner in (each.__cause__, *members_of(each)):
            if inner is not None and not any(inner is known for known in found):
                found.append(inner)
    return found


def _instance(kind: type[Exception], data: Mapping[str, Any]) -> Exception | None:
    """None if the class does not work without its constructor."""
    try:
        error = kind.__new__(kind, *data["args"])
        error.args = tuple(data["args"])
        vars(error).update(data["attributes"], _muster_advice=data["advice"])
        str(error)
    except Exception:
        return None
    return error


def _storable(values: list[Any]) -> list[Any]:
    kept = []
    for value in values:
        with contextlib.suppress(InvalidInput):
            if len(text := dumps(value)) <= _MAX_VALUE:
                kept.append(json.loads(text))
    return kept
