"""LangGraph graphs as users write them. Each prints what it does, so that tests can count repeats."""

import asyncio
import json
import operator
import os
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from typing import Annotated, Any, TypedDict

from langchain.agents import create_agent
from langchain.agents.middleware import HumanInTheLoopMiddleware, ModelRetryMiddleware
from langchain_core.caches import InMemoryCache
from langchain_core.callbacks import BaseCallbackHandler
from langchain_openai import ChatOpenAI
from langgraph.channels import UntrackedValue
from langgraph.config import get_config
from langgraph.func import entrypoint, task
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.types import Command, RetryPolicy, Send, interrupt
from pydantic import BaseModel, field_validator

from muster import Agent, Flow, NonRetryable, Retry, SyncContext
from muster.langgraph import MusterSaver, ask, ask_sync, graph_capability, sync_task_context, task_context

agent = Agent("grapher", concurrency=50)
model = ChatOpenAI(model="gpt-4o", base_url=os.environ["MODEL_URL"], api_key="test", max_retries=0, stream_usage=True)
IS_DOOMED = "DOOMED" in os.environ
counts = Counter()


def did(what):
    """Returns how often this process has done it for the task."""
    key = (get_config()["configurable"]["thread_id"], what)
    counts[key] += 1
    sys.stdout.write(json.dumps(key) + "\n")
    return counts[key]


def hang():
    if IS_DOOMED:
        threading.Event().wait()


def offer(name, graph, **options):
    graph_capability(agent, name, graph, **{"retry": Retry(max_attempts=2, base=0.01), **options})


class Log(TypedDict):
    log: Annotated[list[Any], operator.add]


def sequence(*nodes, state=Log, **named):
    builder = StateGraph(state).add_sequence([*((node.__name__, node) for node in nodes), *named.items()])
    return builder.add_edge(START, nodes[0].__name__ if nodes else next(iter(named)))


def parallel(**nodes):
    builder = StateGraph(Log)
    for name, node in nodes.items():
        builder.add_node(name, node).add_edge(START, name)
    return builder


def logs(name, get=None):
    def node(state):
        did(name)
        return {"log": [name if get is None else get()]}

    return node


def lookup(number: int, hangs: bool = False) -> str:
    """Looks something up."""
    did(f"lookup {number}")
    if hangs:
        hang()
    return f"found {number}"


def pay(amount: int) -> str:
    """Pays."""
    did(f"pay {amount}")
    return f"paid {amount}"


offer("agent", create_agent(model, [lookup]), stream=True)
offer("quiet-agent", create_agent(model, [lookup]))
for mode in ("batched", "per_call"):
    reviewed = HumanInTheLoopMiddleware({"pay": True}, interrupt_mode=mode)
    offer(mode, create_agent(model, [pay], middleware=[reviewed]))


def calls_model(state):
    return {"log": [model.invoke("Hi").text]}


async def blocks_loop(state):
    return {"log": sequence(calls_model).compile().invoke({"log": []})["log"]}


async def narrates(state):
    await task_context().emit("heading ")
    await model.ainvoke("Hi", {"tags": ["nostream"]})
    await model.with_retry(wait_exponential_jitter=False).ainvoke("Hi")
    return {"log": [interrupt("Good?")]}


offer("blocking", sequence(calls_model, blocks_loop), stream=True)
offer("narrating", sequence(narrates), stream=True)


class Count(BaseModel):
    count: int


def parses(state):
    with suppress(Exception):
        model.model_copy(update={"max_tokens": 700}).with_structured_output(Count).invoke("Hi")


def detours(state, config):
    own = {"callbacks": [BaseCallbackHandler()]}
    model.invoke("Hi", own)
    (model | str).invoke("Hi", own)
    with ThreadPoolExecutor() as pool:
        pool.submit(model.invoke, "Hi", config).result()


def cached(state):
    remembering = model.model_copy(update={"cache": InMemoryCache()})
    for _ in range(3):
        remembering.invoke("Hi")


async def other_framework(state):
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    from muster.pydantic_ai import MusterDurability

    other = OpenAIChatModel("gpt-4o", provider=OpenAIProvider(base_url=os.environ["MODEL_URL"], api_key="test"))
    with suppress(Exception):
        await Agent(other, capabilities=[MusterDurability()]).run("Hi")


def forgives(state):
    try:
        return calls_model(state)
    except Exception:
        return {"log": ["forgiven"]}


async def forgives_on_loop(state):
    return sequence(forgives).compile().invoke({"log": []})


forgiving = create_agent(model, middleware=[ModelRetryMiddleware(initial_delay=0.01)])
offer("parsing", sequence(parses))
offer("parsing-stream", sequence(parses), stream=True)
offer("detours", sequence(detours))
offer("cached", sequence(cached))
offer("other-framework", sequence(before=logs("before"), other_framework=other_framework))
offer("forgiving", sequence(before=logs("before"), forgives=forgives))
offer("forgiving-on-loop", sequence(before=logs("before"), forgives=forgives_on_loop))
offer("forgiving-agent", forgiving)


@agent.capability
async def crowd() -> None:
    own = {"metadata": {"muster_prices": {"gpt-4o": {"input": 1000, "output": 0}}}}
    await asyncio.gather(*(model.ainvoke("Hi", own, max_tokens=1000) for _ in range(40)))


@agent.capability
def embeds(context: SyncContext) -> str:
    return context.once("reply", lambda: forgiving.invoke({"messages": ["Hi"]})["messages"][-1].text)


@agent.workflow
async def stepwise(flow: Flow) -> str:
    async def blocks():
        return model.invoke("Hi").text

    return await flow.step("threaded", lambda: model.invoke("Hi").text) + await flow.step("blocks", blocks)


def slow(state):
    did("slow")
    sync_task_context().emit("slow ")
    hang()
    return {"log": ["slow"]}


def quick(state):
    did("quick")
    sync_task_context().emit("quick ")
    return {"log": ["quick"]}


def item(number):
    did(f"item {number}")
    if number == 2:
        hang()
    return {"log": [number]}


offer("siblings", parallel(quick=quick, inner=sequence(first=logs("first"), slow=slow).compile()))
offer("fan", StateGraph(Log).add_node(item).add_conditional_edges(START, lambda _: [Send("item", n) for n in range(4)]))


@task
def double(number):
    did(f"double {number}")
    sync_task_context().emit(f"{number} ")
    if number == 2:
        hang()
    return 2 * number


@task
def confirm(total):
    return interrupt({"total": total})


@entrypoint()
def functional(given):
    total = sum(double(number).result() for number in range(4))
    return [total, confirm(total).result()] if given.get("confirms") else total


offer("functional", functional)


def typed():
    class Price(BaseModel):
        cents: int

        @field_validator("cents")
        @classmethod
        def in_cents(cls, amount):
            return amount * 100

    @dataclass
    class Order:
        price: Price
        sizes: tuple[int, ...]

    class State(MessagesState):
        order: Order
        seen: str

    class Result(BaseModel):
        seen: str

    def make(state):
        return {"order": Order(Price(cents=5), (1, 2**70)), "messages": [("ai", "Done")]}

    def look(state):
        interrupt("Continue?")
        return {"seen": f"{state['order']!r} {type(state['messages'][-1]).__name__}".replace("typed.<locals>.", "")}

    offer("typed", sequence(make, look, state=State), output=Result)


typed()


def twice(state):
    first, second = interrupt("First?"), interrupt("Second?", response_schema=bool)
    if did("after") == 1 and state["log"] == ["fails"]:
        raise ValueError("flaky")
    return {"log": [first, second, interrupt("Third?")]}


class Refund(BaseModel):
    amount: int

    @field_validator("amount")
    @classmethod
    def is_even(cls, amount):
        assert amount % 2 == 0
        return amount


offer("nested", sequence(before=logs("before"), inner=sequence(twice).compile()))
offer("both", parallel(a=logs("a", lambda: interrupt("A?")), b=logs("b", lambda: interrupt("B?")), c=logs("c")))
offer("refund", sequence(ask=logs("ask", lambda: interrupt("How much?", response_schema=Refund).amount)))
offer("hasty", sequence(ask=logs("ask", lambda: interrupt("Now?"))), approval_timeout=0.2)
offer(
    "hasty-refund",
    sequence(ask=logs("ask", lambda: interrupt("How much?", response_schema=Refund))),
    approval_timeout=0.2,
)


async def asks(state):
    did("asks")
    return {"log": [await ask("held", {"at": "async"})]}


def asks_then_interrupts(state):
    result = ask_sync("echo", {"at": time.time()})
    return {"log": [result, interrupt(result)]}


def distrusts(state):
    if (number := ask_sync("count")) < 4:
        raise ConnectionError("Too few")
    return {"log": [number]}


async def outlasts_linger(state):
    did("busy")
    await asyncio.sleep(2.5)
    return {"log": ["busy"]}


offer("asking", parallel(asks=asks, busy=outlasts_linger))
offer("reviewing", sequence(asks_then_interrupts))
retried = RetryPolicy(initial_interval=0.01, jitter=False, max_attempts=2)
offer("distrusting", StateGraph(Log).add_node(distrusts, retry_policy=retried).add_edge(START, "distrusts"))


def flaky(name):
    def node(state):
        if did(name) == 1:
            raise ValueError("flaky")
        return {"log": [name]}

    return node


def flaky_edge(state):
    if did("edge") == 1:
        raise ValueError("flaky")
    return "last"


def refuses(state):
    raise NonRetryable("No")


routed = sequence(a=flaky("a"), b=flaky("b"), c=logs("c")).add_node("last", logs("last"))
offer("flaky", routed.add_conditional_edges("c", flaky_edge))
offer("refusing", sequence(before=logs("before"), refuses=refuses))
offer("endless", sequence(a=logs("a")).add_edge("a", "a"), config={"recursion_limit": 3})
offer("breakpoint", sequence(inner=sequence(a=logs("a")).compile(interrupt_before=["a"])))
offer("unstorable", sequence(a=logs("a", threading.Lock), b=logs("b")))
offer("plain", sequence(a=logs("a")))
offer("versioned", sequence(ask=logs("ask", lambda: interrupt("Go?"))), version="1" if IS_DOOMED else "2")


class Size(TypedDict):
    text: str
    size: int


class Measured(BaseModel):
    size: int


def grow(state):
    return {"text": os.urandom(state["size"] // 2).hex()}


def measure(state):
    interrupt("Measure?")
    return {"size": len(state["text"])}


offer("large", sequence(grow, measure, state=Size), output=Measured)


def until_stopping(state, runtime):
    did("waits")
    while not runtime.drain_requested:
        time.sleep(0.01)
    return {"log": ["waits"]}


offer("draining", sequence(until_stopping, after=logs("after")))


async def delegates(state):
    if did("delegates") == 1:
        await task_context().hand_off("both", reason="It knows better")


offer("delegating", sequence(before=logs("before"), delegates=delegates))


class Tally(BaseModel):
    numbers: Annotated[list[int], operator.add] = []
    scratch: Annotated[Any, UntrackedValue] = None
    handled: bool = False


def spreads(state):
    sends = [Send("counts", number) for number in range(30)]
    return Command(graph=Command.PARENT, goto=sends)


async def counts_one(number):
    return {"numbers": [number]}


def gives_up(state):
    raise ValueError("No")


tally = StateGraph(Tally).add_node("inner", sequence(spreads, state=Tally).compile(checkpointer=False))
tally.add_node("counts", counts_one).add_edge(START, "inner").add_edge("counts", "gives_up")
tally.add_node(gives_up, error_handler=lambda state: {"handled": True, "scratch": threading.Lock()})
offer("tally", tally)


@task
async def relays(given):
    return await ask("echo", given)


@entrypoint()
async def silent(given):
    interrupt(await asyncio.gather(relays(1), relays(2)))


offer("silent", silent)


@agent.capability
def chat(word: str, context: SyncContext, source: str = "") -> list[str]:
    if source:
        context.mark_untrusted(source)
    talk = sequence(a=lambda state: {}).compile(checkpointer=MusterSaver(tenant=context.tenant))
    return talk.invoke({"log": [word]}, {"configurable": {"thread_id": "same"}})["log"]


agent.run()
