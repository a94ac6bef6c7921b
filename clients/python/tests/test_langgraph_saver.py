"""MusterSaver against the API in MUSTER_API_URL."""

import asyncio
import operator
import random
import subprocess
import sys
import types
import uuid
from collections.abc import AsyncGenerator
from dataclasses import dataclass
from typing import Annotated, Any, TypedDict

import httpx
import pytest
from langchain_core.messages import AIMessage, HumanMessage
from langchain_core.runnables import RunnableConfig
from langgraph.channels.delta import DeltaChannel
from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, MessagesState, StateGraph

from muster import MusterError
from muster.langgraph import MusterSaver, task_context


class Anything(TypedDict):
    value: Any


def a_thread() -> RunnableConfig:
    return {"configurable": {"thread_id": uuid.uuid4().hex}}


def graph_of(state: Any, node: Any, saver: Any) -> Any:
    return StateGraph(state).add_node("node", node).add_edge(START, "node").compile(checkpointer=saver)


def test_it_passes_the_conformance_suite() -> None:
    async def savers() -> AsyncGenerator[MusterSaver]:
        yield MusterSaver()

    report = asyncio.run(validate(checkpointer_test("Muster")(savers)))
    assert [failure for result in report.results.values() for failure in result.failures] == []
    assert report.passed_all_base()


def test_history_forks_and_delta_channels_are_those_of_the_reference_saver() -> None:
    def extend(log: list[int], writes: Any) -> list[int]:
        return [*log, *(number for write in writes for number in write)]

    class State(TypedDict):
        log: Annotated[list[int], operator.add]
        delta: Annotated[list[int], DeltaChannel(extend, snapshot_frequency=3)]

    def history(saver: Any) -> list[Any]:
        graph, config = graph_of(State, lambda state: {"delta": [len(state["log"])]}, saver), a_thread()
        for number in range(4):
            graph.invoke({"log": [number]}, config)
        earlier = list(graph.get_state_history(config, filter={"source": "loop"}, limit=4))[-1]
        graph.invoke(None, graph.update_state(earlier.config, {"log": [99]}))
        return [(state.values, state.next, state.metadata["step"]) for state in graph.get_state_history(config)]

    assert history(MusterSaver()) == history(InMemorySaver())


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    sizes: list[int] = []
    send = httpx.AsyncClient.send

    async def measured(self: httpx.AsyncClient, request: httpx.Request, **options: Any) -> httpx.Response:
        sizes.append(len(request.content))
        return await send(self, request, **options)

    monkeypatch.setattr(httpx.AsyncClient, "send", measured)
    return sizes


def test_a_step_sends_its_changes_and_not_the_conversation(sent: list[int]) -> None:
    chance = random.Random(1)
    messages = [HumanMessage(chance.randbytes(500).hex(), id=str(number)) for number in range(1000)]
    edits = [AIMessage("new"), HumanMessage("edited", id="500"), HumanMessage("edited too", id="0")]
    graph, config = graph_of(MessagesState, lambda _: {"messages": [edits.pop()]}, MusterSaver()), a_thread()
    graph.invoke({"messages": messages}, config)
    for _ in range(2):
        sent.clear()
        graph.invoke({"messages": []}, config)
        assert sum(sent) < 100_000
    stored = graph_of(MessagesState, lambda _: {}, MusterSaver()).get_state(config).values["messages"]
    assert [stored[0].content, stored[500].content, type(stored[-1])] == ["edited too", "edited", AIMessage]
    assert stored[1:500] == messages[1:500]


def test_stored_data_imports_nothing(tmp_path: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "shop.py").write_text("raise SystemExit('imported')")
    monkeypatch.syspath_prepend(tmp_path)
    sys.modules["shop"] = shop = types.ModuleType("shop")
    order: Any = dataclass(type("Order", (), {"__module__": "shop"}))
    vars(shop)["Order"] = order
    graph, config = graph_of(Anything, lambda _: {"value": order()}, MusterSaver()), a_thread()
    graph.invoke({"value": None}, config)
    assert graph.get_state(config).values == {"value": order()}
    del sys.modules["shop"]
    with pytest.raises(MusterError, match="shop:Order, which this process has not loaded"):
        graph.get_state(config)


def test_tenants_have_their_own_threads() -> None:
    config = a_thread()
    acme, bits = (graph_of(Anything, lambda _: {}, MusterSaver(tenant=name)) for name in ("acme", "bits"))
    acme.invoke({"value": "secret"}, config)
    assert (bits.get_state(config).values, list(bits.get_state_history(config))) == ({}, [])
    bits.checkpointer.delete_thread(config["configurable"]["thread_id"])
    assert acme.get_state(config).values == {"value": "secret"}


def test_the_context_of_a_task_is_refused_outside_one() -> None:
    with pytest.raises(MusterError, match="graph_capability"):
        task_context()


def test_the_import_names_the_extra_that_is_missing() -> None:
    program = "import sys; sys.modules['langgraph'] = None; import muster.langgraph"
    assert "muster[langgraph]" in subprocess.run([sys.executable, "-c", program], capture_output=True, text=True).stderr


class Said(TypedDict):
    said: Annotated[list[str], operator.add]


def test_a_call_that_another_has_overtaken_fails() -> None:
    thread, other = a_thread(), graph_of(Said, lambda _: {}, MusterSaver())

    def be_overtaken(_: Said) -> Said:
        other.invoke({"said": ["b"]}, thread)
        return {"said": ["late"]}

    with pytest.raises(MusterError) as raised:
        graph_of(Said, be_overtaken, MusterSaver()).invoke({"said": ["a"]}, thread, durability="sync")
    assert raised.value.code == "GRAPH_THREAD_CHANGED"


def test_a_thread_branches_at_an_earlier_checkpoint() -> None:
    thread, graph = a_thread(), graph_of(Said, lambda _: {}, MusterSaver())
    graph.invoke({"said": ["a"]}, thread)
    earlier = graph.get_state(thread).config
    graph.invoke({"said": ["b"]}, thread)
    graph.invoke({"said": ["c"]}, earlier)
    assert graph.invoke({"said": ["d"]}, thread) == {"said": ["a", "c", "d"]}
