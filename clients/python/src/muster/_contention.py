"""Finds out when a cached workflow keeps other code from an asyncio lock or semaphore.

An ordinary suspension cancels the code, which releases them. Cached code would hold them for its whole wait.
"""

import asyncio
import functools
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from ._attempt import Attempt, current_attempt

_waiting: dict[object, Counter[Attempt | None]] = {}
"""By lock or semaphore: the attempts that wait for it. None stands for code outside of any attempt."""
_watchers: dict[Attempt, Callable[[], None]] = {}


@functools.cache
def install() -> None:
    """asyncio does not record who holds a lock or a semaphore, so this wraps their methods."""
    _track(asyncio.Lock)
    _track(asyncio.Semaphore)


@contextmanager
def on_blocking_others(attempt: Attempt, give_way: Callable[[], None]) -> Iterator[None]:
    """Calls `give_way` if other code waits, now or during the block, for something that the attempt has claimed."""
    if any(waiter is not attempt for claimed in attempt.claims for waiter in _waiting.get(claimed, ())):
        give_way()
    _watchers[attempt] = give_way
    try:
        yield
    finally:
        del _watchers[attempt]


def _track(kind: Any) -> None:
    acquire, release = kind.acquire, kind.release

    @functools.wraps(acquire)
    async def tracked_acquire(self: Any) -> Any:
        attempt = current_attempt.get()
        if attempt is not None:
            attempt.claims[self] = attempt.claims.get(self, 0) + 1
        try:
            if not self.locked():
                return await acquire(self)
            with _waiting_for(self, attempt):
                return await acquire(self)
        except BaseException:
            if attempt is not None:
                _decrement(attempt.claims, self)
            raise

    @functools.wraps(release)
    def tracked_release(self: Any) -> None:
        release(self)
        if (attempt := current_attempt.get()) is not None:
            _decrement(attempt.claims, self)

    kind.acquire, kind.release = tracked_acquire, tracked_release


@contextmanager
def _waiting_for(primitive: object, waiter: Attempt | None) -> Iterator[None]:
    # A copy, because the event loops of other threads come here too.
    for cached, give_way in _watchers.copy().items():
        if cached is not waiter and primitive in cached.claims:
            give_way()
    waiters = _waiting.setdefault(primitive, Counter())
    waiters[waiter] += 1
    try:
        yield
    finally:
        _decrement(waiters, waiter)
        if not waiters:
            del _waiting[primitive]


def _decrement(counts: dict[Any, int], key: object) -> None:
    if (count := counts.pop(key, 0)) > 1:
        counts[key] = count - 1
