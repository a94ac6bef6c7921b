"""Reads the stream of a task, and resumes it after a lost connection."""

import json
from collections.abc import AsyncGenerator, Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import httpx

from ._json import present
from ._loop import pause
from ._transport import log, segment
from ._untrusted import MarkedTransport
from .errors import error_of


@dataclass(frozen=True)
class Chunk:
    """A value that a handler emitted."""

    data: Any
    task: str
    segment: str


@dataclass(frozen=True)
class Reset:
    """The chunks of the segments in `discard` came from an attempt that did not count. Remove them."""

    discard: list[str]
    task: str


OnRead = Callable[[set[str]], Awaitable[None]]


async def read_stream(
    transport: MarkedTransport, task: str, tree: bool, on_read: OnRead
) -> AsyncGenerator[Chunk | Reset]:
    """`on_read` gets the tasks whose chunks have arrived, before those chunks are yielded."""
    cursor: str | None = None
    while True:
        query = present(after=cursor, tree="true" if tree else None)
        response = await transport.send("GET", f"/api/v1/tasks/{segment(task)}/stream", query=query, stream=True)
        try:
            if response.status_code == 204:
                return
            async for item in _events(response, on_read):
                cursor = item.get("cursor", cursor)
                if item.get("type") == "chunk":
                    yield Chunk(item["data"], item["task"], item["segment"])
                elif item.get("type") == "reset":
                    yield Reset(item["discard"], item["task"])
                elif item.get("type") == "end":
                    return
                elif "type" not in item:
                    raise error_of(item["code"], item["message"], retryable=False)
        except httpx.TransportError as error:
            log.warning("Resuming the stream of task '%s': %r", task, error)
        finally:
            await response.aclose()
        await pause(0.25)


async def _events(response: httpx.Response, on_read: OnRead) -> AsyncGenerator[dict[str, Any]]:
    # aiter_lines() also splits at Unicode line separators, which JSON strings may contain.
    rest = b""
    async for data in response.aiter_bytes():
        *lines, rest = (rest + data).split(b"\n")
        items = [json.loads(line[5:]) for line in lines if line.startswith(b"data:")]
        await on_read({item["task"] for item in items if item.get("type") == "chunk"})
        for item in items:
            yield item
