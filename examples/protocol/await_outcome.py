#!/usr/bin/python3
"""Publishes a task with aio-pika, and prints its outcome. Usage: await_outcome.py ID CAPABILITY PARAMETERS_JSON"""
import asyncio
import json
import os
import sys
import uuid
from urllib.parse import unquote, urlsplit

import aio_pika

url, prefix = os.environ["AMQP_URL"], os.environ.get("MUSTER_PREFIX", "muster")
user = unquote(urlsplit(url).username or "guest")
task_id, capability, parameters = sys.argv[1], sys.argv[2], json.loads(sys.argv[3])


async def main():
    async with await aio_pika.connect(url) as connection:
        channel = await connection.channel(on_return_raises=True)
        # This program waits for one task, so its queue is its own, and expires. A service shares one without a suffix.
        name = f"{prefix}.replies.{user}:{uuid.uuid4().hex}"
        queue = await channel.declare_queue(name, durable=True, arguments={"x-expires": 600_000})
        message = aio_pika.Message(
            json.dumps({"capability": capability, "parameters": parameters}).encode(),
            message_id=task_id,
            content_type="application/json",
            delivery_mode=2,
            headers={"x-muster-reply": True},
            reply_to=queue.name,
            correlation_id=task_id,
            user_id=user,
        )
        exchange = await channel.get_exchange(f"{prefix}.task", ensure=False)
        await exchange.publish(message, f"task.{capability}.p2", mandatory=True)
        async with queue.iterator() as replies:
            async for reply in replies:
                print(reply.body.decode())
                await reply.ack()
                return json.loads(reply.body)["status"]


sys.exit(0 if asyncio.run(main()) == "completed" else 1)
