"""Runs the programs of durable/program.ts as a workflow or as a handler, and prints what its code does."""

import asyncio
import json
import os
from collections import Counter
from typing import Any

from muster import Agent, Context, Flow, Retry, WaitTimeout

agent = Agent("interpreter", concurrency=50)
failures: Counter[str] = Counter()


class Broken(Exception):
    pass


class Interpreter:
    def __init__(self, context: Context, flow: Flow | None) -> None:
        self.context, self.flow = context, flow
        self.id = flow.id if flow else context.id
        self.order: list[str] = []

    def report(self, what: str, value: object) -> None:
        print(json.dumps({"id": self.id, "what": what, "value": value}), flush=True)

    async def code(self, node: dict[str, Any]) -> str:
        name, key = node["name"], self.context.idempotency_key
        self.report("run", name)
        self.report("key", key)
        if node.get("emits"):
            await self.context.emit(name)
        await asyncio.sleep(3600 if node.get("hangs") and os.environ.get("HANG") else node.get("ms", 0) / 1000)
        failures[key] += 1
        if failures[key] <= node.get("fails", 0):
            raise Broken(f"{name} is broken")
        return str(name)

    async def run(self, node: dict[str, Any]) -> Any:
        op, parts = node["op"], node.get("of", [])
        if op == "seq":
            return [await self.run(each) for each in parts]
        if op == "all":
            return await asyncio.gather(*map(self.run, parts))
        if op == "race":
            tasks = [asyncio.create_task(self.run(each)) for each in parts]
            return (await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED))[0].pop().result()
        if op == "try":
            try:
                return await self.run(parts[0])
            except Broken:
                return await self.run(parts[1])
        if op == "lock":
            async with self.context.lock(node["name"]):
                return await self.run(parts[0])
        result = await self.leaf(node)
        self.order.append(node["name"])
        self.report("order", self.order)
        return result

    async def leaf(self, node: dict[str, Any]) -> Any:
        op, name, flow, context = node["op"], node["name"], self.flow, self.context
        timeout = node["ms"] / 1000 if "ms" in node else None
        undo = (lambda result: self.report("undo", result)) if node.get("undo") else None
        capability, input = node.get("capability", "echo"), node.get("input", name)
        if op == "throw":
            raise Broken(name)
        if op == "sleep":
            await (flow or context).sleep(name, node["ms"] / 1000)
            return name
        if op == "approval":
            return (await (flow or context).approve(name, f"Do {name}?", timeout=timeout)).outcome
        if op == "handoff":
            return (await context.hand_off(name, reason="Not mine", ask=node.get("ask", False))).reason
        if op == "map":
            inputs = [f"{name} {i + 1}" for i in range(node["count"])]
            return await (flow.map if flow else context.subtasks)(name, "echo", inputs)
        if flow is None:
            return await (context.once(name, self.code, node) if op == "step" else context.subtask(name, capability, input))
        if op == "step":
            retry = Retry(max_attempts=node["attempts"], base=0.02) if "attempts" in node else None
            return await flow.step(name, self.code, node, retry=retry, undo=undo)
        if op == "spend":
            await flow.step(name, lambda: context.spend(usd=1))
            return name
        if op == "task":
            return await flow.task(name, capability, input, undo=undo)
        if op == "update":
            return await flow.update(name, last=name)
        try:
            return await (flow.wait_for if op == "event" else flow.receive)(name, timeout=timeout)
        except WaitTimeout:
            return "expired"


@agent.workflow
async def program(node: dict[str, Any], flow: Flow) -> Any:
    return await Interpreter(flow.context, flow).run(node)


@agent.capability
async def handler(node: dict[str, Any], context: Context) -> Any:
    return await Interpreter(context, None).run(node)


agent.run()
