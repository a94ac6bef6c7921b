"""The effects of the Python scenarios, which the agent prints as JSON. Its argument is 'release' or 'current'."""

import asyncio
import json
import os
import sys


def effect(scenario: str, name: str) -> str:
    os.write(1, f"{json.dumps({'scenario': scenario, 'name': name})}\n".encode())
    return f"{name} done"


async def hangs(scenario: str, name: str) -> str:
    """Before the upgrade, runs until the process is killed. Afterwards it is effect()."""
    result = effect(scenario, name)
    if sys.argv[1] == "release":
        await asyncio.Event().wait()
    return result
