"""What a Python agent writes to stderr has no secrets."""

import logging

import pytest

import muster._logs  # noqa: F401
from muster._redact import redact


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("postgres://shop:hunter2@db/orders", "postgres://[redacted]@db/orders"),
        ("{'api_key': 'abc', 'user': 'ann'}", "{'api_key': [redacted], 'user': 'ann'}"),
        ("Authorization: Bearer abc123def456", "Authorization: [redacted]"),
        ("key sk-proj-1234567890abcdefghijklmn", "key [redacted]"),
        ("TokenExpiredError: max_tokens: 500", "TokenExpiredError: max_tokens: 500"),
        ("Basic authentication failed", "Basic authentication failed"),
    ],
)
def test_hides_what_the_other_processes_hide(text: str, shown: str) -> None:
    assert redact(text) == shown


def test_the_handlers_of_the_application_get_no_secret(caplog: pytest.LogCaptureFixture) -> None:
    url = "amqp://shop:" + "hunter2@broker"
    try:
        raise ConnectionError(url)
    except ConnectionError:
        logging.getLogger("muster.task").exception("could not reach %s", url)
    assert caplog.text.count("amqp://[redacted]@broker") == 2
    assert "hunter2" not in caplog.text
