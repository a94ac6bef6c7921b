"""The subscriber and responder of test/promises/messages. It prints one line for each call of a handler."""

import asyncio
import json

from muster import Agent, Context, Event, Retry

agent = Agent("receiver")
retry = Retry(max_attempts=3, base=0.1)


async def act(kind: str, message: dict[str, int], attempt: int) -> int:
    print(json.dumps([kind, message["n"], "began"]))
    await asyncio.sleep(message["ms"] / 1000)
    if attempt <= message["failures"]:
        raise RuntimeError("the database is down")
    print(json.dumps([kind, message["n"], "done"]))
    return message["n"]


@agent.on("order.*", group="parallel", concurrency=8, retry=retry)
async def parallel(event: Event[dict[str, int]]) -> None:
    await act("parallel", event.data, event.attempt)


@agent.on("order.*", group="ordered", ordered=True, retry=retry)
async def ordered(event: Event[dict[str, int]]) -> None:
    await act("ordered", event.data, event.attempt)


@agent.capability
async def request(n: int, ms: int, failures: int, context: Context) -> int:
    return await act("request", {"n": n, "ms": ms, "failures": failures}, context.attempt)


@agent.capability
async def broadcast(n: int, ms: int, failures: int) -> int:
    return await act("broadcast", {"n": n, "ms": ms, "failures": 0}, 1)


agent.run()
