"""A graph neither repeats an effect nor runs a refused one, and pays once for each model call."""

import asyncio
import functools
import gc
import operator
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated, Any, TypedDict

import httpx
import pytest
from langchain.agents import AgentState, create_agent
from langchain.agents.middleware import HumanInTheLoopMiddleware
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, AIMessageChunk, ToolMessage
from langchain_core.outputs import ChatGeneration, ChatGenerationChunk, ChatResult
from langchain_core.runnables import RunnableLambda
from langchain_core.tools import InjectedToolCallId, tool
from langgraph import func
from langgraph.config import get_config
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode
from langgraph.pregel import _runner
from langgraph.types import interrupt

from muster import Agent, NonRetryable, TaskFailed
from muster.langgraph import ask_sync, graph_capability, sync_task_context, task_context
from muster.testing import World

USAGE: Any = {"input_tokens": 80, "output_tokens": 20, "total_tokens": 100}
LARGER_BUDGET = {"limits": {"tokens": 100_000}, "replay": True}
did: list[str] = []


@pytest.fixture(autouse=True)
def forget() -> None:
    did.clear()


class Log(TypedDict):
    log: Annotated[list[Any], operator.add]


def parallel(**nodes: Any) -> Any:
    graph = StateGraph(Log)
    for name, node in nodes.items():
        graph.add_node(name, node).add_edge(START, name)
    return graph.compile()


def pay() -> None:
    """Pays."""
    did.append("pay")


def deployed(graph: Any, **options: Any) -> Agent:
    agent = Agent("shop", concurrency=4)
    agent.capability(pay)
    graph_capability(agent, "graph", graph, **options)
    return agent


def error_of(world: World, task: str) -> Any:
    with pytest.raises(TaskFailed):
        world.result(task)
    return world.client.task(task)["error"]["code"]


def key_of(world: World, question: str) -> str:
    def keys() -> list[str]:
        return [each.key for each in world.client.approvals() if each.question == question]

    world.until(keys)
    return keys()[0]


def refused_below_new_limit(world: World, limits: list[int], *, answers_no: bool = False) -> str:
    """A refusal ends the task, and the answer no continues it."""
    task = world.client.submit("graph", {"log": []})
    key = key_of(world, "Pay?")
    limits.append(100)
    if answers_no:
        world.client.approve(task, data=False, key=key)
    else:
        world.client.refuse(task, "Fraud", key=key)
    return task


@pytest.mark.parametrize("is_nested", [False, True])
def test_a_refusal_ends_the_task_and_nothing_runs_until_it_is_approved(muster_world: World, is_nested: bool) -> None:
    limits = [50]

    def refund(state: Any) -> None:
        if max(limits) < 80:
            interrupt("Pay?")
        pay()

    graph = parallel(refund=refund, mail=lambda state: {"log": [interrupt("Mail?", response_schema=bool)]})
    with deployed(parallel(inner=graph) if is_nested else graph):
        task = refused_below_new_limit(muster_world, limits)
        assert (error_of(muster_world, task), did) == ("QUESTION_REFUSED", [])
        muster_world.client.retry(task)
        muster_world.client.approve(task, data=False, key=key_of(muster_world, "Mail?"))
        muster_world.client.refuse(task, "Fraud", key=key_of(muster_world, "Pay?"))
        assert (error_of(muster_world, task), did) == ("QUESTION_REFUSED", [])
        muster_world.client.retry(task)
        muster_world.client.approve(task, key=key_of(muster_world, "Pay?"))
        assert (muster_world.result(task), did) == ({"log": [False]}, ["pay"])


EFFECTS: dict[str, Any] = {
    "once": lambda key: sync_task_context().once(key, pay),
    "ask": lambda key: ask_sync("pay", {}),
    "tool": lambda key: tool(pay).invoke({}),
    "task": lambda key: func.task(pay)().result(),
}


@pytest.mark.parametrize("kind", EFFECTS)
def test_a_node_begins_nothing_new_before_it_has_read_its_refusal(muster_world: World, kind: str) -> None:
    limits = [50]

    def refund(state: Any) -> None:
        EFFECTS[kind]("fee")
        did.clear()
        if max(limits) >= 80 or interrupt("Pay?", response_schema=bool):
            EFFECTS[kind]("refund")

    with deployed(parallel(refund=refund)):
        task = refused_below_new_limit(muster_world, limits, answers_no=True)
        assert (error_of(muster_world, task), did) == ("GRAPH_CHANGED", [])
        limits.pop()
        muster_world.client.retry(task)
        assert (muster_world.result(task), did) == ({"log": []}, [])


@pytest.mark.parametrize("approved", ["ann", "bob", None])
@pytest.mark.parametrize("refuses", [True, False])
@pytest.mark.parametrize("pauses", [True, False])
def test_a_no_holds_beside_another_decision(muster_world: World, approved: Any, refuses: bool, pauses: bool) -> None:
    limits = [50]

    def refund(state: Any) -> None:
        who = get_config()["metadata"]["langgraph_node"]
        if max(limits) >= 80 or interrupt(who, response_schema=bool):
            sync_task_context().once(who, lambda: did.append(who))

    graph = parallel(ann=refund, bob=refund)
    with deployed(graph):
        muster_world.approval(task := muster_world.client.submit("graph", {"log": []}))
    limits.append(100)
    for each in muster_world.client.approvals():
        if each.question == approved or not refuses:
            muster_world.client.approve(task, key=each.key, data=each.question == approved)
        else:
            muster_world.client.refuse(task, "Fraud", key=each.key)
        if pauses:
            muster_world.advance(5)
    with deployed(graph):
        assert error_of(muster_world, task) == ("QUESTION_REFUSED" if refuses else "GRAPH_CHANGED")
    assert set(did) <= {approved}


@pytest.mark.parametrize("schema", [bool, int | bool, {"description": "yes or no"}])
def test_a_refusal_does_not_resume_its_node(muster_world: World, schema: Any) -> None:
    limits = [50]

    def refund(state: Any) -> None:
        if max(limits) >= 80 or interrupt("Pay?", response_schema=schema):
            pay()

    with deployed(parallel(refund=refund)):
        assert (error_of(muster_world, refused_below_new_limit(muster_world, limits)), did) == ("QUESTION_REFUSED", [])


@pytest.mark.parametrize("stop", ["asks", "fails"])
def test_a_gathered_subgraph_finishes_beside_one_that_stops(muster_world: World, stop: str) -> None:
    has_paid = threading.Event()

    async def pays(state: Any) -> None:
        pay()
        has_paid.set()
        # Round trips, during which the other subgraph stops and could be resumed.
        for _ in range(150):
            await task_context().client.task(task_context().id)

    def stops(state: Any) -> None:
        assert has_paid.wait(30)
        if stop == "asks":
            interrupt("Mail?")
        elif task_context().attempt == 1:
            raise ValueError("broken")

    async def both(state: Any) -> None:
        await asyncio.gather(parallel(pays=pays).ainvoke(state), parallel(stops=stops).ainvoke(state))

    with deployed(parallel(both=both)):
        task = muster_world.client.submit("graph", {"log": []})
        if stop == "asks":
            muster_world.client.approve(task, key=key_of(muster_world, "Mail?"))
        assert (muster_world.result(task), did) == ({"log": []}, ["pay"])


def test_a_function_that_cannot_take_the_input_is_the_context_itself(muster_world: World) -> None:
    def price(item: str, count: int) -> str:
        return f"{count} {item}"

    @functools.wraps(price)
    def decorated(input: Any) -> str:
        return price("figs", len(input))

    graphs: dict[str, tuple[Any, Callable[[Any], str]]] = {
        "none": (lambda: "connection", lambda context: context()),
        "two": (price, lambda context: context("pears", 2)),
        "keyword": (functools.partial(price, item="plums"), lambda context: context(count=3)),
        "optional": (lambda input=None: str(input), str),
        "decorated": (decorated, str),
    }

    def reading(read: Callable[[Any], str]) -> Any:
        return parallel(read=lambda state, runtime: {"log": [read(runtime.context)]})

    agent = deployed(parallel(pay=lambda state: None))
    for name, (context, read) in graphs.items():
        graph_capability(agent, name, reading(read), context=context)
    with agent:
        logs = [muster_world.result(muster_world.client.submit(name, {"log": []}))["log"] for name in graphs]
    assert logs == [["connection"], ["2 pears"], ["3 plums"], ["{'log': []}"], ["1 figs"]]


def test_a_result_keeps_values_that_json_lacks(muster_world: World) -> None:
    log = [float("nan"), -float("inf"), b"\xff", ToolMessage("Chart", tool_call_id="1", artifact=b"\xff")]
    with deployed(parallel(draws=lambda state: {"log": log})):
        *values, message = muster_world.result(muster_world.client.submit("graph", {"log": []}))["log"]
    assert (values, message["content"], message["artifact"]) == (["NaN", "-Infinity", "/w=="], "Chart", "/w==")


def test_a_node_that_has_skipped_its_refusal_is_not_replayed(muster_world: World) -> None:
    limits = [50]

    def check(state: Any) -> None:
        did.append("check")
        if max(limits) < 80:
            interrupt("Pay?", response_schema=bool)

    with deployed(parallel(check=check)):
        task = refused_below_new_limit(muster_world, limits, answers_no=True)
        assert error_of(muster_world, task) == "GRAPH_CHANGED"
        muster_world.client.retry(task)
        assert (error_of(muster_world, task), did) == ("GRAPH_CHANGED", ["check", "check"])


def test_a_retry_within_a_node_may_leave_an_answer_unread(muster_world: World) -> None:
    def retries(state: Any) -> Any:
        while len(did) < 2:
            did.append(interrupt("Which?"))

    with deployed(parallel(retries=retries)):
        task = muster_world.client.submit("graph", {"log": []})
        for _ in range(2):
            muster_world.client.approve(task, key=muster_world.approval(task).key, note="a")
        assert muster_world.result(task) == {"log": []}


class Provider(BaseChatModel):
    """Calls the tool `refund` until it has succeeded."""

    @property
    def _llm_type(self) -> str:
        return "provider"

    def bind_tools(self, *_: Any, **__: Any) -> Any:
        return self

    def _generate(self, messages: Any, *_: Any, **__: Any) -> ChatResult:
        is_done = any(each.type == "tool" and each.status == "success" for each in messages)
        calls = [] if is_done else [{"name": "refund", "args": {}, "id": str(len(messages))}]
        return ChatResult(generations=[ChatGeneration(message=AIMessage("Hi", tool_calls=calls, usage_metadata=USAGE))])

    def _stream(self, messages: Any, *_: Any, **__: Any) -> Any:
        yield ChatGenerationChunk(message=AIMessageChunk(content="Hi", usage_metadata=USAGE, chunk_position="last"))


@pytest.mark.parametrize("style", ["sync", "async", "blocking", "nested"])
@pytest.mark.parametrize("when_spent", ["fail", "ask"])
def test_nodes_finish_beside_a_spent_budget(muster_world: World, style: str, when_spent: Any) -> None:
    has_paid = threading.Event()

    async def pays(state: Any) -> None:
        pay()
        has_paid.set()
        # Round trips, during which the budget refuses the other node.
        for _ in range(30):
            await task_context().client.task(task_context().id)

    def calls(state: Any) -> Any:
        assert has_paid.wait(30)
        with suppress(Exception):
            return {"log": [Provider().invoke("Hello").text]}
        return sync_task_context().once("fallback", pay)

    async def awaits(state: Any) -> Any:
        await asyncio.to_thread(has_paid.wait, 30)
        answer = await Provider().ainvoke("Hello") if style == "async" else Provider().invoke("Hello")
        return {"log": [answer.text]}

    node = {"sync": calls, "nested": parallel(calls=calls)}.get(style, awaits)
    with deployed(parallel(pays=pays, first=node, second=node)):
        client = muster_world.client
        task = client.submit("graph", {"log": []}, budget={"tokens": 1}, on_budget_spent=when_spent)
        muster_world.until(lambda: client.task(task)["status"] in ("dead", "suspended"))
        httpx.post(f"{muster_world.url}/api/v1/budgets/{task}/raise", json=LARGER_BUDGET).raise_for_status()
        assert (muster_world.result(task), did) == ({"log": ["Hi", "Hi"]}, ["pay"])


@pytest.mark.parametrize("code", ["BUDGET_SPENT", "BROKEN"])
def test_nodes_that_fail_together_leave_no_unread_error_in_the_log(muster_world: World, caplog: Any, code: str) -> None:
    have_begun = asyncio.Barrier(3)

    async def calls(state: Any) -> None:
        await have_begun.wait()
        if code == "BUDGET_SPENT":
            await Provider().ainvoke("Hello")
        raise NonRetryable("It is broken.", code=code)

    with deployed(parallel(first=calls, second=calls, third=calls)):
        task = muster_world.client.submit("graph", {"log": []}, budget={"tokens": 1})
        assert error_of(muster_world, task) == code
    gc.collect()
    assert "never retrieved" not in caplog.text


def test_a_node_that_waits_in_ask_does_not_restart(muster_world: World) -> None:
    def asks(state: Any) -> Any:
        pay()
        return {"log": [ask_sync("quote", len(did))]}

    with deployed(parallel(asks=asks)):
        task = muster_world.client.submit("graph", {"log": []})
        muster_world.until(lambda: muster_world.client.task(task)["status"] == "suspended")
        muster_world.fake("quote", 7)
        assert (muster_world.result(task), did) == ({"log": [7]}, ["pay"])


@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("first", ["answer", "quote"])
def test_a_question_is_shown_while_another_node_waits_in_ask(muster_world: World, first: str, is_nested: bool) -> None:
    def asks(state: Any) -> Any:
        return {"log": [ask_sync("quote", 1)]}

    def confirms(state: Any) -> None:
        interrupt("Pay?")
        pay()

    with deployed(parallel(asks=asks, confirms=parallel(inner=confirms) if is_nested else confirms)):
        client = muster_world.client
        task = client.submit("graph", {"log": []})
        key = key_of(muster_world, "Pay?")
        if first == "answer":
            client.approve(task, key=key)
        muster_world.fake("quote", 7)
        if first == "quote":
            muster_world.until(lambda: client.tasks(capability="quote", status="completed"))
            client.approve(task, key=key)
        assert (muster_world.result(task), did) == ({"log": [7]}, ["pay"])


def test_a_node_that_waits_for_a_larger_budget_does_not_restart(muster_world: World) -> None:
    async def calls(state: Any) -> Any:
        pay()
        return {"log": [(await Provider().ainvoke("Hello")).text]}

    with deployed(parallel(first=calls, second=calls)):
        client = muster_world.client
        task = client.submit("graph", {"log": []}, budget={"tokens": 1}, on_budget_spent="ask")
        muster_world.until(lambda: client.task(task)["status"] == "suspended")
        httpx.post(f"{muster_world.url}/api/v1/budgets/{task}/raise", json=LARGER_BUDGET).raise_for_status()
        assert (muster_world.result(task), did) == ({"log": ["Hi", "Hi"]}, ["pay", "pay"])


class Router(Provider):
    inner: Any
    keeps_usage: bool = True

    def _generate(self, messages: Any, *_: Any, **__: Any) -> ChatResult:
        answer = self.inner.invoke(messages)
        return ChatResult(generations=[ChatGeneration(message=answer if self.keeps_usage else AIMessage(answer.text))])

    def _stream(self, messages: Any, *_: Any, **__: Any) -> Any:
        return (ChatGenerationChunk(message=chunk) for chunk in self.inner.stream(messages))


def test_each_request_to_a_provider_is_charged_once(muster_world: World) -> None:
    router = Router(inner=Provider())
    models = [Provider(), router, Router(inner=router), Router(inner=Provider(), keeps_usage=False)]

    async def calls(state: Any) -> None:
        model = models[state["log"][0]]
        model.invoke("1")
        await model.ainvoke("2")
        await model.abatch(["3", "4"])
        async for _ in model.astream("5"):
            await model.ainvoke("6")
        for _ in model.stream("7"):
            model.invoke("8")

    with deployed(parallel(calls=calls)):
        for number in range(len(models)):
            muster_world.result(task := muster_world.client.submit("graph", {"log": [number]}, budget={"tokens": 1e6}))
            assert (number, muster_world.client.task(task)["cost"]["tokens"]) == (number, 800)


def test_the_next_turn_waits_for_a_tool_that_outlasts_its_turn(muster_world: World) -> None:
    may_return = threading.Event()
    client = muster_world.client

    def refund() -> None:
        """Refunds."""
        pay()
        assert may_return.wait(60)
        # The file system of deepagents updates the state in this way.
        get_config()["configurable"]["__pregel_send"]([("log", ["receipt"])])

    class State(AgentState[Any]):
        log: Annotated[list[str], operator.add]

    with deployed(create_agent(Provider(), [refund], state_schema=State), thread=lambda _: "ann"):
        first = client.submit("graph", {"messages": [["user", "Refund"]]})
        muster_world.until(lambda: did)
        client.cancel(first)
        second = client.submit("graph", {"messages": [["user", "Refund"]]})
        muster_world.until(lambda: len(did) > 1 or client.task(second)["attempt"] > 2)
        may_return.set()
        assert muster_world.result(second)["log"] == ["receipt"]
    assert did == ["pay"]


def test_the_next_turn_learns_what_an_open_call_has_done(muster_world: World) -> None:
    clerk = create_agent(Provider(), [tool("refund", description="Refunds.")(lambda: "receipt 7")])
    client = muster_world.client

    def refund() -> None:
        """Delegates, and fails the first time."""
        if not did:
            did.append(clerk.invoke({"messages": [{"role": "user", "content": "Refund"}]})["messages"][-1].text)
            raise NonRetryable("broken")

    def turn() -> str:
        muster_world.approval(task := client.submit("graph", {"messages": [["user", "Refund"]]}))
        return task

    review: Any = HumanInTheLoopMiddleware({"refund": True})
    with deployed(create_agent(Provider(), [refund], middleware=[review]), thread=lambda _: "ann"):
        client.approve(task := turn(), data={"decisions": [{"type": "approve", "args": {"usd": 5}}]})
        # An edit that the middleware would ignore is asked again.
        muster_world.approval(task)
        client.cancel(task)
        client.approve(task := turn())
        error_of(muster_world, task)
        client.approve(task := turn())
        unapproved, failed, _ = (it["content"] for it in muster_world.result(task)["messages"] if it["type"] == "tool")
    assert "has had no effect" in unapproved
    assert "refund({}) returned: receipt 7" in failed


def test_the_next_turn_learns_what_a_sub_agent_was_refused_and_has_lost(muster_world: World) -> None:
    class State(AgentState[Any]):
        files: list[str]

    @tool("refund", description="Refunds.")
    def writes() -> str:
        get_config()["configurable"]["__pregel_send"]([("files", ["receipt"])])
        return "Saved"

    review: Any = HumanInTheLoopMiddleware({"refund": True})
    clerk: Any = create_agent(Provider(), [writes], middleware=[review], state_schema=State)
    client = muster_world.client

    def refund() -> None:
        """Delegates, and fails the first time."""
        if not did:
            did.append(clerk.invoke({"messages": [{"role": "user", "content": "Refund"}]})["messages"][-1].text)
            raise NonRetryable("broken")

    with deployed(create_agent(Provider(), [refund]), thread=lambda _: "ann"):
        muster_world.approval(task := client.submit("graph", {"messages": [["user", "Refund"]]}))
        client.refuse(task, "Too dear")
        client.approve(task, key=muster_world.approval(task).key)
        error_of(muster_world, task)
        messages = muster_world.result(client.submit("graph", {"messages": [["user", "Refund"]]}))["messages"]
    refused, lost = next(it["content"] for it in messages if it["type"] == "tool").splitlines()[-2:]
    assert refused.startswith("refund({}) was not called")
    assert "Too dear" in refused
    assert "changes to the agent's files are lost" in lost


def test_a_tool_node_may_have_fallbacks(muster_world: World) -> None:
    def breaks() -> None:
        """Fails."""
        raise ValueError("broken")

    tools = ToolNode([pay, breaks]).with_fallbacks([RunnableLambda(lambda _: {"messages": [("ai", "Sorry")]})])
    calls: Any = [{"name": name, "args": {}, "id": name} for name in ("pay", "breaks")]
    with deployed(StateGraph(MessagesState).add_node("tools", tools).add_edge(START, "tools")):
        task = muster_world.client.submit("graph", {"messages": [{"role": "ai", "content": "", "tool_calls": calls}]})
        assert (muster_world.result(task)["messages"][-1]["content"], did) == ("Sorry", ["pay"])


def test_no_node_runs_if_langgraph_bypasses_a_hook(muster_world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    with deployed(parallel(pays=lambda state: pay())):
        monkeypatch.setattr(_runner, "arun_with_retry", vars(_runner)["arun_with_retry"].__wrapped__)
        assert (error_of(muster_world, muster_world.client.submit("graph", {"log": []})), did) == ("NOT_SUPPORTED", [])


OTHER_VERSION = """
from langgraph.prebuilt import ToolNode
from langgraph.func import entrypoint
del ToolNode._combine_tool_outputs
ToolNode._run_one = lambda self, request: None
from muster import Agent
from muster.langgraph import graph_capability
graph_capability(Agent("shop"), "graph", entrypoint()(lambda input: input))
"""


def test_a_langgraph_with_other_internals_is_refused() -> None:
    ended = subprocess.run([sys.executable, "-c", OTHER_VERSION], capture_output=True, text=True, check=False)
    assert "ToolNode._run_one, ToolNode._combine_tool_outputs" in ended.stderr


class Cashier(BaseChatModel):
    """Numbers its calls from zero in each of two responses."""

    @property
    def _llm_type(self) -> str:
        return "scripted"

    def bind_tools(self, *tools: Any, **options: Any) -> Any:
        return self

    def _generate(self, messages: Any, *args: Any, **options: Any) -> ChatResult:
        payee = f"{messages[0].text} {len(messages)}"
        calls = [{"id": "call_0", "name": "pay_to", "args": {"payee": payee}}] if len(messages) < 5 else []
        return ChatResult(generations=[ChatGeneration(message=AIMessage("", tool_calls=calls))])

    def _stream(self, messages: Any, *args: Any, **options: Any) -> Any:
        parts: Any = [{"id": "call_0", "name": "pay_to", "args": "{}", "index": 0}]
        yield ChatGenerationChunk(message=AIMessageChunk(content="", tool_call_chunks=parts))


@pytest.mark.parametrize("is_async", [False, True])
def test_calls_with_a_reused_id_each_have_one_effect(muster_world: World, is_async: bool) -> None:
    failures = [ConnectionError("down")]

    @tool
    def pay_to(payee: str, id: Annotated[str, InjectedToolCallId]) -> None:
        """Pays."""
        sync_task_context().once(f"pay {id}", lambda: did.append(payee))

    inner: Any = create_agent(Cashier(), [pay_to])

    def in_thread(state: Any) -> None:
        for name in ("ann", "bob"):
            inner.invoke({"messages": [name]})
            if failures:
                raise failures.pop()

    async def on_loop(state: Any) -> None:
        for name in ("ann", "bob"):
            await inner.ainvoke({"messages": [name]})
            if failures:
                raise failures.pop()

    with deployed(parallel(work=on_loop if is_async else in_thread)):
        muster_world.result(muster_world.client.submit("graph", {"log": []}))
    assert did == ["ann 1", "ann 3", "bob 1", "bob 3"]


async def streamed(prompt: str) -> Any:
    return functools.reduce(operator.add, [chunk async for chunk in Cashier().astream(prompt)])


async def from_events(prompt: str) -> Any:
    return await (await Cashier().astream_events(prompt, version="v3"))


WAYS_TO_ASK: dict[str, Callable[[str], Any]] = {
    "ainvoke": Cashier().ainvoke,
    "astream": streamed,
    "astream_events": from_events,
    "stream": lambda prompt: asyncio.to_thread(lambda: functools.reduce(operator.add, Cashier().stream(prompt))),
    "stream_events": lambda prompt: asyncio.to_thread(lambda: Cashier().stream_events(prompt, version="v3").output),
}


@pytest.mark.parametrize("ask", WAYS_TO_ASK.values(), ids=WAYS_TO_ASK.keys())
def test_prompts_of_equal_length_have_their_own_ids_in_every_run_of_a_node(muster_world: World, ask: Any) -> None:
    unpaid = ["ann", "bob"]

    async def work(state: Any) -> None:
        for name in unpaid:
            id = (await ask(name)).tool_calls[0]["id"]
            await task_context().once(f"pay {id}", did.append, name)
        if unpaid.pop(0) == "ann":
            unpaid.append("cy")
            raise ConnectionError("down")

    with deployed(parallel(work=work)):
        muster_world.result(muster_world.client.submit("graph", {"log": []}))
    assert did == ["ann", "bob", "cy"]
