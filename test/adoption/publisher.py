"""Publishes tasks with aio-pika, and prints their outcomes by correlation id. Usage: publisher.py COUNT

It publishes half of the tasks, waits for a line of input, and publishes the rest.
"""

import asyncio
import json
import os
import sys
from urllib.parse import unquote, urlsplit

import aio_pika

url, prefix, count = os.environ["AMQP_URL"], os.environ["MUSTER_PREFIX"], int(sys.argv[1])
user = unquote(urlsplit(url).username)


async def main():
    async with await aio_pika.connect(url) as connection:
        channel = await connection.channel(on_return_raises=True)
        queue = await channel.declare_queue(f"{prefix}.replies.{user}", durable=True)
        exchange = await channel.get_exchange(f"{prefix}.task", ensure=False)
        for n in range(count):
            if n == count // 2:
                print("half", flush=True)
                await asyncio.to_thread(sys.stdin.readline)
            # aio-pika adds a random message_id.
            message = aio_pika.Message(
                json.dumps({"id": f"answer-{n}", "capability": "answer", "parameters": {"n": n}}).encode(),
                delivery_mode=2,
                headers={"x-muster-reply": True},
                reply_to=queue.name,
                correlation_id=f"question-{n}",
                user_id=user,
            )
            await exchange.publish(message, "task.answer.p2")
        outcomes = {}
        async with queue.iterator() as replies:
            async for reply in replies:
                outcome = json.loads(reply.body)
                first = outcomes.setdefault(reply.correlation_id, outcome)
                assert first["status"] == outcome["status"], (first, outcome)
                await reply.ack()
                if len(outcomes) == count:
                    break
        print(json.dumps(outcomes))


asyncio.run(main())
