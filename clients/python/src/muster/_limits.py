"""client.limits: the concurrency and rate limits that tasks and capabilities name."""

import builtins
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ._blocking import Blocking, blocking
from ._json import present
from ._paging import list_all
from ._transport import segment
from ._untrusted import MarkedTransport

_PATH = "/api/v1/limits"


@dataclass(frozen=True)
class Limit:
    key: str
    concurrency: int | None
    rate: str | None
    burst: int | None
    paused: bool
    in_use: int
    waiting: int


def _limit_of(record: Mapping[str, Any]) -> Limit:
    return Limit(
        key=record["key"],
        concurrency=record.get("concurrency"),
        rate=record.get("rate"),
        burst=record.get("burst"),
        paused=bool(record.get("paused_ms")),
        in_use=record["in_use"],
        waiting=record["waiting"],
    )


class Limits:
    def __init__(self, transport: MarkedTransport) -> None:
        self._transport = transport

    async def set(
        self, key: str, *, concurrency: int | None = None, rate: str | None = None, burst: int | None = None
    ) -> Limit:
        """Sets or replaces a limit, or a default such as "customer:*". A rate is a string such as "60/min"."""
        body = present(concurrency=concurrency, rate=rate, burst=burst)
        return _limit_of(await self._transport.call("PUT", f"{_PATH}/{segment(key)}", body))

    async def get(self, key: str) -> Limit:
        return _limit_of(await self._transport.call("GET", f"{_PATH}/{segment(key)}"))

    async def list(self) -> builtins.list[Limit]:
        return [_limit_of(record) for record in await list_all(self._transport, _PATH)]

    async def remove(self, key: str) -> None:
        """Removes a limit. The tasks that wait for it become ready."""
        await self._transport.call("DELETE", f"{_PATH}/{segment(key)}")


class SyncLimits(Blocking[Limits]):
    set = blocking(Limits.set)
    get = blocking(Limits.get)
    list = blocking(Limits.list)
    remove = blocking(Limits.remove)
