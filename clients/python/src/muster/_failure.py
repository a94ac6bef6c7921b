"""Describes an exception as the failure of an attempt."""

import functools
import os
import re
import traceback
from collections.abc import Callable
from typing import Any

from ._command_output import with_output
from ._json import present
from ._options import code_of
from ._provider_faults import FailedResponse, failed_response
from ._transport import OWN_OUTAGES
from .errors import CircuitOpen, MusterError, NonRetryable, RateLimited, RetryLater

MORE_FIELDS = "_muster_fields"
"""The attribute of an exception with fields that replace or add to those of its failure."""

_PACKAGE = os.path.dirname(__file__) + os.sep
# What httpx, requests, aiohttp, urllib3, the clients of models and `socket` raise if a server does not respond.
_UNREACHABLE = re.compile(
    r"(API|Client|New)?ConnectionError|NetworkError|RemoteProtocolError|TimeoutException|(Read|Connect)Timeout|gaierror"
)
_MAX_RETRY_AFTER = 86_400
_MAX_CLASSES = 32
_MAX_CAUSES = 10
_MAX_REFUSAL = 4000
# A long word with a digit. A server may repeat the key that it refuses, and a local key has no known prefix.
_POSSIBLE_KEY = re.compile(r"(?<![\w-])(?=[\w-]*\d)[\w-]{12,}", re.ASCII)


def failure_of(error: Any) -> dict[str, Any]:
    """The fields `error`, `classes`, `retryable` and the retry advice, as the API expects them."""
    if members := members_of(error):
        failures = [failure_of(member) for member in members]
        return next((failure for failure in failures if not failure["retryable"]), failures[0])
    # The copy of a step's exception has lost its response.
    if advice := vars(error).get("_muster_advice"):
        return {"error": error_record(error), **advice}
    chain = _chain_of(error)
    # The API defers the task if it sees such a code, and it does not see causes.
    own = next((each for each in chain if isinstance(each, MusterError)), error)
    if own is not error and (own.code in OWN_OUTAGES or isinstance(own, CircuitOpen)):
        return failure_of(own)
    # A framework's copy of a response may lack its headers, so the exception that has the response comes first.
    by_evidence = sorted(chain, key=lambda each: vars(each).get("response") is None)
    response = next(filter(None, map(_response_in, by_evidence)), None)
    asked = next((each for each in chain if isinstance(each, RetryLater)), None)
    after = _read(lambda: asked and asked.after)
    if after is None and response is not None:
        after = response.retry_after
    is_retryable = asked is not None or response is None or response.retryable
    is_rate_limit = response is not None and response.meaning == "rate_limit"
    classes = [_cut(code_of(kind), 128) for kind in type(error).__mro__[:-1]]
    # The API does not see the cause, and would take the failure for a deliberate one.
    if any(map(_is_unavailable, chain)) or (isinstance(error, NonRetryable) and any(map(_is_outage, chain[1:]))):
        classes.insert(1, "OUTAGE")
    more: dict[str, Any] = next((vars(each)[MORE_FIELDS] for each in chain if MORE_FIELDS in vars(each)), {})
    failure = present(
        error=error_record(error),
        classes=classes[:_MAX_CLASSES],
        retryable=error.retryable if isinstance(error, MusterError) else is_retryable,
        retry_after_seconds=None if after is None else max(0, min(after, _MAX_RETRY_AFTER)),
        rate_limited=isinstance(asked, RateLimited) or is_rate_limit or None,
    )
    return failure | more


def is_refusal(error: BaseException) -> bool:
    """Whether the exception or one of its causes holds a server's error response."""
    return any(map(_response_in, _chain_of(error)))


def is_rejection(error: BaseException) -> bool:
    """Whether a service has refused a call, and is therefore working."""
    is_refused = is_refusal(error) or isinstance(error, NonRetryable | RateLimited)
    return is_refused and not any(map(_is_unavailable, _chain_of(error)))


def is_too_large(error: BaseException) -> bool:
    """Whether a server has rejected a request because of its size."""
    return any(response.meaning == "too_large" for response in filter(None, map(_response_in, _chain_of(error))))


def is_outage(error: BaseException) -> bool:
    """Whether the exception or one of its causes says that a service is unavailable, or limits its callers."""
    responses = filter(None, map(_response_in, chain := _chain_of(error)))
    return any(map(_is_outage, chain)) or any(response.meaning == "rate_limit" for response in responses)


def _is_unavailable(error: Any) -> bool:
    """Whether a service cannot be reached, has not responded in time, or has responded with a 5xx status."""
    if isinstance(error, MusterError):
        return False
    if (response := _response_in(error)) is not None:
        return response.meaning == "unavailable"
    # urllib wraps the error of its socket.
    if isinstance(error, TimeoutError) or isinstance(_read(lambda: error.reason), ConnectionError | TimeoutError):
        return True
    if any(_read(functools.partial(getattr, error, name)) in range(500, 600) for name in ("status", "status_code")):
        return True
    return any(_UNREACHABLE.fullmatch(kind.__name__) for kind in type(error).__mro__)


def _is_outage(error: BaseException) -> bool:
    response = _response_in(error)
    if response is None:
        return isinstance(error, ConnectionError | TimeoutError)
    is_refused = response.meaning in ("authentication", "no_credit") and not response.retryable
    return is_refused or response.meaning == "unavailable" or _read(lambda: vars(error)["response"].status_code) == 401


def _chain_of(error: BaseException) -> list[BaseException]:
    """The exception and its explicit causes, outermost first. A group leads to the member that decides for it."""
    chain = [error]
    while len(chain) <= _MAX_CAUSES and (cause := _cause_of(chain[-1])) is not None:
        chain.append(cause)
    return chain


def _cause_of(error: BaseException) -> BaseException | None:
    if not (members := members_of(error)):
        return error.__cause__
    return next((each for each in members if (response := _response_in(each)) and not response.retryable), members[0])


def _response_in(error: BaseException) -> FailedResponse | None:
    advice = vars(error).get("_muster_advice")
    if advice and advice.get("rate_limited"):
        return FailedResponse("rate_limit", advice["retryable"], advice.get("retry_after_seconds"))
    response: FailedResponse | None = _read(lambda: failed_response(error))
    return response


def members_of(error: Any) -> list[BaseException]:
    """The exceptions in an exception group, such as a TaskGroup raises."""
    members = _read(lambda: error.exceptions)
    return [each for each in members if isinstance(each, BaseException)] if isinstance(members, tuple) else []


def error_record(error: Any) -> dict[str, str]:
    """The code is the exception's `code` if that is a string, and otherwise the name of its class."""
    code = _read(lambda: error.code)
    name = type(error).__name__
    return {
        "code": _cut(code if isinstance(code, str) and code else name, 64),
        "message": _cut(_without_key(with_output(_text_of(error) or name, _chain_of(error)), error), 2000),
        # The innermost frames come last.
        "stack": _cut(_without_key(_traceback_of(error), error)[::-1], 4000)[::-1],
    }


def _traceback_of(error: BaseException) -> str:
    """Without Muster's own frames, unless an exception has no others."""
    parts = [described := traceback.TracebackException.from_exception(error, compact=True)]
    for part in parts:
        part.stack[:] = [frame for frame in part.stack if not frame.filename.startswith(_PACKAGE)] or part.stack
        parts += filter(None, (part.__cause__, part.__context__, *(part.exceptions or ())))
    return "".join(described.format())


def message_of(error: BaseException) -> str:
    """The message as the program sees it, which a replay must reproduce."""
    return _cut(_text_of(error) or type(error).__name__, 2000)


def _without_key(text: str, error: BaseException) -> str:
    """Hides the possible keys in each 401 that a model's client has raised."""
    for refusal in filter(_is_unauthorized, _chain_of(error)):
        for key in set(_POSSIBLE_KEY.findall(_text_of(refusal)[:_MAX_REFUSAL])):
            text = text.replace(key, "[redacted]")
    return text


def _is_unauthorized(error: Any) -> bool:
    return bool(_read(lambda: error.status_code == 401))


def _text_of(error: BaseException) -> str:
    return _read(lambda: str(error)) or ""


def _read(get: Callable[[], Any]) -> Any:
    """None if the exception lacks the attribute, or its own code raises. The failure must be reported regardless."""
    try:
        return get()
    except Exception:
        return None


def _cut(text: str, units: int) -> str:
    """The API counts UTF-16 code units."""
    return text.encode("utf-16-le", "replace")[: 2 * units].decode("utf-16-le", "ignore")
