"""Durations and instants, as users pass them and as the API expects them."""

from datetime import UTC, datetime, timedelta

Duration = float | timedelta
"""A timedelta, or a number of seconds."""

skipped = 0.0
"""The seconds that muster.testing has skipped on the clock of the API."""


def seconds(duration: Duration) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def milliseconds(duration: Duration) -> int:
    return round(seconds(duration) * 1000)


def now() -> datetime:
    return datetime.now(UTC) + timedelta(seconds=skipped)


def instant(when: datetime | Duration) -> str:
    """Formats a time, or a duration from now, in ISO 8601. A naive datetime is local time."""
    at = when if isinstance(when, datetime) else now() + timedelta(seconds=seconds(when))
    return at.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
