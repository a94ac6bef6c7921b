"""Generated programs give the same result on Muster as with LangGraph alone, and have no additional effect.

On Muster, the task is suspended at every question and every call of another agent, and a failed attempt is retried.
Without Muster, the other agent is a function. Its failures are switched off, since LangGraph would not retry them.
"""

import operator
import os
import random
import threading
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Annotated, Any

from langchain.agents import create_agent
from langchain.agents.middleware import (
    HumanInTheLoopMiddleware,
    ModelCallLimitMiddleware,
    ToolCallLimitMiddleware,
    before_model,
    wrap_model_call,
    wrap_tool_call,
)
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from langchain_core.tools import StructuredTool
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.errors import GraphRecursionError
from langgraph.func import entrypoint, task
from langgraph.graph import END, START, MessagesState, StateGraph
from langgraph.managed import RemainingSteps
from langgraph.prebuilt import ToolNode, tools_condition
from langgraph.types import Command, Send, interrupt
from typing_extensions import TypedDict

from muster import Agent, Flow, Retry, TaskFailed
from muster._json import plain
from muster.langgraph import ask_sync, graph_capability, sync_task_context
from muster.testing import World

SEED = int(os.environ.get("MUSTER_TEST_SEED", "1"))
PROGRAMS = 14
KINDS = ("works", "works", "fails", "asks", "waits")


@dataclass
class Outside:
    """What one run of a program does to the world."""

    is_muster: bool
    effects: list[str] = field(default_factory=list)
    failed: set[str] = field(default_factory=set)
    failure: threading.Event = field(default_factory=threading.Event)

    def act(self, kind: str, name: str) -> str:
        """The effect comes last, because LangGraph restarts a node that has failed or asked."""
        result = name
        if kind == "fails" and self.is_muster and name not in self.failed:
            self.failed.add(name)
            self.failure.set()
            raise ConnectionError(name)
        if kind == "outlasts" and self.is_muster:
            assert self.failure.wait(30)
            # A round trip, during which the failure would end the attempt.
            sync_task_context().progress(0.5)
        if kind == "asks":
            result = f"{name}={interrupt(name)}"
        if kind == "waits":
            result = ask_sync("shout", {"text": name}) if self.is_muster else name.upper()
        self.effects.append(name)
        return result


def answer_to(question: Any) -> Any:
    return {"decisions": [{"type": "approve"} for _ in question["action_requests"]]} if type(question) is dict else "ok"


class Public(TypedDict, total=False):
    log: Annotated[list[str], operator.add]


class State(Public, total=False):
    secret: str
    rounds: int
    left: RemainingSteps


def kinds_of(chance: random.Random) -> list[str]:
    """For the branches of one step."""
    if chance.random() < 0.3:
        return chance.sample(["outlasts", "fails", "works"], 3)
    return chance.choices(KINDS, k=chance.randint(1, 3))


def a_graph(chance: random.Random, outside: Outside, path: str = "") -> Any:
    def acting(kind: str, name: str) -> Any:
        return lambda state: {"log": [outside.act(kind, name), str(state["left"])], "secret": name}

    def quiet(node: Any) -> Any:
        return lambda state: {"log": node(state)["log"]}

    graph: Any = StateGraph(State, output_schema=Public if path or chance.random() < 0.5 else None)
    last = START
    for step in range(1 if path else 2):
        name, shape = f"{path}s{step}", chance.choice(["parallel", "send", "loop"] + ["subgraph"] * (not path))
        kinds = kinds_of(chance)
        graph.add_node(join := f"{name}-join", acting("works", join))
        if shape == "parallel":
            for number, kind in enumerate(kinds):
                graph.add_node(f"{name}-{number}", quiet(acting(kind, f"{name}-{number}")))
                graph.add_edge(last, f"{name}-{number}").add_edge(f"{name}-{number}", join)
        elif shape == "send":
            sends = [Send(name, (kind, f"{name}-{number}")) for number, kind in enumerate(kinds)]
            graph.add_node(name, lambda sent: {"log": [outside.act(*sent)]}).add_edge(name, join)
            graph.add_conditional_edges(last, lambda _, sends=sends: sends)
        elif shape == "loop":
            graph.add_node(name, looping(outside, chance.choice(KINDS), name, join)).add_edge(last, name)
        else:
            inner = a_graph(chance, outside, f"{name}-")
            graph.add_node(name, chance.choice([inner, invoking(inner)])).add_edge(last, name).add_edge(name, join)
        last = join
    return graph.add_edge(last, END).compile()


def invoking(graph: Any) -> Any:
    return lambda state: graph.invoke(state)


def looping(outside: Outside, kind: str, name: str, after: str) -> Callable[[State], Any]:
    def node(state: State) -> Any:
        rounds = state.get("rounds", 0) + 1
        update = {"rounds": rounds % 2, "log": [outside.act(kind, f"{name}-{rounds}"), str(state["left"])]}
        return Command(update=update, goto=name if rounds < 2 else after)

    return node


class Scripted(BaseChatModel):
    rounds: list[list[str]]

    @property
    def _llm_type(self) -> str:
        return "scripted"

    def bind_tools(self, *_: Any, **__: Any) -> Any:
        return self

    def _generate(self, messages: Any, *_: Any, **__: Any) -> ChatResult:
        done = sum(message.type == "ai" for message in messages)
        kinds = self.rounds[done] if done < len(self.rounds) else []
        calls = [{"name": kind, "args": {"name": f"{done}-{n}"}, "id": f"{done}-{n}"} for n, kind in enumerate(kinds)]
        return ChatResult(generations=[ChatGeneration(message=AIMessage(f"round {done}", tool_calls=calls))])


def tools_of(outside: Outside) -> list[Any]:
    def tool_of(kind: str) -> Any:
        def call(name: str) -> str:
            return outside.act(kind, name)

        return StructuredTool.from_function(call, name=kind, description=kind)

    return [tool_of(kind) for kind in {*KINDS, "outlasts"}]


def an_agent(chance: random.Random, outside: Outside) -> Any:
    def audits(state: Any, runtime: Any) -> None:
        outside.act("waits" if len(state["messages"]) == 1 else "works", f"audit {len(state['messages'])}")

    middleware: list[Any] = [
        wrap_tool_call(name="tools")(lambda request, proceed: proceed(request)),
        wrap_model_call(name="model")(lambda request, proceed: proceed(request)),
        before_model(audits),
        ModelCallLimitMiddleware(run_limit=2),
        ToolCallLimitMiddleware(tool_name="works", run_limit=1),
        HumanInTheLoopMiddleware({"works": True}),
    ]
    model = Scripted(rounds=[kinds_of(chance) for _ in range(2)])
    return create_agent(model, tools_of(outside), middleware=chance.sample(middleware, 3))


def a_tool_loop(chance: random.Random, outside: Outside) -> Any:
    model = Scripted(rounds=[[*kinds_of(chance), "works"]])
    # LangGraph alone gives the answers of one node to whichever of its tools asks first.
    model.rounds[0] = [
        kind for n, kind in enumerate(model.rounds[0]) if kind != "asks" or kind not in model.rounds[0][:n]
    ]
    graph: Any = StateGraph(MessagesState).add_node("tools", ToolNode(tools_of(outside)))
    graph.add_node("model", lambda state: {"messages": [model.invoke(state["messages"])]})
    inner = graph.add_edge(START, "model").add_conditional_edges("model", tools_condition).add_edge("tools", "model")
    outer: Any = StateGraph(MessagesState).add_node("inner", invoking(inner.compile())).add_edge(START, "inner")
    return chance.choice([inner, outer]).compile()


def an_entrypoint(chance: random.Random, outside: Outside) -> Any:
    rounds = [kinds_of(chance) for _ in range(2)]

    @task
    def act(kind: str, name: str) -> str:
        return outside.act(kind, name)

    @entrypoint()
    def program(given: Any) -> Any:
        started = ([act(kind, f"{step}-{n}") for n, kind in enumerate(kinds)] for step, kinds in enumerate(rounds))
        return [[future.result() for future in futures] for futures in started]

    return program


def program_of(number: int, outside: Outside) -> tuple[Any, Any, Any]:
    """The graph, its input and its config."""
    chance = random.Random(f"{SEED}/{number}")
    build = [a_graph, an_agent, a_graph, a_tool_loop, a_graph, an_agent, an_entrypoint][number % 7]
    config = {"recursion_limit": chance.choice([3, 4, 25])} if build is a_graph else {}
    return build(chance, outside), {"messages": [["user", "Hello"]], "log": []}, config


def comparable(result: Any) -> Any:
    if isinstance(result, dict) and "messages" in result:
        return {**result, "messages": [[message["type"], message["content"]] for message in result["messages"]]}
    return result


def alone(graph: Any, input: Any, config: Any) -> Any:
    graph = graph.copy({"checkpointer": InMemorySaver()})
    try:
        while True:
            result = graph.invoke(input, {**config, "configurable": {"thread_id": "1"}})
            if not (isinstance(result, dict) and "__interrupt__" in result):
                return comparable(plain(result))
            input = Command(resume={each.id: answer_to(each.value) for each in result["__interrupt__"]})
    except GraphRecursionError:
        return "GraphRecursionError"


def finish(world: World, tasks: list[str]) -> list[Any]:
    def has_ended() -> bool:
        statuses = {task: world.client.task(task)["status"] for task in tasks}
        for asked in world.client.approvals():
            if statuses[asked.task] == "suspended":
                is_about_tools = "action_requests" in str(asked.question)
                world.client.approve(asked.task, key=asked.key, note=None if is_about_tools else "ok")
        return set(statuses.values()) <= {"completed", "dead"}

    def outcome(task: str) -> Any:
        try:
            return comparable(world.client.result(task))
        except TaskFailed:
            return world.client.task(task)["error"]["code"]

    world.until(has_ended, timeout=120)
    return [outcome(task) for task in tasks]


def test_programs_give_the_same_results_and_no_additional_effects(muster_world: World) -> None:
    agent = Agent("programs", concurrency=100)

    @agent.workflow
    async def shout(flow: Flow, text: str) -> str:
        await flow.sleep("work", 60)
        return text.upper()

    outsides, inputs = [Outside(is_muster=True) for _ in range(PROGRAMS)], []
    for number, outside in enumerate(outsides):
        graph, input, config = program_of(number, outside)
        graph_capability(agent, f"p{number}", graph, config=config, retry=Retry(max_attempts=9), breaker=False)
        inputs.append(input)
    muster_world.start(agent)
    results = finish(muster_world, [muster_world.client.submit(f"p{n}", input) for n, input in enumerate(inputs)])

    differences = []
    for number, (result, outside) in enumerate(zip(results, outsides, strict=True)):
        expected = alone(*program_of(number, oracle := Outside(is_muster=False)))
        # LangGraph alone repeats the tools of a ToolNode in which another tool has asked.
        if (result, Counter(outside.effects)) != (expected, Counter(set(oracle.effects))):
            differences.append((number, result, expected, sorted(outside.effects), sorted(oracle.effects)))
    assert differences == []
