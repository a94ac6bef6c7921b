"""The slots in which an agent serves requests and broadcasts, and the queue for them.

A free slot goes to the most urgent class that is waiting, and within it to requests before broadcasts.
"""

import asyncio
import bisect
import time
from collections import deque

_CLASSES = range(4)
_MAX_HELD = 1000
_MAX_BROADCASTS = 10_000
"""For each priority."""


class Slots:
    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._running = 0
        self._running_broadcasts = 0
        self._held: list[tuple[int, float, asyncio.Future[bool]]] = []
        self._broadcasts: list[deque[asyncio.Future[bool]]] = [deque() for _ in _CLASSES]

    def request(self, priority: int, hold: float | None, waited: float) -> asyncio.Future[bool]:
        """Resolves to whether it has a slot. It waits for `hold` seconds, as if it had come `waited` earlier."""
        loop = asyncio.get_running_loop()
        turn: asyncio.Future[bool] = loop.create_future()
        if self._running < self._limit:
            self._start(turn, False)
        elif hold is None or len(self._held) >= _MAX_HELD:
            turn.set_result(False)
        else:
            bisect.insort(self._held, (priority, time.monotonic() - waited, turn), key=lambda held: held[:2])
            timer = loop.call_later(hold, self._refuse, turn)
            turn.add_done_callback(lambda _: timer.cancel())
        return turn

    def broadcast(self, priority: int) -> asyncio.Future[bool]:
        turn: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        backlog = self._broadcasts[priority]
        if not backlog and self._running < self._limit:
            self._start(turn, True)
        elif len(backlog) >= _MAX_BROADCASTS:
            turn.set_result(False)
        else:
            backlog.append(turn)
        return turn

    def release(self, is_broadcast: bool) -> None:
        self._running -= 1
        self._running_broadcasts -= is_broadcast
        for priority in _CLASSES:
            while self._running < self._limit and self._held and self._held[0][0] == priority:
                self._start(self._held.pop(0)[2], False)
            backlog = self._broadcasts[priority]
            # A backlog of broadcasts leaves a quarter of the slots to the requests that do not wait.
            while self._running < self._limit and backlog and self._running_broadcasts < self._limit - self._limit // 4:
                self._start(backlog.popleft(), True)

    def _start(self, turn: asyncio.Future[bool], is_broadcast: bool) -> None:
        if turn.cancelled():
            return
        self._running += 1
        self._running_broadcasts += is_broadcast
        turn.set_result(True)

    def _refuse(self, turn: asyncio.Future[bool]) -> None:
        self._held = [held for held in self._held if held[2] is not turn]
        if not turn.done():
            turn.set_result(False)
