"""The agent of test/python/replicas.full.test.ts. It also runs in the lifespan of the ASGI application `app`."""

import asyncio
import ctypes
import os
import sys
import threading
import time
from pathlib import Path
from typing import Any

from muster import Agent, Context, Message, Retry

agent = Agent("shop", concurrency=2)


@agent.capability
async def pid() -> int:
    return os.getpid()


@agent.capability
async def hold(context: Context, until: str) -> int:
    print("holding", context.id, context.attempt)
    while not Path(until).exists():
        await asyncio.sleep(0.02)
    return context.attempt


@agent.capability
async def hog(context: Context, seconds: int) -> int:
    """Blocks the event loop, and holds the GIL."""
    ctypes.PyDLL(None).sleep(seconds)
    return context.attempt


@agent.capability(timeout=0.1, retry=Retry(max_attempts=1))
def hang(until: str) -> None:
    while not Path(until).exists():
        time.sleep(0.02)


@agent.capability
async def crowd(context: Context) -> list[Any]:
    """Uses new connections while the default executor is full."""
    release = threading.Event()
    busy = asyncio.gather(*(asyncio.to_thread(release.wait) for _ in range(40)))
    try:
        await asyncio.gather(*(context.progress(0.5) for _ in range(30)))
        await context.emit("seen")
        async for chunk in context.client.stream(context.id):
            return [getattr(chunk, "data", None), await context.client.call("pid")]
        return []
    finally:
        release.set()
        await busy


@agent.on_message
def answer(message: Message) -> str:
    print("message", message.text)
    return "Yes."


async def app(scope: Any, receive: Any, send: Any) -> None:
    if scope["type"] == "lifespan":
        await receive()
        async with agent:
            await send({"type": "lifespan.startup.complete"})
            await receive()
        await send({"type": "lifespan.shutdown.complete"})
        return
    await agent.client.call("pid")
    await send({"type": "http.response.start", "status": 200, "headers": [(b"connection", b"close")]})
    await send({"type": "http.response.body", "body": str(os.getpid()).encode()})


async def call_once() -> None:
    async with agent:
        await agent.client.call("hang", {"until": "/"})
        print("called in the fork")


if __name__ == "__main__" and sys.argv[1:] == ["fork"]:
    with agent:
        if (child := os.fork()) == 0:
            asyncio.run(call_once())
            os._exit(0)
        os.waitpid(child, 0)
elif __name__ == "__main__":
    agent.run()
