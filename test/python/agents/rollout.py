"""Widens the pattern of a listener while a replica of the earlier release runs. Prints what each release has got."""

import asyncio
import json
import sys

from muster import Agent, Event, Retry

GROUP = sys.argv[1] or None
heard = {"rollout.paid": [], "rollout.*": []}


async def main():
    paid, done = asyncio.Event(), asyncio.Event()

    def release(pattern):
        agent = Agent("billing")

        @agent.on(pattern, group=GROUP, retry=Retry(max_attempts=1))
        async def book(event: Event[int]) -> None:
            heard[pattern].append(event.data)
            paid.set()
            if sum(map(len, heard.values())) == 7:
                done.set()

        return agent

    async with release("rollout.paid") as old:
        # The events arrive while only the earlier release can claim them.
        async with release("rollout.*"):
            pass
        for n in range(6):
            await old.client.publish("rollout.refunded", n)
        # This one is behind the others in the queue.
        await old.client.publish("rollout.paid", 6)
        await paid.wait()
    async with release("rollout.*"):
        await done.wait()
    print(json.dumps([sorted(numbers) for numbers in heard.values()]))


asyncio.run(main())
