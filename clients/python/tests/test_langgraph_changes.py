"""Decisions and conversations of graphs, across deployments and retries."""

import asyncio
import itertools
import operator
import os
from collections import Counter
from collections.abc import Callable
from types import SimpleNamespace
from typing import Annotated, Any, TypedDict

import pytest
from langchain.agents import create_agent
from langchain.agents.middleware import HumanInTheLoopMiddleware
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage, ToolMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from langchain_core.runnables import RunnableConfig
from langgraph import func
from langgraph.channels.delta import DeltaChannel
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.func import entrypoint
from langgraph.func import task as graph_task
from langgraph.graph import START, StateGraph
from langgraph.types import Command, Send, interrupt

from muster import Agent, MusterError, Retry, TaskCancelled, TaskFailed
from muster.langgraph import MusterSaver, graph_capability, sync_task_context
from muster.testing import World

did: list[str] = []


@pytest.fixture(autouse=True)
def forget() -> None:
    did.clear()


class Log(TypedDict):
    log: Annotated[list[Any], operator.add]


def deployed(graph: Any, **options: Any) -> Agent:
    agent = Agent("shop")
    graph_capability(agent, "graph", graph, retry=Retry(max_attempts=2, base=0.01, max_outage=0), **options)
    return agent


def sequence(**nodes: Any) -> Any:
    return StateGraph(Log).add_sequence(list(nodes.items())).add_edge(START, next(iter(nodes)))


def asks(*questions: str, schema: type = bool) -> Any:
    return lambda state: {"log": [[question, interrupt(question, response_schema=schema)] for question in questions]}


def pay(state: Any) -> None:
    did.append("pay")


def in_node(graph: Any) -> Any:
    inner = [graph.compile()]
    return sequence(outer=lambda state: inner[0].invoke(state))


SHAPES = pytest.mark.parametrize("shape", [lambda it: it, lambda it: sequence(outer=it.compile()), in_node])
Shape = Callable[[Any], Any]


def waiting(world: World, graph: Any, input: Any = None) -> str:
    with deployed(graph):
        task = world.client.submit("graph", input or {"log": []})
        world.approval(task)
    return task


def approve(world: World, task: str, question: str, **answer: Any) -> None:
    approval = world.approval(task)
    assert approval.question == question
    world.client.approve(task, key=approval.key, **answer)


def fails(world: World, task: str, code: str = "GRAPH_CHANGED") -> None:
    with pytest.raises(TaskFailed):
        world.result(task)
    assert (world.client.task(task)["error"]["code"], did) == (code, [])


@SHAPES
def test_a_changed_question_is_asked_again(muster_world: World, shape: Shape) -> None:
    task = waiting(muster_world, shape(sequence(check=asks("Pay 10?", schema=str))))
    with deployed(shape(sequence(check=asks("Pay 5000?", schema=str)))):
        approve(muster_world, task, "Pay 10?", data="old")
        approve(muster_world, task, "Pay 5000?", data="new")
        assert muster_world.result(task) == {"log": [["Pay 5000?", "new"]]}


@SHAPES
def test_an_inserted_question_gets_no_stored_answer(muster_world: World, shape: Shape) -> None:
    with deployed(shape(sequence(check=asks("A?", "B?", schema=str)))):
        task = muster_world.client.submit("graph", {"log": []})
        approve(muster_world, task, "A?", data="old")
        muster_world.approval(task)
    with deployed(shape(sequence(check=asks("New?", "A?", schema=str)))):
        approve(muster_world, task, "B?", data="old")
        approve(muster_world, task, "New?", data="first")
        approve(muster_world, task, "A?", data="second")
        assert muster_world.result(task) == {"log": [["New?", "first"], ["A?", "second"]]}


def test_a_question_that_always_varies_fails(muster_world: World) -> None:
    numbers = itertools.count()
    with deployed(sequence(check=lambda state: interrupt(f"{next(numbers)}?"), pay=pay)):
        task = muster_world.client.submit("graph", {"log": []})
        for number in range(3):
            approve(muster_world, task, f"{number}?")
        fails(muster_world, task)


@SHAPES
@pytest.mark.parametrize("changed", [{"check": asks()}, {"renamed": asks("Pay?")}])
def test_a_lost_refusal_stops_the_task_and_keeps_its_state(muster_world: World, shape: Shape, changed: Any) -> None:
    original = shape(sequence(check=asks("Pay?"), pay=pay))
    task = waiting(muster_world, original)
    with deployed(shape(sequence(**changed, pay=pay))):
        muster_world.client.approve(task, data=False)
        fails(muster_world, task)
    with deployed(original):
        muster_world.client.retry(task)
        assert muster_world.result(task) == {"log": [["Pay?", False]]}


def test_the_answer_false_is_a_refusal_without_a_schema(muster_world: World) -> None:
    task = waiting(muster_world, sequence(check=lambda state: {"log": [interrupt("Pay?")]}, pay=pay))
    with deployed(sequence(check=pay)):
        muster_world.client.approve(task, data=False)
        with pytest.raises(TaskFailed, match="the answer was false"):
            muster_world.result(task)
    assert did == []


@SHAPES
def test_an_approval_that_is_no_longer_needed_lets_the_task_continue(muster_world: World, shape: Shape) -> None:
    task = waiting(muster_world, shape(sequence(check=asks("Pay?"), pay=pay)))
    with deployed(shape(sequence(check=asks(), pay=pay))):
        muster_world.client.approve(task)
        assert (muster_world.result(task), did) == ({"log": []}, ["pay"])


@SHAPES
def test_a_refusal_survives_the_failure_of_a_later_node(muster_world: World, shape: Shape) -> None:
    def flaky(state: Any) -> None:
        did.append("flaky")
        if len(did) == 1:
            raise ConnectionError("down")

    with deployed(shape(sequence(check=asks("Pay?"), flaky=flaky))):
        task = muster_world.client.submit("graph", {"log": []})
        muster_world.approval(task)
        muster_world.client.approve(task, data=False)
        assert muster_world.result(task) == {"log": [["Pay?", False]]}


THRESHOLDS = {
    "literal": "{limit}",
    "slice": "len(range(1000)[:{limit}])",
    "global": "LIMIT",
    "frozen": "min((lambda limits: limits.values())(frozen))",
    "entry": "LIMITS['refund']",
    "setting": "settings.limit",
    "function": "limit()",
    "variable": "int(os.environ['REFUND_LIMIT'])",
    "context": "runtime.context['limit']",
}
RELEASE = """
LIMIT, LIMITS, settings = {limit}, dict(refund={limit}), SimpleNamespace(limit={limit})
frozen = frozendict(refund={limit})
def limit():
    return {limit}
def refund(state, runtime):
    calls["refund"] += 1
    if 80 <= THRESHOLD or interrupt("Refund?", response_schema=bool):
        did.append({note!r})
    return dict(log=[{note!r}])
"""


def release(threshold: str, limit: int, note: str, calls: Counter[str]) -> Any:
    names = {"os": os, "SimpleNamespace": SimpleNamespace, "interrupt": interrupt, "did": did, "calls": calls}
    exec(RELEASE.replace("THRESHOLD", threshold).format(limit=limit, note=note), names)
    return sequence(refund=names["refund"])


def test_a_refusal_reaches_only_code_that_still_asks(muster_world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    calls = Counter[str]()

    def shop(limit: int, note: str) -> Agent:
        monkeypatch.setenv("REFUND_LIMIT", str(limit))
        agent = Agent("shop", concurrency=20)
        for number, (name, threshold) in enumerate(THRESHOLDS.items()):
            graph = release(threshold, limit, note, calls)
            graph_capability(agent, name, in_node(graph) if number % 2 else graph, context={"limit": limit})
        return agent

    with shop(50, "first"):
        tasks = [muster_world.client.submit(name, {"log": []}) for name in THRESHOLDS]
        for task in tasks:
            muster_world.approval(task)
    with shop(100, "first"):
        for task in tasks:
            muster_world.client.approve(task, data=False)
            fails(muster_world, task)
        muster_world.client.retry(tasks[0])
        fails(muster_world, tasks[0])
    # The code after the question may differ.
    with shop(50, "second"):
        for task in tasks:
            muster_world.client.retry(task)
            assert (muster_world.result(task), did) == ({"log": ["second"]}, [])


@SHAPES
def test_a_replay_asks_for_the_answers_on_which_a_node_has_failed(muster_world: World, shape: Shape) -> None:
    def review(state: Any) -> Any:
        what, who = interrupt("What?"), interrupt("Who?")
        if not did:
            return {"log": [what["action"], who]}
        raise ConnectionError(did.pop())

    with deployed(shape(sequence(review=review))):
        task = muster_world.client.submit("graph", {"log": []})
        approve(muster_world, task, "What?")
        approve(muster_world, task, "Who?", data="ann")
        fails(muster_world, task, "TypeError")
        muster_world.client.retry(task)
        approve(muster_world, task, "What?", data={"action": "send"})
        did.extend(["down", "down"])
        approve(muster_world, task, "Who?", data="bob")
        # An outage is not the fault of an answer.
        fails(muster_world, task, "ConnectionError")
        muster_world.client.retry(task)
        assert muster_world.result(task) == {"log": ["send", "bob"]}


@pytest.mark.parametrize("is_sent", [False, True])
def test_a_pending_node_that_was_renamed_stops_the_task(muster_world: World, is_sent: bool) -> None:
    def graph(name: str) -> Any:
        route = sequence(check=asks("Pay?")).add_node(name, pay).add_edge(START, "route")
        return route.add_node("route", lambda state: Command(goto=Send(name, {}) if is_sent else name))

    task = waiting(muster_world, graph("pay"))
    with deployed(graph("renamed")):
        muster_world.client.approve(task)
        fails(muster_world, task)


def test_a_task_that_displaces_a_finished_one_stops_an_entrypoint(muster_world: World) -> None:
    @func.task
    def charge() -> None:
        did.append("charge")

    @func.task
    def audit() -> None:
        did.append("audit")

    def before(given: Any) -> Any:
        charge().result()
        return interrupt("Ship?")

    def after(given: Any) -> Any:
        audit().result()
        charge().result()
        return interrupt("Ship?")

    after.__name__ = before.__name__
    task = waiting(muster_world, entrypoint()(before))
    did.remove("charge")
    with deployed(entrypoint()(after)):
        muster_world.client.approve(task)
        fails(muster_world, task)
    with deployed(entrypoint()(before)):
        muster_world.client.retry(task)
        assert (muster_world.result(task), did) == (True, [])


class Refunder(BaseChatModel):
    @property
    def _llm_type(self) -> str:
        return "refunder"

    def bind_tools(self, *_: Any, **__: Any) -> Any:
        return self

    def _generate(self, messages: Any, *_: Any, **__: Any) -> ChatResult:
        calls = [{"name": name, "args": {}, "id": name} for name in messages[0].text.split()]
        message = AIMessage("Done", tool_calls=[] if isinstance(messages[-1], ToolMessage) else calls)
        return ChatResult(generations=[ChatGeneration(message=message)])


def refund() -> None:
    """Refunds."""
    did.append("refund")


def mail() -> None:
    """Mails."""


def refunder(*gated: str, mode: Any = "batched", checkpointer: Any = None) -> Any:
    review = HumanInTheLoopMiddleware(dict.fromkeys(gated, True), interrupt_mode=mode)
    return create_agent(Refunder(), [refund, mail], middleware=[review], checkpointer=checkpointer)


@pytest.mark.parametrize(("mode", "calls"), [("batched", "refund"), ("batched", "refund mail"), ("per_call", "refund")])
def test_a_refused_tool_does_not_run_when_it_is_no_longer_reviewed(muster_world: World, mode: str, calls: str) -> None:
    task = waiting(muster_world, refunder("refund", "mail", mode=mode), {"messages": [["user", calls]]})
    with deployed(refunder("mail", mode=mode)):
        muster_world.client.refuse(task, "Fraud")
        fails(muster_world, task)


@pytest.mark.parametrize("resumes", [False, True])
def test_nobody_is_asked_the_question_of_another_thread(muster_world: World, resumes: bool) -> None:
    inner, config = refunder("refund", checkpointer=MusterSaver()), {"configurable": {"thread_id": "ann"}}

    async def delegates(state: Any) -> None:
        await inner.ainvoke({"messages": [("user", "refund")]}, config)
        if resumes:
            await inner.ainvoke(Command(resume={"decisions": [{"type": "reject"}]}), config)

    with deployed(sequence(delegates=delegates, pay=pay)):
        task = muster_world.client.submit("graph", {"log": []})
        if resumes:
            assert (muster_world.result(task), did) == ({"log": []}, ["pay"])
        else:
            fails(muster_world, task, "NOT_SUPPORTED")


def test_a_configured_thread_is_refused() -> None:
    with pytest.raises(MusterError, match="each task has its own thread"):
        graph_capability(Agent("shop"), "graph", sequence(pay=pay), config={"configurable": {"thread_id": "ann"}})


def chat() -> Agent:
    def answer(state: Any) -> Any:
        did.append(word := state["log"][-1])
        if word == "broken" or (word == "flaky" and did.count(word) == 1):
            raise ConnectionError("down")
        return {"log": [interrupt(word) if word.endswith("?") else word.upper()]}

    return deployed(sequence(answer=answer), thread=lambda input: input["user"])


def say(world: World, word: str, user: str = "ann", **options: Any) -> str:
    return world.client.submit("graph", {"user": user, "log": [word]}, **options)


def test_a_conversation_has_each_turn_once(muster_world: World) -> None:
    with chat():
        tasks = [say(muster_world, word, order_key="ann") for word in ["a", "flaky", "broken", "ok?", "b"]]
        approve(muster_world, tasks[3], "ok?")
        log = ["a", "A", "flaky", "FLAKY", "broken", "ok?", True, "b", "B"]
        assert muster_world.result(tasks[-1]) == {"log": log}
        for other in [say(muster_world, "c", "bob"), say(muster_world, "c", tenant="acme")]:
            assert muster_world.result(other) == {"log": ["c", "C"]}
    stored = sequence(answer=pay).compile(checkpointer=MusterSaver()).get_state({"configurable": {"thread_id": "ann"}})
    assert stored.values == {"log": log}


def test_a_turn_that_was_added_before_a_failure_is_not_added_again(muster_world: World) -> None:
    graph = sequence(answer=lambda state: {"log": ["answer"]})
    with deployed(graph, thread=lambda input: input["user"], output=int):
        fails(muster_world, task := say(muster_world, "a"), "INVALID_INPUT")
    with deployed(graph, thread=lambda input: input["user"]):
        muster_world.result(say(muster_world, "b"))
        muster_world.client.retry(task)
        assert muster_world.result(task) == {"log": ["a", "answer"]}
        assert muster_world.result(say(muster_world, "c"))["log"][::2] == ["a", "b", "c"]


def test_concurrent_turns_take_turns_even_while_one_waits_for_a_retry(muster_world: World) -> None:
    with chat():
        words = ["flaky", *"abc"]
        for task in [say(muster_world, word) for word in words]:
            muster_world.result(task)
        log = muster_world.result(say(muster_world, "z"))["log"]
        assert sorted(zip(log[::2], log[1::2], strict=True)) == sorted((it, it.upper()) for it in [*words, "z"])


def test_a_turn_cannot_continue_after_a_later_one(muster_world: World) -> None:
    with chat():
        muster_world.approval(task := say(muster_world, "ok?"))
        assert muster_world.result(say(muster_world, "a")) == {"log": ["ok?", "a", "A"]}
        did.clear()
        muster_world.client.approve(task)
        fails(muster_world, task)


def test_a_waiting_turn_outlasts_its_thread(muster_world: World) -> None:
    with chat():
        muster_world.result(say(muster_world, "a"))
        muster_world.approval(task := say(muster_world, "ok?"))
        MusterSaver().delete_thread("ann")
        muster_world.client.approve(task)
        muster_world.result(task)
        assert muster_world.result(say(muster_world, "b")) == {"log": ["a", "A", "ok?", True, "b", "B"]}


def extend(log: list[Any], writes: Any) -> list[Any]:
    return [*log, *itertools.chain(*writes)]


class DeltaLog(TypedDict):
    log: Annotated[list[Any], DeltaChannel(extend, snapshot_frequency=3)]


class Notebook(TypedDict):
    notes: Annotated[list[Any], operator.add]


@pytest.mark.parametrize("state", [Log, DeltaLog])
def test_turns_equal_those_of_a_checkpointer_of_langgraph(muster_world: World, state: Any) -> None:
    notebook = StateGraph(Notebook).add_node("note", lambda _: None).add_edge(START, "note").compile(checkpointer=True)

    def note(state: Any, config: RunnableConfig, runtime: Any) -> Any:
        notes = notebook.invoke({"notes": [runtime.context]})["notes"]
        return {"log": [[*notes, config["configurable"]["thread_id"], config["configurable"]["word"]]]}

    def answer(state: Any, runtime: Any) -> Any:
        if runtime.context == "BROKEN":
            raise ValueError("rejected")
        return {"log": ["answer"]}

    nodes: Any = [note, answer]
    graph = StateGraph(state).add_sequence(nodes).add_edge(START, "note")
    oracle, own = graph.compile(checkpointer=InMemorySaver()), graph.compile(checkpointer=MusterSaver())

    def invoked(compiled: Any, word: str) -> Any:
        config = {"configurable": {"thread_id": "ann", "word": word}}
        return compiled.invoke({"log": [word]}, config, context=word.upper())

    # The program has begun the thread itself.
    assert invoked(own, "first") == invoked(oracle, "first")
    options = {
        "config": lambda input: {"configurable": {"word": input["log"][0]}},
        "context": lambda input: input["log"][0].upper(),
    }
    with deployed(graph, thread=lambda input: input["user"], **options):
        for word in ["broken", "a", "broken", "b"]:
            if word == "broken":
                fails(muster_world, say(muster_world, word), "ValueError")
                with pytest.raises(ValueError, match="rejected"):
                    invoked(oracle, word)
            else:
                assert muster_world.result(say(muster_world, word)) == invoked(oracle, word)


@pytest.mark.parametrize("ending", ["failure", "cancellation"])
def test_the_next_turn_learns_the_results_of_an_unfinished_step(muster_world: World, ending: str) -> None:
    def pays() -> str:
        """Pays."""
        if ending == "cancellation":
            context = sync_task_context()
            muster_world.client.cancel(context.id)
            assert context._attempt.stopped.wait(30)
        return "paid"

    def breaks() -> None:
        """Fails."""
        raise ValueError("broken")

    def turn(text: str) -> str:
        return muster_world.client.submit("graph", {"messages": [["user", text]]})

    def results() -> Any:
        found = MusterSaver().get_tuple({"configurable": {"thread_id": "ann"}})
        return found and found.pending_writes

    class Caller(Refunder):
        def _generate(self, messages: Any, *_: Any, **__: Any) -> ChatResult:
            return super()._generate(messages[-1:])

    with deployed(create_agent(Caller(), [pays, breaks]), thread=lambda _: "ann"):
        with pytest.raises((TaskFailed, TaskCancelled)):
            muster_world.result(turn("pays breaks"))
        muster_world.until(results)
        messages = muster_world.result(turn(" "))["messages"]
    assert [(it["name"], it["status"]) for it in messages[2:4]] == [("pays", "success"), ("breaks", "error")]


def test_a_checkpointer_is_not_replaced_silently() -> None:
    graph = sequence(pay=pay).compile(checkpointer=InMemorySaver())
    with pytest.raises(MusterError, match="has its own checkpointer"):
        graph_capability(Agent("shop"), "graph", graph)


def test_agents_and_entrypoints_continue_their_threads(muster_world: World) -> None:
    @entrypoint()
    def words(given: Any, *, previous: Any = None) -> Any:
        return [*(previous or []), *given["log"]]

    with deployed(words, thread=lambda input: input["user"]):
        assert [muster_world.result(say(muster_world, word)) for word in "ab"] == [["a"], ["a", "b"]]
    with deployed(refunder("mail"), thread=lambda input: input["user"]):
        for _ in range(2):
            task = muster_world.client.submit("graph", {"user": "bob", "messages": [["user", "refund"]]})
            state = muster_world.result(task)
        assert [message["type"] for message in state["messages"]] == ["human", "ai", "tool", "ai"] * 2


@pytest.mark.parametrize("asks_in", ["node", "task", "subgraph"])
def test_branches_that_change_their_order_keep_their_answers(muster_world: World, asks_in: str) -> None:
    def confirm(who: str) -> Any:
        return interrupt(f"Pay {who}?", response_schema=bool)

    inner = sequence(confirm=lambda state: {"log": [confirm(state["log"][0])]}).compile()
    orders = itertools.chain([["ann", "bob"]] * 2, itertools.repeat(["bob", "ann"]))

    @graph_task
    async def confirming(who: str) -> Any:
        return confirm(who)

    async def serve(who: str, earlier: asyncio.Event | None, done: asyncio.Event) -> None:
        if earlier:
            await earlier.wait()
        try:
            if asks_in == "subgraph":
                answer = (await inner.ainvoke({"log": [who]}))["log"][-1]
            else:
                answer = await confirming(who) if asks_in == "task" else confirm(who)
            if answer is True:
                did.append(who)
        finally:
            done.set()

    @entrypoint()
    async def main(input: Any) -> None:
        first, second = next(orders)
        turn = asyncio.Event()
        await asyncio.gather(serve(first, None, turn), serve(second, turn, asyncio.Event()))

    def decide(id: str) -> bool:
        for approval in muster_world.client.approvals():
            if approval.question == "Pay ann?":
                muster_world.client.approve(id, key=approval.key)
            else:
                muster_world.client.approve(id, key=approval.key, data=False)
        return bool(muster_world.client.task(id)["status"] == "completed")

    with deployed(main):
        id = muster_world.client.submit("graph", {})
        muster_world.until(lambda: decide(id))
    assert set(did) == {"ann"}
