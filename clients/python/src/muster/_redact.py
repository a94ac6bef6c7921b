"""Hides secrets in what this process writes itself. The API redacts the logs and errors that it stores."""

import functools
import json
import logging
import re
from importlib.resources import files

_REDACTED = "[redacted]"


@functools.cache
def _forms() -> dict[str, re.Pattern[str]]:
    """The patterns of Muster's other processes."""
    sources = json.loads(files("muster").joinpath("_secret_forms.json").read_text(encoding="utf-8"))
    return {name: re.compile(source) for name, source in sources.items()}


def redact(text: str) -> str:
    forms = _forms()
    text = forms["url_credentials"].sub(rf"\1{_REDACTED}@", text)
    text = forms["url_parameter"].sub(rf"\1{_REDACTED}", text)
    text = forms["private_key"].sub(_REDACTED, text)
    text = forms["more_cookies"].sub(r"\1", forms["assignment"].sub(_assignment, text))
    for name, form in forms.items():
        if name.startswith("other_"):
            text = form.sub(rf"\1{_REDACTED}", text)
    return forms["bearer"].sub(_bearer, text)


def _assignment(found: re.Match[str]) -> str:
    name, separator, value = found.groups()
    is_count = name.lower().startswith("token") and len(name) > len("token") and _forms()["count"].match(value)
    return found[0] if is_count else name + separator + _REDACTED


def _bearer(found: re.Match[str]) -> str:
    return found[0] if _forms()["plain_word"].match(found[2]) else f"{found[1]} {_REDACTED}"


def without_secrets(record: logging.LogRecord) -> bool:
    """A filter for a logger or handler. It changes only a record that has a secret."""
    try:
        message = record.getMessage()
    except Exception:
        # The handler reports a message that cannot be formatted.
        return True
    if (shown := redact(message)) != message:
        record.msg, record.args = shown, ()
    if record.exc_info:
        # Formatters use this text if it is set.
        record.exc_text = redact(logging.Formatter().formatException(record.exc_info))
    return True
