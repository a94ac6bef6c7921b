"""A LangChain agent that keeps a conversation (docs/integrations/python-langgraph.md)."""

from desk import MAX_TOKENS, call_bank, client_options, instructions
from langchain.agents import create_agent
from langchain.agents.middleware import HumanInTheLoopMiddleware
from langchain.tools import ToolRuntime, tool
from langchain_openai import ChatOpenAI

from muster.langgraph import graph_capability


def offer(agent, setup):
    def bank_tool(name):
        @tool(name, description=name)
        def call(runtime: ToolRuntime, customer: str, account: str = "", usd: int = 0) -> str:
            return call_bank(setup, name, runtime.tool_call_id, customer=customer, account=account, usd=usd)

        return call

    graph = create_agent(
        ChatOpenAI(model="gpt-4o", max_tokens=MAX_TOKENS, stream_usage=True, **client_options(setup)),
        [bank_tool(name) for name in ("credit", "look_up", "refund", "track")],
        system_prompt=instructions(setup),
        middleware=[HumanInTheLoopMiddleware({"refund": True})],
    )
    # The threads of both customers have the same names.
    graph_capability(agent, "desk", graph, thread=lambda ticket: ticket["name"])
