"""Describes an exception as the failure of an attempt."""

import traceback
from typing import Any

from ._json import present
from ._transport import retry_after
from .errors import MusterError, RateLimited, RetryLater

_MAX_RETRY_AFTER = 86_400


def failure_of(error: BaseException) -> dict[str, Any]:
    """The fields `error`, `retryable` and the retry advice, as the API expects them."""
    if members := members_of(error):
        failures = [failure_of(member) for member in members]
        return next((failure for failure in failures if not failure["retryable"]), failures[0])
    # The copy of a step's exception has lost its response.
    if advice := vars(error).get("_muster_advice"):
        return {"error": error_record(error), **advice}
    # The exceptions of httpx, requests and the model providers' SDKs have the response.
    response = getattr(error, "response", None)
    status = getattr(response, "status_code", None)
    after = error.after if isinstance(error, RetryLater) else retry_after(getattr(response, "headers", None) or {})
    is_provider = type(error).__module__.partition(".")[0] in ("openai", "anthropic")
    is_rejected = isinstance(status, int) and 400 <= status < 500 and status not in (408, 409, 423, 425, 429, 499)
    is_out_of_quota = getattr(error, "code", None) == "insufficient_quota"
    is_permanent = is_out_of_quota or (is_provider and is_rejected and after is None)
    return present(
        error=error_record(error),
        retryable=error.retryable if isinstance(error, MusterError) else not is_permanent,
        retry_after_seconds=None if after is None else max(0, min(after, _MAX_RETRY_AFTER)),
        rate_limited=isinstance(error, RateLimited) or (status == 429 and not is_permanent) or None,
    )


def members_of(error: BaseException) -> list[BaseException]:
    """The exceptions in an exception group, such as a TaskGroup raises."""
    members = getattr(error, "exceptions", None)
    return [each for each in members if isinstance(each, BaseException)] if isinstance(members, tuple) else []


def error_record(error: BaseException) -> dict[str, str]:
    """The code is the exception's `code` if that is a string, and otherwise the name of its class."""
    code = getattr(error, "code", None)
    name = type(error).__name__
    return {
        "code": (code if isinstance(code, str) and code else name)[:64],
        "message": _cut(str(error) or name, 2000),
        # The innermost frames come last.
        "stack": _cut("".join(traceback.format_exception(error))[::-1], 4000)[::-1],
    }


def _cut(text: str, units: int) -> str:
    """The API counts UTF-16 code units."""
    return text.encode("utf-16-le", "replace")[: 2 * units].decode("utf-16-le", "ignore")
