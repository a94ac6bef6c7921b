"""The agent of test/python/pydantic-ai. It builds its agents from the file DEPLOYMENT in every attempt, so that a test
can deploy other code without a restart. Tools append their calls to the file EFFECTS.
"""

import asyncio
import json
import os
import signal
import sys
from pathlib import Path
from typing import Any

from pydantic import BaseModel
from pydantic_ai import Agent, ApprovalRequired, FunctionToolset, ModelRetry, RunContext, Tool
from pydantic_ai.capabilities import ModelFallback
from pydantic_ai.exceptions import ModelHTTPError
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

import muster
from muster.pydantic_ai import MusterDurability, idempotency_key

EFFECTS = Path(os.environ["EFFECTS"])
provider = OpenAIProvider(base_url=os.environ["MODEL_URL"], api_key="sesame")
large = OpenAIChatModel("gpt-4o", provider=provider)
# ModelFallback closes the client of its provider after a run.
small = OpenAIChatModel("gpt-4o-mini", provider=OpenAIProvider(base_url=os.environ["MODEL_URL"], api_key="sesame"))


def effect(tool: str, argument: object) -> None:
    line = json.dumps({"tool": tool, "argument": argument, "key": idempotency_key()})
    is_first = line not in EFFECTS.read_text()
    with EFFECTS.open("a") as file:
        print(line, file=file)
    if is_first and "CRASHES" in os.environ:
        os.kill(os.getpid(), signal.SIGKILL)


def search(query: str) -> dict[str, int]:
    effect("search", query)
    return {"900": 2**63 - 1, "17": len(query)}


async def refund(usd: int) -> str:
    effect("refund", usd)
    return f"refunded {usd}"


async def transfer(ctx: RunContext[Any], usd: int) -> str:
    if usd > 100 and not ctx.tool_call_approved:
        raise ApprovalRequired
    effect("transfer", usd)
    return f"sent {usd}"


async def picky(number: int) -> str:
    effect("picky", number)
    if number < 0:
        raise ModelRetry("The number must be positive.")
    return "fine"


async def flaky() -> str:
    effect("flaky", None)
    if EFFECTS.read_text().count('"flaky"') == 1:
        raise ConnectionError("Try again.")
    return "recovered"


async def slow() -> str:
    """Outlasts the next model call of a run that searches."""
    effect("slow", "began")
    while '"search"' not in EFFECTS.read_text():
        await asyncio.sleep(0.01)
    await asyncio.sleep(0.5)
    effect("slow", "ended")
    return "late"


async def opaque() -> Any:
    effect("opaque", None)
    return object()


async def delegate(prompt: str) -> str:
    return (await build().run(prompt)).output


async def share(ctx: RunContext[Any], prompt: str) -> str:
    return (await build().run(prompt, usage=ctx.usage)).output


class Rating(BaseModel):
    stars: int


def deployment() -> dict[str, Any]:
    return json.loads(Path(os.environ["DEPLOYMENT"]).read_text())


def build(**spec: Any) -> Agent[Any, Any]:
    tools = [
        Tool(search, name=spec.get("search_name", "search")),
        Tool(refund, requires_approval=spec.get("guards_refund", True)),
        Tool(transfer),
        Tool(picky),
        Tool(opaque),
        Tool(flaky),
        Tool(slow),
        Tool(delegate),
        Tool(share),
        Tool(delegate, name="delegate_durably", durable=False),
    ]
    toolsets = []
    if spec.get("mcp"):
        from pydantic_ai.mcp import MCPToolset

        toolsets.append(MCPToolset(Path(__file__).with_name("mcp_server.py"), id="files"))
    fallback = spec.get("fallback")
    retry = None if fallback else muster.Retry(base=0.01)
    durability = MusterDurability(retry=retry, models={"small": small}, **spec.get("options", {}))
    return Agent(
        FallbackModel(large, small)
        if fallback == "model"
        else OpenAIChatModel(spec.get("model", "gpt-4o"), provider=provider),
        instructions=spec.get("instructions"),
        output_type=Rating if spec.get("rates") else str,
        tools=tools,
        toolsets=toolsets,
        capabilities=[durability, *([ModelFallback("small")] if fallback == "capability" else [])],
    )


async def ask(spec: dict[str, Any], history: Any = None) -> Any:
    agent, prompt, how = build(**spec), spec["prompt"], spec.get("how")
    if how == "stream":
        async with agent.run_stream(prompt) as stream:
            return [text async for text in stream.stream_text()][-1]
    if how == "iter":
        async with agent.iter(prompt) as run:
            return [type(node).__name__ async for node in run]
    if how == "chat":
        first = await agent.run(prompt)
        return (await agent.run("And then?", message_history=first.all_messages())).output
    if how == "usage":
        usage = (await agent.run(prompt)).usage
        return [usage.requests, usage.total_tokens, usage.tool_calls]
    if how == "toolset":
        return (await agent.run(prompt, toolsets=[FunctionToolset([picky]).prefixed("extra")])).output
    try:
        return (await agent.run(prompt)).output
    except ModelHTTPError as error:
        if how != "catch":
            raise
        return error.status_code


def serve() -> None:
    agent = muster.Agent("assistant")

    @agent.workflow
    async def assist(flow: muster.Flow) -> Any:
        """An item is a run, a list of concurrent runs, or the name of another step."""
        results = []
        for item in deployment()["items"]:
            if item == "pause":
                await flow.wait_for("pause")
            elif item == "fail":
                raise muster.NonRetryable("Failed on purpose.")
            elif isinstance(item, str):
                await flow.step(item, effect, item, results[-1:], undo=lambda _: effect("undo", None))
            elif isinstance(item, list):
                results.append(await asyncio.gather(*map(ask, item)))
            else:
                results.append(await ask(item))
        return results

    @agent.capability
    async def handle() -> Any:
        return [await ask(item) for item in deployment()["items"]]

    @agent.capability
    def block() -> Any:
        return build().run_sync("Hello").output

    agent.run()


# A fork restarts the agent without importing the libraries again.
while "CRASHES" in os.environ and (child := os.fork()):
    print(f"child {child}")
    signal.signal(signal.SIGTERM, lambda *_: (os.kill(child, signal.SIGKILL), sys.exit()))
    os.waitpid(child, 0)
serve()
