"""What durable timers need from the steps of their attempt. Steps, which owns the timers, documents each member."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Coroutine, Mapping
from typing import Any, Protocol

from ._attempt import Attempt
from ._listing import Json
from ._loop import Observer
from ._step_state import Step


class TimedSteps(Protocol):
    attempt: Attempt
    begun: dict[str, Step]
    counts: Counter[object]
    effects: defaultdict[str, asyncio.Lock]
    is_replayed: bool
    observer: Observer

    @property
    def open_steps(self) -> list[Step]: ...

    @property
    def is_running(self) -> bool: ...

    @property
    def is_waiting(self) -> bool: ...

    def begin(self, command: Json) -> Awaitable[Json]: ...

    def abandon(self, name: str) -> None: ...

    def reopen(self, name: str) -> None: ...

    def expects(self, name: str) -> bool: ...

    def output_of(self, completion: Mapping[str, Any]) -> Any: ...

    def require_order(self, action: str, branch: object | None) -> None: ...

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]: ...

    async def call(self, verb: str, body: Mapping[str, Any]) -> Json: ...

    async def quiescent(self) -> None: ...
