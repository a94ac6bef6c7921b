"""Gives each use of a name in a loop a name of its own, as src/core/workflows/engine/repetitions.ts does."""

import hashlib
from collections import Counter

from .errors import InvalidInput

_DIGEST_LENGTH = 16


class Repetitions:
    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()

    def next(self, name: str, max_length: int) -> str:
        """`name` for its first use, and then 'name (2)', 'name (3)' and so on, skipping those that are taken."""
        while True:
            self._counts[name] += 1
            if self._counts[name] == 1:
                return fitted(name, max_length)
            if (numbered := f"{name} ({self._counts[name]})") not in self._counts:
                return self.next(numbered, max_length)


def fitted(name: str, max_length: int) -> str:
    """A name that is too long, such as a URL, keeps its beginning and ends with a digest."""
    if len(name) <= max_length:
        return name
    return f"{name[: max_length - _DIGEST_LENGTH - 1]}~{hashlib.sha256(name.encode()).hexdigest()[:_DIGEST_LENGTH]}"


def repeated_key(method: str, key: str) -> InvalidInput:
    return InvalidInput(
        f"This run has already used the key '{key}' of context.{method}(), and a retry could not tell the two calls "
        f'apart. Next: give each call its own key, which names its subject, such as f"{key} {{item.id}}".'
    )
