"""The tenant and the bill follow a handler's work."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypedDict

import httpx
import pytest
from langchain_core.embeddings import Embeddings
from langchain_core.language_models import FakeListChatModel
from langgraph.cache.memory import InMemoryCache
from langgraph.graph import START, StateGraph
from langgraph.types import CachePolicy
from pydantic_ai import Agent as Assistant
from pydantic_ai import Embedder
from pydantic_ai.direct import model_request
from pydantic_ai.embeddings import TestEmbeddingModel as ScriptedEmbedder
from pydantic_ai.messages import ModelRequest
from pydantic_ai.models.test import TestModel as Scripted

from muster import Agent, AsyncClient, Client, Context, MusterError, Retry, TaskFailed
from muster.langgraph import MeteredEmbeddings, MusterSaver, graph_capability, task_context
from muster.pydantic_ai import MusterDurability
from muster.testing import World

agent = Agent("desk")
outer = AsyncClient()
pool = ThreadPoolExecutor(1)
plain = Assistant(Scripted(model_name="plain"))
lead = Assistant(Scripted(model_name="lead"), capabilities=[MusterDurability()])


class Vectors(Embeddings):
    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return [[1.0] for _ in texts]

    def embed_query(self, text: str) -> list[float]:
        return [1.0]


@lead.tool_plain
async def delegate() -> str:
    return (await plain.run("Help.")).output


@agent.capability
async def hop(path: list[str], context: Context) -> Any:
    if not path:
        return context.tenant
    client = outer if path[0].startswith("outer") else context.client
    if path[0].endswith("request"):
        return await client.request("hop", "hop", {"path": path[1:]})
    named: dict[str, Any] = {"tenant": context.tenant} if "named" in path[0] else {}
    return await client.result(await client.submit("hop", {"path": path[1:]}, idempotency_key=str(path), **named))


@agent.capability
async def whose(context: Context) -> Any:
    return context.tenant


@agent.capability
async def call(way: str, context: Context) -> None:
    if way == "request":
        await context.client.request("call", "call", {"way": "agent"})
    elif way == "direct":
        await model_request(Scripted(model_name="direct"), [ModelRequest.user_text_prompt("Help.")])
    elif way == "thread":
        await asyncio.to_thread(plain.run_sync, "Help.")
    elif way == "pool":
        pool.submit(plain.run_sync, "Help.").result()
    elif way == "chain-pool":
        await asyncio.get_running_loop().run_in_executor(pool, FakeListChatModel(responses=["Yes"]).invoke, "Help.")
    elif way == "embedder":
        await Embedder(ScriptedEmbedder("vectors")).embed_query("Some words")
    elif way == "embeddings":
        await MeteredEmbeddings(Vectors()).aembed_query("Some words")
    else:
        await (lead if way == "delegate" else plain).run("Help.")


@agent.capability
async def plan(context: Context) -> Any:
    await context.client.schedules.set("daily", "hop", {"path": [context.tenant]}, every=86_400)
    return (await context.client.schedules.get("daily")).input["path"][0]


@pytest.fixture
def client(muster_world: World) -> Iterator[Client]:
    with agent, Client() as opened:
        yield opened


@pytest.mark.parametrize("hop", ["outer task", "outer request"])
def test_an_outer_client_must_name_the_tenant(client: Client, hop: str) -> None:
    with pytest.raises(MusterError, match=r"use context\.client"):
        client.result(client.submit("hop", {"path": [hop]}, tenant="acme"))


def test_the_tenant_follows_every_client(client: Client) -> None:
    for tenant in ("acme", "bits"):
        path = ["outer named task", "own request", "outer named task", "own task", "own task"]
        assert client.result(client.submit("hop", {"path": path}, tenant=tenant)) == tenant
        assert client.result(client.submit("plan", tenant=tenant)) == tenant


@pytest.mark.parametrize("way", ["outer task", "outer request"])
def test_work_that_would_escape_the_budget_is_refused(client: Client, way: str) -> None:
    with pytest.raises(TaskFailed, match=r"use context\.client"):
        client.result(client.submit("hop", {"path": [way]}, budget={"usd": 1}))


@pytest.mark.parametrize("way", ["async", "blocking", "thread", "pool"])
def test_a_wait_through_any_client_lends_the_tenants_slot(client: Client, way: str) -> None:
    waiter = Agent("waiter")

    def call() -> Any:
        return client.call("whose", tenant="acme")

    @waiter.capability
    async def wait() -> Any:
        if way == "async":
            return await outer.call("whose", tenant="acme")
        if way == "blocking":
            return call()
        if way == "thread":
            return await asyncio.to_thread(call)
        return await asyncio.get_running_loop().run_in_executor(pool, call)

    client.limits.set("tenant:acme", concurrency=1)
    with waiter:
        assert client.result(client.submit("wait", tenant="acme"), timeout=20) == "acme"


def test_every_model_call_is_charged(muster_world: World, client: Client) -> None:
    ways = {
        "agent": ["plain"],
        "delegate": ["lead", "plain"],
        "request": ["plain"],
        "direct": ["direct"],
        "thread": ["plain"],
        "pool": ["plain"],
        "chain-pool": ["fakelistchatmodel"],
        "embedder": ["vectors"],
        "embeddings": ["Vectors"],
    }
    for way, models in ways.items():
        client.result(client.submit("call", {"way": way}, tenant=way))
        costs = httpx.get(f"{muster_world.url}/api/v1/costs", params={"by": "model", "tenant": way}, trust_env=False)
        assert sorted(item["key"] for item in costs.json()["items"]) == models
        with pytest.raises(TaskFailed, match="budget"):
            client.result(client.submit("call", {"way": way}, budget={"tokens": 1}))


def test_a_model_call_leaves_room_for_the_reservation_of_its_task(client: Client) -> None:
    holder = Agent("holder")

    @holder.capability
    async def hold(context: Context) -> None:
        async with context.reserve(tokens=20_000):
            await plain.run("Help.", model_settings={"max_tokens": 100})

    with holder:
        client.result(client.submit("hold", budget={"tokens": 21_000}), timeout=20)


@pytest.mark.parametrize("end", ["returns", "times out", "listener"])
def test_code_that_is_left_running_never_gets_the_tenant(client: Client, end: str) -> None:
    lazy, started = Agent("lazy"), asyncio.Event()
    pollers: list[asyncio.Task[Any]] = []

    async def tenant_of(**options: Any) -> Any:
        async with AsyncClient() as shared:
            try:
                return await shared.result(await shared.submit("hop", {"path": []}, **options))
            except MusterError as error:
                return error.code

    async def poll(starter: Any) -> Any:
        await asyncio.wait([starter])
        return [await tenant_of(), await tenant_of(tenant="bits")]

    def start_poller() -> None:
        pollers.append(asyncio.create_task(poll(asyncio.current_task())))
        started.set()

    @lazy.on("started")
    async def hear(data: Any) -> None:
        start_poller()

    @lazy.capability
    async def start(context: Context) -> None:
        if end == "listener":
            await context.client.publish("started", {})
            return
        start_poller()
        if end == "times out":
            await asyncio.Event().wait()

    @lazy.capability
    async def report() -> Any:
        await started.wait()
        return await pollers[0]

    with lazy:
        client.submit("start", tenant="acme", timeout=0.2 if end == "times out" else 60, retry=Retry(max_attempts=1))
        assert client.result(client.submit("report")) == ["NOT_SUPPORTED", "bits"]


@pytest.mark.parametrize("place", ["late", "listener"])
def test_a_model_call_that_nobody_would_pay_is_refused(client: Client, place: str) -> None:
    loose, ended = Agent("loose"), asyncio.Event()
    chain, ends, left = FakeListChatModel(responses=["Yes"]), list[Any](), list[asyncio.Task[None]]()
    calls: list[Any] = [
        chain.ainvoke,
        lambda text: asyncio.get_running_loop().run_in_executor(pool, chain.invoke, text),
        plain.run,
        lambda text: model_request(Scripted(), [ModelRequest.user_text_prompt(text)]),
        Embedder(ScriptedEmbedder("vectors")).embed_query,
        MeteredEmbeddings(Vectors()).aembed_query,
    ]

    async def ask(starter: Any = None) -> None:
        if starter is not None:
            await asyncio.wait([starter])
        for each in calls:
            try:
                await each("Help.")
                ends.append("sent")
            except MusterError as error:
                ends.append(error.code)
        ended.set()

    @loose.on("asked")
    async def hear(data: Any) -> None:
        await ask()

    @loose.capability
    async def leave(context: Context) -> None:
        if place == "listener":
            await context.client.publish("asked", {})
        else:
            left.append(asyncio.create_task(ask(asyncio.current_task())))

    @loose.capability
    async def report() -> Any:
        await ended.wait()
        return ends

    with loose:
        client.submit("leave", tenant="acme")
        assert client.result(client.submit("report"), timeout=20) == ["NOT_SUPPORTED"] * len(calls)


def test_names_of_a_tenant_are_read_only_for_a_certain_tenant(client: Client) -> None:
    reader = Agent("reader")
    thread: Any = {"configurable": {"thread_id": "cart"}}

    @reader.capability
    async def read(context: Context) -> Any:
        calls = [
            outer.schedules.list(),
            MusterSaver().aget_tuple(thread),
            context.client.schedules.list(),
            MusterSaver(tenant=context.tenant).aget_tuple(thread),
            outer.task(context.id),
        ]
        ends = await asyncio.gather(*calls, return_exceptions=True)
        return [getattr(end, "code", repr(end)) if isinstance(end, Exception) else "read" for end in ends]

    with reader:
        assert client.result(client.submit("read", tenant="acme")) == ["NOT_SUPPORTED"] * 2 + ["read"] * 3
        assert client.result(client.submit("read")) == ["read"] * 5


def test_the_task_of_a_request_draws_on_the_budget_of_its_sender(client: Client) -> None:
    relay = Agent("relay")

    @relay.capability
    async def send(context: Context) -> Any:
        return await context.client.request("submit", "submit", {})

    @relay.capability
    async def submit() -> Any:
        async with AsyncClient() as shared:
            return await shared.call("call", {"way": "agent"})

    with relay, pytest.raises(TaskFailed, match="budget"):
        client.result(client.submit("send", budget={"tokens": 1}, retry=Retry(max_attempts=1)), timeout=20)


class Statement(TypedDict):
    text: str


def test_the_cache_of_a_node_serves_only_the_tenant_that_has_filled_it(client: Client) -> None:
    bank, reads = Agent("bank"), list[Any]()

    def read(state: Statement) -> Statement:
        reads.append(task_context().tenant)
        return {"text": reads[-1]}

    builder = StateGraph(Statement).add_node("read", read, cache_policy=CachePolicy()).add_edge(START, "read")
    graph_capability(bank, "statement", builder.compile(cache=InMemoryCache()))
    with bank:
        for tenant in ("acme", "bits", "acme"):
            assert client.result(client.submit("statement", {"text": ""}, tenant=tenant)) == {"text": tenant}
    assert reads == ["acme", "bits"]
