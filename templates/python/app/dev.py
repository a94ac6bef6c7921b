"""`npm run dev`: starts the agent, and submits one ticket. Without servers, it starts a Muster in memory."""

import os
import signal
import sys
from contextlib import ExitStack, suppress

from muster import Client
from muster.errors import InvalidConfig
from muster.testing import Server, World

from .agent import helpdesk
from .tickets import Answer, Ticket


def connect(stack: ExitStack) -> Client:
    try:
        return stack.enter_context(Client())
    except InvalidConfig:
        if os.environ.get("MUSTER_API_URL"):
            raise
    print("In memory: state is lost on exit. To keep it, run `npx muster up` or set MUSTER_API_URL.", file=sys.stderr)
    world = stack.enter_context(World(stack.enter_context(Server())))
    return world.client


with suppress(KeyboardInterrupt), ExitStack() as stack:
    client = connect(stack)
    stack.enter_context(helpdesk)
    task = client.submit("answer_ticket", Ticket("ann", "My lamp arrived broken.", refund_usd=25))
    print("Result:", client.result(task, Answer))
    print("The agent is running. Press Ctrl-C to stop it.")
    signal.pause()
