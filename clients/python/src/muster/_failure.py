"""Describes an exception as the failure of an attempt."""

import traceback
from collections.abc import Callable
from typing import Any

from ._json import present
from ._options import code_of
from ._transport import retry_after
from .errors import MusterError, RateLimited, RetryLater

_MAX_RETRY_AFTER = 86_400
_MAX_CLASSES = 32


def failure_of(error: Any) -> dict[str, Any]:
    """The fields `error`, `classes`, `retryable` and the retry advice, as the API expects them."""
    # The copy of a step's exception has lost its response.
    if advice := vars(error).get("_muster_advice"):
        return {"error": error_record(error), **advice}
    # The exceptions of httpx, requests and the model providers' SDKs have the response.
    status = _read(lambda: error.response.status_code)
    after = _read(lambda: error.after if isinstance(error, RetryLater) else retry_after(error.response.headers))
    is_provider = type(error).__module__.partition(".")[0] in ("openai", "anthropic")
    is_rejected = isinstance(status, int) and 400 <= status < 500 and status not in (408, 409, 423, 425, 429, 499)
    is_out_of_quota = _read(lambda: error.code) == "insufficient_quota"
    is_permanent = is_out_of_quota or (is_provider and is_rejected and after is None)
    return present(
        error=error_record(error),
        classes=[_cut(code_of(kind), 128) for kind in type(error).__mro__[:-1][:_MAX_CLASSES]],
        retryable=error.retryable if isinstance(error, MusterError) else not is_permanent,
        retry_after_seconds=None if after is None else max(0, min(after, _MAX_RETRY_AFTER)),
        rate_limited=isinstance(error, RateLimited) or (status == 429 and not is_permanent) or None,
    )


def error_record(error: Any) -> dict[str, str]:
    """The code is the exception's `code` if that is a string, and otherwise the name of its class."""
    code = _read(lambda: error.code)
    name = type(error).__name__
    return {
        "code": _cut(code if isinstance(code, str) and code else name, 64),
        "message": _cut(_read(lambda: str(error)) or name, 2000),
        # The innermost frames come last.
        "stack": _cut("".join(traceback.format_exception(error))[::-1], 4000)[::-1],
    }


def _read(get: Callable[[], Any]) -> Any:
    """None if the exception lacks the attribute, or its own code raises. The failure must be reported regardless."""
    try:
        return get()
    except Exception:
        return None


def _cut(text: str, units: int) -> str:
    """The API counts UTF-16 code units."""
    return text.encode("utf-16-le", "replace")[: 2 * units].decode("utf-16-le", "ignore")
