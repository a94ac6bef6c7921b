"""What the exceptions of HTTP clients and model clients mean.

The rules are those of src/base/errors/provider-faults.ts. Both are tested with tests/provider-errors.json.
"""

import contextlib
import json
import re
import time
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC
from email.utils import parsedate_to_datetime
from typing import Any

_RETRIED = ("rate_limit", "unavailable", "conflict")
# Providers send these under statuses that mean something else, such as 429 and 400.
_OVERRULING = {
    "no_credit": "insufficient_quota|billing_hard_limit_reached|billing_error|billing_not_active"
    "|exceeded_current_quota|credit balance is too low|credits are depleted|used all available credits"
    r"|reached your (specified )?(workspace )?API usage limits|spend_limit_(reached|exceeded)|spend(ing)? cap\b",
    "too_large": "context_length_exceeded|exceed_context_size|request_too_large|request too large for"
    "|(prompt|input) is too long|maximum (context|prompt) length"
    "|exceeds? (the )?(available )?context (window|limit|length|size)"
    "|exceeds the maximum number of tokens",
}
# For errors in streams, which have no status.
_WITHOUT_STATUS = {
    "rate_limit": "rate.?limit|too.many.requests|too many tokens, please wait|throttl|resource_exhausted",
    "unavailable": "overloaded|unavailable|server_?error|internalserver|api_error|timeout_error",
    "authentication": "authentication_error|permission_(error|denied)|invalid_api_key|unauthenticated",
    "bad_request": "invalid_(request|prompt|argument)|not_found_error|validationexception|content_filter",
}
# Every local server words an overflow differently. Most name the context, and the others compare two sizes.
_CONTEXT = re.compile(r"context[ _-]?(length|size|window)|\bn_ctx\b|max_(model|seq)_len", re.IGNORECASE)
# From 512, which excludes statuses, and not the port of an address.
_SIZE = re.compile(r"(?<![\w./-])(?<!\w:)(?:\d{4,7}|51[2-9]|5[2-9]\d|[6-9]\d\d)(?![\w/-])")
# Any other length may be that of a field, and validators call every value an input.
_INPUT_LENGTH = re.compile(r"(prompt|input)[ _(]{1,2}length", re.IGNORECASE)
_BY_STATUS = {
    401: "authentication",
    402: "no_credit",
    403: "authentication",
    408: "unavailable",
    409: "conflict",
    413: "too_large",
    423: "conflict",
    425: "conflict",
    429: "rate_limit",
    499: "conflict",
}
_MODEL_CLIENTS = ("openai.", "anthropic.", "google.genai.")
_MAX_BODY = 65_536
_DECIMAL = re.compile(r"[0-9]+(\.[0-9]+)?")


@dataclass(frozen=True)
class FailedResponse:
    meaning: str
    retryable: bool
    retry_after: float | None = None


def failed_response(error: Any) -> FailedResponse | None:
    """None if the exception holds no response. Raises whatever its own properties raise."""
    is_of_model = any(f"{kind.__module__}.".startswith(_MODEL_CLIENTS) for kind in type(error).__mro__)
    response = getattr(error, "response", None)
    if _status_of(response) is None and _status_of(error) is not None:
        # The errors of Pydantic AI, aiohttp and urllib hold the parts of the response themselves. A status alone is no
        # evidence, since applications use that attribute too.
        is_of_model = is_of_model or hasattr(error, "model_name")
        if is_of_model or hasattr(getattr(error, "headers", None), "items"):
            response = error
    if not is_of_model and response is not error and not hasattr(response, "status_code"):
        # Frameworks copy the provider's code to their own exceptions.
        is_out_of_quota = getattr(error, "code", None) == "insufficient_quota"
        return FailedResponse("no_credit", retryable=False) if is_out_of_quota else None
    headers = {name.lower(): str(value).strip() for name, value in (getattr(response, "headers", None) or {}).items()}
    holders = _holders(error, response)
    fields = [holder.get(name) for holder in holders for name in ("code", "type", "status", "message", "detail")]
    fields += [details.get("error_code") for holder in holders if isinstance(details := holder.get("details"), dict)]
    text = "\n".join(field[:_MAX_BODY] for field in fields if isinstance(field, str))
    codes = [_status_of(response), *(holder.get("code") for holder in holders)]
    status = next((int(str(code)) for code in codes if re.fullmatch("[45][0-9][0-9]", str(code))), None)

    if meaning := _find(_OVERRULING, text):
        return FailedResponse(meaning, retryable=False)
    if status is None:
        meaning = _find(_WITHOUT_STATUS, text) or ("too_large" if _CONTEXT.search(text) else None)
    elif status in (400, 422) and (_CONTEXT.search(text) or _compares_sizes(text)):
        meaning = "too_large"
    elif status == 403 and headers.get("x-ratelimit-remaining") == "0":
        meaning = "rate_limit"
    else:
        meaning = _BY_STATUS.get(status, "unavailable" if status >= 500 else "bad_request")
    if meaning is None:
        return None
    after = _retry_after(headers) or _retry_delay(holders)
    # Only a model's provider is known to reject a request permanently. Elsewhere a 404 may be a resource that does not
    # exist yet, and a 401 a token that the next attempt renews.
    may_pass = meaning in _RETRIED or not is_of_model or after is not None
    told = headers.get("x-should-retry")
    return FailedResponse(meaning, told == "true" or (told != "false" and may_pass), after)


def _status_of(response: Any) -> int | None:
    status = getattr(response, "status_code", None) or getattr(response, "status", None)
    return int(status) if isinstance(status, int) else None


def _find(signs: Mapping[str, str], text: str) -> str | None:
    return next((meaning for meaning, pattern in signs.items() if re.search(pattern, text, re.IGNORECASE)), None)


def _compares_sizes(text: str) -> bool:
    counts_tokens = re.search("(?i)prompt|input", text) and re.search("(?i)token", text)
    return bool(counts_tokens or _INPUT_LENGTH.search(text)) and len(set(_SIZE.findall(text))) > 1


def _holders(error: Any, response: Any) -> list[dict[str, Any]]:
    """The objects that may have the provider's code and message."""
    found = [{"code": getattr(error, "code", None)}, getattr(error, "body", None), getattr(error, "details", None)]
    # httpx and requests keep a body here once it has been read. Reading it now could block.
    content = getattr(response, "_content", None)
    if isinstance(content, bytes) and len(content) <= _MAX_BODY:
        with contextlib.suppress(ValueError):
            found.append(json.loads(content))
    found += [each[0] for each in found if isinstance(each, list) and each]
    for name in ("response", "error"):
        found += [each.get(name) for each in found if isinstance(each, dict)]
    return [{"message": each} if isinstance(each, str) else each for each in found if isinstance(each, (str, dict))]


def _retry_after(headers: Mapping[str, str]) -> float | None:
    ms, after = headers.get("retry-after-ms", ""), headers.get("retry-after", "")
    if _DECIMAL.fullmatch(ms):
        wait = float(ms) / 1000
    elif _DECIMAL.fullmatch(after):
        wait = float(after)
    else:
        # The server's own date makes the wait independent of clock skew.
        wait = (_time_of(after) or 0) - (_time_of(headers.get("date", "")) or time.time())
    return wait if wait > 0 else None


def _time_of(date: str) -> float | None:
    try:
        parsed = parsedate_to_datetime(date)
    except ValueError:
        return None
    return parsed.replace(tzinfo=parsed.tzinfo or UTC).timestamp()


def _retry_delay(holders: list[dict[str, Any]]) -> float | None:
    """Google states the wait in the body."""
    for details in (holder.get("details") for holder in holders):
        for detail in details if isinstance(details, list) else ():
            if isinstance(detail, dict) and (delay := _DECIMAL.match(str(detail.get("retryDelay")))):
                return float(delay[0]) or None
    return None
