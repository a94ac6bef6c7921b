"""A Pydantic AI agent in a workflow (docs/integrations/python-pydantic-ai.md)."""

from desk import MAX_TOKENS, call_bank, client_options, instructions
from openai import AsyncOpenAI
from pydantic_ai import Agent, Tool
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

from muster.pydantic_ai import MusterDurability, idempotency_key


def offer(agent, setup):
    def bank_tool(name):
        def call(customer: str, account: str = "", usd: int = 0) -> str:
            return call_bank(setup, name, idempotency_key(), customer=customer, account=account, usd=usd)

        return Tool(call, name=name, requires_approval=name == "refund")

    assistant = Agent(
        OpenAIChatModel("gpt-4o", provider=OpenAIProvider(openai_client=AsyncOpenAI(**client_options(setup)))),
        name="clerk",
        instructions=instructions(setup),
        model_settings={"max_tokens": MAX_TOKENS},
        tools=[bank_tool(name) for name in ("credit", "look_up", "refund", "track")],
        capabilities=[MusterDurability(key="answer")],
    )

    @agent.workflow
    async def desk(request: str) -> str:
        return (await assistant.run(request)).output
