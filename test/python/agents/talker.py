"""An agent that answers requests, and listens to topics, messages and votes."""

import asyncio
import os
from dataclasses import dataclass
from typing import Any

from muster import Agent, Client, Context, Event, Message, MusterError, NonRetryable, SyncContext, Vote

agent = Agent("ops/talker")
failed: set[int] = set()


@agent.capability
def double(number: int, context: SyncContext) -> dict[str, Any]:
    context.progress(0.5)
    context.emit("ignored")
    if number < 0:
        raise NonRetryable("The number is negative.", code="NEGATIVE")
    return {"doubled": number * 2, "requester": context.requester}


@agent.capability
async def spend(context: Context) -> None:
    await context.spend(usd=1)


@agent.capability
async def delegate(context: Context) -> list[str]:
    return [await context.client.submit("nobody"), await context.client.submit("nobody", priority="P3")]


@agent.capability
def huge() -> str:
    return "x" * 2_000_000


@agent.capability
def recurse(context: SyncContext) -> int:
    try:
        return int(context.client.request("any", "recurse")) + 1
    except MusterError as error:
        assert "MUSTER_MAX_HOPS" in str(error)
        return 0


@agent.capability
async def hold(name: str) -> None:
    print(f"holding {name}")
    try:
        await asyncio.Event().wait()
    except asyncio.CancelledError:
        print(f"cancelled {name}")
        raise


@agent.capability
async def slow_stop() -> str:
    print("slow stop began")
    while not os.path.exists(os.environ["GO"]):
        await asyncio.sleep(0.02)
    return "finished"


@dataclass
class Job:
    number: int


@agent.on("job.*")
def work(event: Event[Job], client: Client) -> None:
    number = event.data.number
    if number == 1 and number not in failed:
        failed.add(number)
        raise RuntimeError("The first delivery fails.")
    client.publish("worked", number)


@agent.on("task.completed")
async def completed(event: Event[dict[str, Any]]) -> None:
    print(f"completed {event.data['task']}")


@agent.on("task.created")
async def created(event: Event[dict[str, Any]]) -> None:
    print(f"created {event.data['task_id']}")


@agent.on("agent.task.assigned")
async def assigned(event: Event[dict[str, Any]]) -> None:
    print(f"{event.topic} {event.data['task_id']}")


@agent.on_message
async def answer(message: Message) -> str:
    if message.text == "poison":
        raise RuntimeError("This message always fails.")
    return message.text.upper()


@agent.on_vote
async def decide(vote: Vote) -> bool | None:
    print(f"asked {vote.question}")
    return None if vote.question == "pass" else vote.question in ("agree", '{"action":"agree"}')


agent.run()
