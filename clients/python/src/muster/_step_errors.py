"""Records the exception of a step, and rebuilds it. The code gets the copy in every run, so all runs behave alike."""

from collections.abc import Mapping, Sequence
from typing import Any

from ._classes import Classes
from ._codec import flattened, unflattened
from ._exceptions import class_names
from ._failure import failure_of, members_of
from ._tagged import TAG, Reader, Writer
from .errors import error_of


def recorded_failure(error: BaseException, near: Sequence[object] = ()) -> dict[str, Any]:
    """The outcome of code that has raised. For `near`, see encode()."""
    failure = failure_of(error)
    try:
        data = Writer(Classes(*near)).write(error)
        del data[TAG]
    except Exception:  # Its own code has raised.
        data = {"classes": class_names(error), "args": [], "attributes": {}}
    advice = {name: value for name, value in failure.items() if name != "error"}
    return {**failure, "data": flattened({**data, "advice": advice})}


def rebuilt_error(record: Mapping[str, Any], near: Sequence[object] = ()) -> Exception:
    """A new copy of the recorded exception."""
    data = unflattened(record.get("data"))
    error = Reader(Classes(*near)).exception({"message": record["message"], **data}) if data else None
    if not isinstance(error, Exception):
        return error_of(record["code"], record["message"], record["retryable"], record.get("details"))
    vars(error)["_muster_advice"] = data["advice"]
    return error


def causes_of(error: BaseException) -> list[BaseException]:
    """The exception, its explicit causes, and the members of exception groups."""
    found = [error]
    for each in found:
        for inner in (each.__cause__, *members_of(each)):
            if inner is not None and not any(inner is known for known in found):
                found.append(inner)
    return found
