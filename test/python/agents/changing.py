"""Runs the programs of changes/fleet.ts. Another file in PROGRAMS stands for a deployment of changed code."""

import asyncio
import json
import os
from pathlib import Path
from typing import Any

from muster import Agent, Flow

code = json.loads(Path(os.environ["PROGRAMS"]).read_text())
agent = Agent("changing", concurrency=100)


def note(id: str, name: str) -> str:
    with open(os.environ["EFFECTS"], "a") as file:
        file.write(json.dumps([id, name]) + "\n")
    return name


@agent.capability
def work(id: str, name: str) -> str:
    return note(id, name)


async def act(id: str, name: str, node: dict[str, Any]) -> str:
    note(id, name)
    await asyncio.sleep(node.get("seconds", 0))
    if node.get("fails"):
        raise RuntimeError(f"{name} is broken")
    return name


async def run(flow: Flow, nodes: list[dict[str, Any]], path: str) -> None:
    for node in nodes:
        kind, name, blocks = node["kind"], node.get("name", "") + path, node.get("blocks", [])
        if "ifPatched" in node and flow.patched(node.get("patch", node["name"])) != node["ifPatched"]:
            continue
        if kind == "all":
            await asyncio.gather(*(run(flow, block, path) for block in blocks))
        elif kind == "loop":
            for round in range(1, node.get("rounds", 3) + 1):
                await run(flow, blocks[0], f"{path}.{round}")
        elif kind == "lock":
            async with flow.lock(f"test:{flow.id}-{name}"):
                await run(flow, blocks[0], path)
        elif kind == "limit":
            await asyncio.wait_for(run(flow, blocks[0], path), 3600)
        elif kind == "step":
            undo = (lambda done: note(flow.id, f"undo {done}")) if node.get("undo") else None
            await flow.step(name, act, flow.id, name, node, undo=undo)
        elif kind == "task":
            await flow.task(name, "work", {"id": flow.id, "name": name})
        elif kind == "sleep":
            await flow.sleep(name, 0.01)
        elif kind == "timer":
            await asyncio.sleep(node.get("seconds", 0.01))
        elif kind == "event":
            await flow.wait_for(name)
        elif kind == "approval":
            await flow.approve(name, node.get("question", "Continue?"))
        else:
            raise RuntimeError(f"{name} is wrong")


@agent.workflow(strict=code["strict"], version=code["version"])
async def program(index: int, flow: Flow, /) -> None:
    await run(flow, code["programs"][index], "")


agent.run()
