"""In a test world, a workflow runs again after every wait, as it does in production if the wait is slow."""

from collections.abc import Mapping
from typing import Any

from ._attempt import Attempt

_WAITS = ("task", "sleep", "event", "approval", "vote")


class ForcedReplays:
    def __init__(self) -> None:
        self._first: dict[tuple[str, str], int] = {}
        """By task and wait: the token of the attempt that began it. The tasks of a group are one wait."""

    def began(self, attempt: Attempt, command: Mapping[str, Any]) -> None:
        if command["kind"] in _WAITS:
            self._first.setdefault(_key_of(attempt, command), attempt.token)

    def is_due(self, attempt: Attempt, command: Mapping[str, Any]) -> bool:
        """Whether the code has not run again since this wait began."""
        return self._first.get(_key_of(attempt, command)) == attempt.token and not attempt.is_checked


def _key_of(attempt: Attempt, command: Mapping[str, Any]) -> tuple[str, str]:
    return attempt.id, command.get("group", command["name"])


forced: ForcedReplays | None = None
"""Set while a World is open."""
