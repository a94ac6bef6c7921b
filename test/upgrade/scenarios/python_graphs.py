"""The LangGraph code of the scenarios in python-graphs.ts."""

import operator
from typing import Annotated, Any, TypedDict

from langchain.agents import create_agent
from langchain.agents.middleware import HumanInTheLoopMiddleware
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from langgraph.graph import START, StateGraph
from langgraph.types import interrupt
from python_effects import effect, hangs

from muster import Agent
from muster.langgraph import MusterSaver, ask, graph_capability, task_context


class State(TypedDict, total=False):
    scenario: str
    log: Annotated[list[Any], operator.add]


def first(state: State) -> State:
    return {"log": [effect(state["scenario"], "first")]}


async def title(state: State) -> State:
    drafted = await task_context().once("draft", effect, state["scenario"], "draft")
    return {"log": [drafted, interrupt("What is the title?")]}


async def delegate(state: State) -> State:
    scenario = state["scenario"]
    return {"log": [await ask("work", {"scenario": scenario, "name": "child"}), await hangs(scenario, "delegate")]}


def last(state: State) -> State:
    return {"log": [effect(state["scenario"], "last")]}


def starting_with_first(*nodes: Any) -> StateGraph:
    return StateGraph(State).add_sequence([first, *nodes]).add_edge(START, "first")


class Clerk(BaseChatModel):
    """A message is 'SCENARIO: TOOL TOOL'. Calls these tools, and then quotes all tool results of the conversation."""

    model: str = "clerk"

    @property
    def _llm_type(self) -> str:
        return "scripted"

    def bind_tools(self, tools, **options):
        return self

    def _generate(self, messages, stop=None, run_manager=None, **options):
        at = max(i for i, message in enumerate(messages) if message.type == "human")
        scenario, tools = messages[at].content.split(":")
        effect(scenario, "model")
        results = [message.content for message in messages if message.type == "tool"]
        remaining = tools.split()[sum(message.type == "tool" for message in messages[at:]) :]
        args = {"scenario": scenario, "order": 7}
        answer = AIMessage(
            "" if remaining else ", ".join(results),
            tool_calls=[{"name": name, "args": args, "id": f"call_{len(results)}"} for name in remaining[:1]],
            usage_metadata={"input_tokens": 80, "output_tokens": 20, "total_tokens": 100},
        )
        return ChatResult(generations=[ChatGeneration(message=answer)])


def look_up(scenario: str, order: int) -> str:
    """Finds an order."""
    return effect(scenario, "look_up")


def refund(scenario: str, order: int) -> str:
    """Refunds an order."""
    return effect(scenario, f"refund {order}")


def offer_graphs(agent: Agent) -> None:
    graph_capability(agent, "python_interrupt", starting_with_first(title, last))
    graph_capability(agent, "python_ask", starting_with_first(delegate, last))
    graph_capability(
        agent,
        "python_chat",
        create_agent(Clerk(), [look_up, refund], middleware=[HumanInTheLoopMiddleware({"refund": True})]),
        thread=lambda input: input["user"],
        prices={"clerk": {"input": 100, "output": 100}},
    )

    @agent.capability
    async def python_saver(scenario: str, name: str) -> Any:
        graph = starting_with_first().compile(checkpointer=MusterSaver())
        state = await graph.ainvoke({"scenario": scenario, "log": [name]}, {"configurable": {"thread_id": "own"}})
        return state["log"]
