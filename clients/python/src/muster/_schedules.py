"""client.schedules: tasks that a manager submits at recurring times."""

import builtins
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Literal, Unpack

from ._blocking import Blocking, blocking
from ._filters import ALL, filter_of
from ._json import present
from ._options import RecurringOptions, optional_ms, task_body
from ._paging import list_all
from ._time import Duration
from ._transport import idempotent, segment
from ._untrusted import MarkedTransport

_PATH = "/api/v1/schedules"


@dataclass(frozen=True)
class Schedule:
    name: str
    capability: str
    input: Any
    cron: str | None
    every: timedelta | None
    time_zone: str | None
    paused: bool
    next_at: datetime | None
    last_task: str | None
    fired: int
    """The number of tasks that it has submitted."""
    skipped: int


def _schedule_of(record: Mapping[str, Any]) -> Schedule:
    return Schedule(
        name=record["name"],
        capability=record["task"]["capability"],
        input=record["task"].get("parameters"),
        cron=record.get("cron"),
        every=timedelta(milliseconds=record["every_ms"]) if "every_ms" in record else None,
        time_zone=record.get("time_zone"),
        paused=record["paused"],
        next_at=datetime.fromisoformat(record["next_at"]) if "next_at" in record else None,
        last_task=record.get("last_task"),
        fired=record["fired"],
        skipped=record["skipped"],
    )


class Schedules:
    def __init__(self, transport: MarkedTransport) -> None:
        self._transport = transport

    async def set(
        self,
        name: str,
        capability: str,
        input: object = None,
        *,
        cron: str | None = None,
        every: Duration | None = None,
        time_zone: str | None = None,
        overlap: Literal["skip", "allow", "cancel_previous", "queue"] | None = None,
        catch_up: Literal["none", "last", "all"] | None = None,
        catch_up_limit: int | None = None,
        jitter: Duration | None = None,
        **options: Unpack[RecurringOptions],
    ) -> Schedule:
        """Adds a schedule with either `cron` or `every`, or replaces the one with this name."""
        task = task_body(capability, input, options, RecurringOptions)
        when = present(cron=cron, every_ms=optional_ms(every), time_zone=time_zone, jitter_ms=optional_ms(jitter))
        body = present(name=name, task=task, overlap=overlap, catch_up=catch_up, catch_up_limit=catch_up_limit, **when)
        return _schedule_of(await self._transport.call("PUT", f"{_PATH}/{segment(name)}", body))

    async def get(self, name: str) -> Schedule:
        return _schedule_of(await self._transport.call("GET", f"{_PATH}/{segment(name)}"))

    async def list(self, *, tenant: str = ALL) -> builtins.list[Schedule]:
        """The schedules, in the order of their names."""
        records = await list_all(self._transport, _PATH, tenant=filter_of("tenant", tenant))
        return [_schedule_of(record) for record in records]

    async def pause(self, name: str) -> Schedule:
        return _schedule_of(await self._transport.call("POST", f"{_PATH}/{segment(name)}/pause"))

    async def resume(self, name: str) -> Schedule:
        """Resumes a schedule from the next time that it is due."""
        return _schedule_of(await self._transport.call("POST", f"{_PATH}/{segment(name)}/resume"))

    async def run(self, name: str, *, idempotency_key: str | None = None) -> str:
        """Submits the task of a schedule now, and returns its id."""
        headers = idempotent(idempotency_key)
        return str((await self._transport.call("POST", f"{_PATH}/{segment(name)}/run", headers=headers))["id"])

    async def remove(self, name: str) -> None:
        """Removes a schedule. The tasks that it has submitted remain."""
        await self._transport.call("DELETE", f"{_PATH}/{segment(name)}")


class SyncSchedules(Blocking[Schedules]):
    set = blocking(Schedules.set)
    get = blocking(Schedules.get)
    list = blocking(Schedules.list)
    pause = blocking(Schedules.pause)
    resume = blocking(Schedules.resume)
    run = blocking(Schedules.run)
    remove = blocking(Schedules.remove)
