"""The Pydantic AI code of the scenarios in python-ai.ts."""

from pydantic_ai import Agent
from pydantic_ai.messages import ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.usage import RequestUsage
from python_effects import effect, hangs

import muster
from muster.pydantic_ai import MusterDurability, idempotency_key


def reply(messages, info) -> ModelResponse:
    """The prompt is 'SCENARIO: TOOL TOOL+TOOL'. Calls these tools, with '+' in parallel, and quotes their results."""
    parts = [part for message in messages for part in message.parts]
    scenario, rounds = parts[0].content.split(":")
    done = sum(message.kind == "response" for message in messages)
    effect(scenario, f"round {done + 1}")
    if remaining := rounds.split()[done:]:
        args = {"scenario": scenario, "order": 7}
        answer = [ToolCallPart(name, args, f"call_{name}") for name in remaining[0].split("+")]
    else:
        answer = [TextPart(", ".join(part.content for part in parts if part.part_kind == "tool-return"))]
    return ModelResponse(answer, usage=RequestUsage(input_tokens=80, output_tokens=20))


assistant = Agent(
    FunctionModel(reply, model_name="clerk"),
    name="assistant",
    instructions="You handle complaints.",
    capabilities=[MusterDurability(prices={"clerk": {"input": 100, "output": 100}})],
)


@assistant.tool_plain
def look_up(scenario: str, order: int) -> str:
    return effect(scenario, "look_up")


@assistant.tool_plain
def notify(scenario: str, order: int) -> str:
    return effect(scenario, "notify")


@assistant.tool_plain(requires_approval=True)
def refund(scenario: str, order: int) -> str:
    return effect(scenario, f"refund {order}")


@assistant.tool_plain
async def book(scenario: str, order: int) -> str:
    effect(scenario, f"key {idempotency_key()}")
    return await hangs(scenario, "book")


def offer_assistant(agent: muster.Agent) -> None:
    @agent.workflow
    async def python_ai_flow(prompt: str) -> str:
        return (await assistant.run(prompt)).output

    @agent.capability
    async def python_ai_handler(prompt: str) -> str:
        return (await assistant.run(prompt)).output
