"""Describes how the code of a step has ended. Code that has returned is reported as such, whatever its result."""

import json
from typing import Any

from ._listing import Json
from ._step_code import Code
from ._step_errors import recorded_failure
from ._tagged import tagged
from .errors import MusterError, UnrecordableResult

_MAX_PART = 16 * 1024
"""How large a field of a refused result may be to be kept for `undo`."""
_OMITTED = tagged("omitted", "too large")


def outcome_of(error: BaseException, code: Code) -> Json:
    """With `partial`, the API does not run the code again, and passes that value to `undo`."""
    failure = recorded_failure(error, code.near)
    if isinstance(error, UnrecordableResult) and error.partial is not None:
        return {**failure, "partial": error.partial}
    return failure


def has_returned(outcome: Json) -> bool:
    return "output" in outcome or "partial" in outcome


def instead_of(outcome: Json, code: Code, refusal: MusterError) -> Json | None:
    """A smaller outcome in place of one that the API has refused. None if there is none."""
    if "output" in outcome:
        error = refused_result(code, refusal)
        error.partial = _small_parts(outcome["output"], code)
        return outcome_of(error, code)
    if "partial" in outcome and outcome["partial"] != _OMITTED:
        smaller = _small_parts(outcome["partial"], code)
        return {**outcome, "partial": _OMITTED if smaller == outcome["partial"] else smaller}
    return {key: value for key, value in outcome.items() if key != "data"} if "data" in outcome else None


def refused_result(code: Code, refusal: MusterError) -> UnrecordableResult:
    return UnrecordableResult(
        f"The result of step '{code.name}' cannot be stored. The function has run, and is not called again. "
        f"Next: return less, such as a reference to the data. The API's reason: {refusal}"
    )


def _small_parts(stored: Any, code: Code) -> Any:
    def prune(part: Any) -> Any:
        if len(json.dumps(part)) <= _MAX_PART:
            return part
        return {name: prune(each) for name, each in part.items()} if isinstance(part, dict) else _OMITTED

    pruned = prune(stored)
    try:
        code.read(pruned)
    except MusterError:
        return _OMITTED
    return _OMITTED if pruned is None else pruned
