"""Calls the capability `greet` of agent.mjs with the official A2A client, version 1.x. Usage: a2a_client.py API_URL"""

import asyncio
import sys
from uuid import uuid4

from a2a.client import ClientConfig, create_client
from a2a.types import (
    CancelTaskRequest,
    GetTaskRequest,
    ListTasksRequest,
    Message,
    Part,
    Role,
    SendMessageRequest,
    TaskState,
)


async def say(client, text, task_id=""):
    message = Message(message_id=str(uuid4()), role=Role.ROLE_USER, parts=[Part(text=text)], task_id=task_id)
    first, *_ = [event async for event in client.send_message(SendMessageRequest(message=message))]
    return await client.get_task(GetTaskRequest(id=first.task.id))


async def main():
    for streaming in (False, True):
        client = await create_client(f"{sys.argv[1]}/a2a/greet/", ClientConfig(streaming=streaming))
        asked = await say(client, "Ann")
        assert asked.status.state == TaskState.TASK_STATE_INPUT_REQUIRED, asked
        done = await say(client, "Dr", asked.id)
        assert done.artifacts[-1].parts[0].text == "Hello, Dr Ann", done
        cancelled = await client.cancel_task(CancelTaskRequest(id=(await say(client, "Bob")).id))
        assert cancelled.status.state == TaskState.TASK_STATE_CANCELED, cancelled
        assert done.id in [task.id for task in (await client.list_tasks(ListTasksRequest())).tasks]
        print(f"streaming={streaming}: question, answer, cancellation and list pass")


asyncio.run(main())
