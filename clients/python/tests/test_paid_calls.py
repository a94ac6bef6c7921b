"""Every public method of a model class is charged, is refused, or makes no request. A new one must be listed."""

import asyncio
import inspect
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from contextvars import Context as Variables
from dataclasses import replace
from datetime import timedelta
from typing import Any

import httpx
import pydantic
import pydantic_ai as ai
import pytest
from langchain_core.embeddings import Embeddings
from langchain_core.language_models import LLM, BaseChatModel, BaseLLM
from langchain_core.messages import AIMessage, AIMessageChunk, HumanMessage
from langchain_core.outputs import ChatGeneration, ChatGenerationChunk, ChatResult
from langchain_core.prompt_values import StringPromptValue
from langgraph.store.base.embed import EmbeddingsLambda
from pydantic_ai import direct
from pydantic_ai.capabilities import BatchModelRequests, NativeCompaction
from pydantic_ai.embeddings import TestEmbeddingModel
from pydantic_ai.images import TestImageGenerationModel
from pydantic_ai.messages import BinaryContent, CompactionPart, ModelRequest, ModelResponse, TextPart
from pydantic_ai.models import Model, ModelRequestContext, ModelRequestParameters
from pydantic_ai.models.batch import BatchRequest
from pydantic_ai.models.decision import DecisionModel, DecisionRequest, DecisionResponse
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.realtime import RealtimeModel
from pydantic_ai.transcription import TestTranscriptionModel, TranscriptionResult
from pydantic_ai.usage import RequestUsage

from muster import Agent, Context, Flow, Retry, TaskFailed
from muster.errors import BudgetSpent
from muster.langgraph import MeteredEmbeddings
from muster.pydantic_ai import MusterDurability
from muster.testing import World

USED: Any = {"input_tokens": 500, "output_tokens": 100, "total_tokens": 600}
requests: list[None] = []


def sent[T](answer: T) -> T:
    requests.append(None)
    return answer


class Chat(BaseChatModel):
    _llm_type = "chat"

    def _generate(self, *args: Any, **options: Any) -> ChatResult:
        return sent(ChatResult(generations=[ChatGeneration(message=AIMessage("Yes", usage_metadata=USED))]))

    def _stream(self, *args: Any, **options: Any) -> Iterator[ChatGenerationChunk]:
        yield sent(ChatGenerationChunk(message=AIMessageChunk(content="Yes", usage_metadata=USED)))


class Text(LLM):
    _llm_type = "text"

    def _call(self, *args: Any, **options: Any) -> str:
        return sent("Yes")


class Vectors(Embeddings):
    model = "vectors"

    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return sent([[1.0] for _ in texts])

    def embed_query(self, text: str) -> list[float]:
        return self.embed_documents([text])[0]


def answer(*_: Any, **details: Any) -> ModelResponse:
    usage = RequestUsage(input_tokens=500, output_tokens=100)
    return sent(ModelResponse([TextPart("Yes")], usage=usage, provider_details=details))


async def stream(*_: Any) -> AsyncIterator[str]:
    yield sent("Yes")


class Scripted(FunctionModel):
    async def compact_messages(self, request_context: Any, *, instructions: str | None = None) -> ModelResponse:
        return replace(answer(), parts=[CompactionPart("Yes", provider_name=self.system)])


class Embedding(TestEmbeddingModel):
    async def embed(self, *args: Any, **options: Any) -> Any:
        return sent(await super().embed(*args, **options))


class Drawing(TestImageGenerationModel):
    async def generate(self, *args: Any, **options: Any) -> Any:
        return sent(await super().generate(*args, **options))


class Hearing(TestTranscriptionModel):
    async def transcribe(self, *args: Any, **options: Any) -> TranscriptionResult:
        usage = RequestUsage(audio_seconds=600)
        return sent(TranscriptionResult("Yes", model_name=self.model_name, provider_name="openai", usage=usage))


class Deciding(DecisionModel[None]):
    model_name = system = "deciding"

    async def decide(self, *args: Any, **options: Any) -> DecisionResponse:
        return sent(DecisionResponse(answers={}, model_name="deciding", usage=RequestUsage(input_tokens=600)))


class Talking(RealtimeModel):
    model_name = system = "talking"

    @asynccontextmanager
    async def connect(self, *args: Any, **options: Any) -> AsyncIterator[Any]:
        yield sent(None)

    connect_webrtc = connect

    async def create_client_secret(self, *args: Any, **options: Any) -> Any:
        return sent(None)

    answer_webrtc_offer = create_client_secret


async def finish(result: Any) -> None:
    """Awaits, enters or reads whatever a method has returned."""
    if inspect.isawaitable(result):
        await finish(await result)
    elif hasattr(result, "__aenter__"):
        async with result as entered:
            await (entered.get_output() if hasattr(entered, "get_output") else read(entered))
    else:
        await read(result)


async def read(result: Any) -> None:
    if hasattr(result, "__aiter__"):
        async for _ in result:
            pass


def finish_sync(result: Any) -> Any:
    if hasattr(result, "__enter__"):
        with result as entered:
            return entered.get_output() if hasattr(entered, "get_output") else list(entered)
    return list(result) if isinstance(result, Iterator) else result


async def one_prompt() -> AsyncIterator[str]:
    yield "Hi"


async def raw_batch(model: Model) -> None:
    await model.batch_create([await model.batch_encode(BATCH[0])])


type Calls = dict[str, Callable[[Any], Any]]


def called(names: str, *args: Any, **options: Any) -> Calls:
    return {name: lambda model, name=name: getattr(model, name)(*args, **options) for name in names.split()}  # type: ignore[misc]


MESSAGES: Any = [ModelRequest.user_text_prompt("Hi")]
HISTORY: Any = [*MESSAGES, ModelResponse([TextPart("Yes")])] * 3
REQUEST = (MESSAGES, None, ModelRequestParameters())
BATCH = [BatchRequest(custom_id="a", messages=MESSAGES)]
AUDIO = BinaryContent(b"sound", media_type="audio/wav")
SOON = timedelta(milliseconds=1)
scripted = Scripted(answer, stream_function=stream, profile={"supports_compaction_on_demand": True})

RUNNABLE: Calls = {
    **called("invoke ainvoke stream astream astream_events astream_log", "Hi"),
    **called("batch abatch batch_as_completed abatch_as_completed", ["Hi"]),
    **called("generate_prompt agenerate_prompt", [StringPromptValue(text="Hi")]),
    "transform": lambda model: model.transform(iter(["Hi"])),
    "atransform": lambda model: model.atransform(one_prompt()),
}
# These return a runnable that calls the methods above, or describe the model.
UNPAID_RUNNABLE = """as_tool asdict assign bind bind_tools config_schema configurable_alternatives configurable_fields
    get_config_jsonschema get_graph get_input_jsonschema get_input_schema get_lc_namespace get_name get_num_tokens
    get_num_tokens_from_messages get_output_jsonschema get_output_schema get_prompts get_token_ids is_lc_serializable
    lc_id map pick pipe save set_verbose to_json to_json_not_implemented with_alisteners with_config with_fallbacks
    with_listeners with_retry with_structured_output with_types """ + " ".join(dir(pydantic.BaseModel))


async def chat_events(model: BaseChatModel) -> None:
    await (await model.astream_events("Hi", version="v3"))


CLASSES: list[tuple[Any, Any, Calls, str]] = [
    (
        BaseChatModel,
        Chat(),
        {
            **RUNNABLE,
            **called("generate agenerate", [[HumanMessage("Hi")]]),
            "stream_events": lambda model: model.stream_events("Hi", version="v3").output,
            "astream_events v3": chat_events,
        },
        UNPAID_RUNNABLE,
    ),
    # LangChain implements stream_events() only for chat models.
    (BaseLLM, Text(), {**RUNNABLE, **called("generate agenerate", ["Hi"])}, f"{UNPAID_RUNNABLE} stream_events"),
    (
        Embeddings,
        Vectors(),
        {**called("embed_query aembed_query", "Hi"), **called("embed_documents aembed_documents", ["Hi"])},
        "",
    ),
    (
        ai.Agent,
        ai.Agent(scripted),
        {
            **called("run run_sync run_stream run_stream_sync run_stream_events iter", "Hi"),
            **called("compact_history", HISTORY, capabilities=[NativeCompaction()]),
        },
        # Those of the first line pass their calls to iter(), a Model or a RealtimeModel.
        """realtime set_mcp_sampling_model to_cli to_cli_sync to_web
        from_file from_spec instructions instrument_all is_call_tools_node is_end_node is_model_request_node
        is_user_prompt_node on_event output_json_schema output_validator override parallel_tool_call_execution_mode
        render_description state system_prompt system_prompt_parts tool tool_plain toolset using_sleep
        using_thread_executor""",
    ),
    (
        Model,
        scripted,
        {
            **called("request request_stream", *REQUEST),
            "compact_messages": lambda model: model.compact_messages(
                ModelRequestContext(
                    model=model, messages=MESSAGES, model_settings=None, model_request_parameters=REQUEST[2]
                )
            ),
        },
        # A batch is refused below.
        """batch_encode batch_create accepts_server_state accepts_stateless_artifacts batch_cancel batch_decode
        batch_request_size batch_results batch_status cancel_suspended_response continuation_delay count_tokens
        customize_request_parameters prepare_messages prepare_request profile resolve_cache_retention
        resolve_prompt_cache_retention supported_native_tools unsupported_native_tool_settings""",
    ),
    (DecisionModel, Deciding(), called("decide", DecisionRequest(state="Hi", questions={}), {}), " ".join(dir(Model))),
    (
        direct,
        direct,
        {
            **called("model_request model_request_sync", scripted, MESSAGES),
            **called("model_request_stream model_request_stream_sync", scripted, MESSAGES),
            **called("model_request_batch", scripted, BATCH, poll_interval=SOON),
        },
        "",
    ),
    (
        ai.Embedder,
        ai.Embedder(Embedding()),
        {
            **called("embed embed_sync", "Hi", input_type="query"),
            **called("embed_query embed_query_sync embed_documents embed_documents_sync", "Hi"),
        },
        "count_tokens count_tokens_sync instrument_all max_input_tokens max_input_tokens_sync override",
    ),
    (
        ai.EmbeddingModel,
        Embedding(),
        called("embed", "Hi", input_type="query"),
        "count_tokens max_input_tokens prepare_embed",
    ),
    (
        ai.ImageGenerator,
        ai.ImageGenerator(Drawing()),
        called("generate generate_sync", "Hi"),
        "instrument_all override",
    ),
    (ai.ImageGenerationModel, Drawing(), called("generate", "Hi"), "prepare_generate"),
    (ai.Transcriber, ai.Transcriber(Hearing()), called("transcribe transcribe_sync", AUDIO), "instrument_all override"),
    (ai.TranscriptionModel, Hearing(), called("transcribe", AUDIO), "prepare_transcribe profile"),
]
REALTIME = called("connect connect_webrtc create_client_secret answer_webrtc_offer")
UNPAID_REALTIME = "hang_up profile supported_native_tools unsupported_native_tool_settings"

agent = Agent("payer")
codes: list[Callable[[Context], Any]] = []


@agent.capability
async def pay(context: Context) -> None:
    await finish(codes[-1](context))


@pytest.fixture
def run(muster_world: World) -> Callable[..., Any]:
    """Returns the number of requests, and the cost or the error."""
    muster_world.start(agent)

    def submit(code: Callable[[Context], Any], **options: Any) -> Any:
        codes.append(code)
        requests.clear()
        task = muster_world.client.submit("pay", retry=Retry(max_attempts=1), **options)
        try:
            muster_world.client.result(task, timeout=20)
        except TaskFailed as error:
            return len(requests), str(error)
        return len(requests), muster_world.client.task(task).get("cost")

    return submit


def in_thread(call: Callable[[Any], Any], model: Any) -> Callable[[Context], Any]:
    return lambda _: asyncio.to_thread(lambda: finish_sync(call(model)))


def unlisted(kind: Any, calls: Calls, unpaid: str) -> set[str]:
    names = getattr(kind, "__all__", dir(kind))
    return {name for name in names if name[0] != "_" and inspect.isroutine(getattr(kind, name))} - {
        *calls,
        *unpaid.split(),
    }


@pytest.mark.parametrize(("kind", "model", "calls", "unpaid"), CLASSES, ids=[each[0].__name__ for each in CLASSES])
def test_every_method_is_charged(run: Any, kind: Any, model: Any, calls: Calls, unpaid: str) -> None:
    assert unlisted(kind, calls, unpaid) == set()
    for name, call in calls.items():
        count, cost = run(in_thread(call, model), budget={"tokens": 100_000})
        assert count == 1 and isinstance(cost, dict) and 0 < cost["tokens"] <= 600, (name, cost)
        count, error = run(in_thread(call, model), budget={"tokens": 1})
        assert count == 0 and "budget" in error, name


def test_a_call_without_usage_needs_a_reservation_under_a_budget(run: Any, muster_world: World) -> None:
    assert unlisted(RealtimeModel, REALTIME, UNPAID_REALTIME) == set()
    for tenant in ({"name": "capped", "budget": {"usd": 5}}, {"name": "free"}):
        created = httpx.post(f"{muster_world.url}/api/v1/tenants", json=tenant, trust_env=False)
        assert created.is_success, created.text
    for call, model in [(raw_batch, scripted), *((each, Talking()) for each in REALTIME.values())]:

        def plain(_: Context, call: Any = call, model: Any = model) -> Any:
            return call(model)

        async def reserved(context: Context) -> None:
            async with context.reserve(usd=1) as reservation:
                await finish(plain(context))
                await reservation.settle(usd=0.5)

        for limited in ({"budget": {"tokens": 100_000}}, {"tenant": "capped"}):
            count, error = run(plain, **limited)
            assert count == 0 and "context.reserve(" in error
        assert run(reserved, budget={"usd": 5}) == (1, {"usd": 0.5})
        for unlimited in ({}, {"tenant": "free"}, {"budget": {"emails": 3}}):
            assert run(plain, **unlimited) == (1, None)


@pytest.mark.parametrize("is_durable", [False, True])
def test_a_batched_run_is_charged_the_rates_of_batches(run: Any, is_durable: bool) -> None:
    batching = BatchModelRequests(max_wait=SOON, poll_interval=SOON)
    capabilities: Any = [batching, MusterDurability()] if is_durable else [batching]
    batched = ai.Agent(Scripted(answer, model_name="gpt-5"), name="batched", capabilities=capabilities)
    usd = (500 * 1.25 + 100 * 10) / 2e6
    assert run(lambda _: batched.run("Hi"), budget={"usd": 1}) == (1, {"tokens": 600, "usd": usd})
    assert run(lambda _: batched.run("Hi"), budget={"tokens": 1})[0] == 0


@pytest.mark.parametrize("is_durable", [False, True])
def test_pending_batched_requests_hold_their_reservations(muster_world: World, is_durable: bool) -> None:
    # No batch fills, and none is submitted by a timer.
    batching = BatchModelRequests(max_requests=3, max_wait=None, poll_interval=SOON)
    capabilities: Any = [batching, MusterDurability()] if is_durable else [batching]
    model = Scripted(answer, model_name="gpt-5", settings={"max_tokens": 590})
    batched = ai.Agent(model, name="batched", capabilities=capabilities)

    async def ask() -> list[str]:
        answers = await asyncio.gather(*(batched.run(f"Hi {n}") for n in range(3)), return_exceptions=True)
        return sorted(type(each).__name__ for each in answers)

    async def in_workflow(flow: Flow) -> list[str]:
        return await ask()

    worker = Agent("batcher")
    worker.workflow("ask")(in_workflow) if is_durable else worker.capability(ask)
    requests.clear()
    muster_world.start(worker)
    task = muster_world.client.submit("ask", budget={"tokens": 1500}, retry=Retry(max_attempts=1))
    with suppress(TaskFailed):
        muster_world.result(task)
    assert (len(requests), muster_world.client.task(task)["cost"]["tokens"]) == (2, 1200)


@pytest.mark.parametrize("place", ["handler", "workflow", "thread"])
def test_a_batch_that_the_budget_has_split_is_submitted_to_its_end(muster_world: World, place: str) -> None:
    # Only a full batch is submitted, and the budget has room for two reservations at a time.
    batching = BatchModelRequests(max_requests=3, max_wait=None, poll_interval=SOON)
    capabilities: Any = [batching, MusterDurability()] if place == "workflow" else [batching]
    model = Scripted(answer, model_name="gpt-5", settings={"max_tokens": 2000})
    batched = ai.Agent(model, name="batched", capabilities=capabilities)

    async def ask() -> int:
        return len(await asyncio.gather(*(batched.run(f"Hi {n}") for n in range(3))))

    def in_thread() -> int:
        return asyncio.run(ask())

    worker = Agent("batcher")
    code: Any = in_thread if place == "thread" else ask
    worker.workflow("ask")(code) if place == "workflow" else worker.capability("ask")(code)
    muster_world.start(worker)
    task = muster_world.client.submit("ask", budget={"tokens": 5000})
    assert (muster_world.result(task), muster_world.client.task(task)["cost"]["tokens"]) == (3, 1800)


def test_a_batch_is_submitted_without_the_request_that_the_budget_has_refused(run: Any) -> None:
    batching = BatchModelRequests(max_requests=2, max_wait=None, poll_interval=SOON)
    model = Scripted(answer, model_name="gpt-5", settings={"max_tokens": 590})
    batched = ai.Agent(model, name="batched", capabilities=[batching])

    async def ask(_: Context) -> None:
        with suppress(BudgetSpent):
            await batched.run("word " * 5000)
        await batched.run("Hi")

    count, cost = run(ask, budget={"tokens": 1500})
    assert (count, cost["tokens"]) == (1, 600)


def test_a_batched_request_keeps_its_reservation_while_its_workflow_is_suspended(muster_world: World) -> None:
    capabilities: Any = [BatchModelRequests(max_wait=SOON, poll_interval=timedelta(seconds=30)), MusterDurability()]
    batched = ai.Agent(Scripted(answer, model_name="gpt-5"), name="batched", capabilities=capabilities)
    worker = Agent("batcher")

    @worker.workflow
    async def ask(flow: Flow) -> None:
        await batched.run("Hi")

    muster_world.start(worker)
    task = muster_world.client.submit("ask", budget={"tokens": 100_000})

    def budget() -> Any:
        return httpx.get(f"{muster_world.url}/api/v1/budgets/{task}", trust_env=False).json()

    muster_world.until(lambda: muster_world.client.task(task)["status"] == "suspended")
    assert budget()["reserved"]["tokens"] > 600
    muster_world.result(task)
    assert (budget()["spent"]["tokens"], budget()["reserved"].get("tokens", 0)) == (600, 0)


async def overspends(context: Context) -> None:
    for tokens in (3100, 100):
        await context.spend(tokens=tokens)


async def reserves(context: Context) -> None:
    async with context.reserve(tokens=3200) as reservation:
        await reservation.settle(tokens=3200)


STOPPED_BY_BUDGET: dict[str, Callable[[Context], Any]] = {
    "spend": overspends,
    "reserve": reserves,
    "concurrent calls": lambda _: asyncio.gather(*(ai.Agent(scripted).run("Hi " * 6000) for _ in range(2))),
    "threads": lambda _: asyncio.gather(*(asyncio.to_thread(Chat().invoke, "Hi " * 6000) for _ in range(2))),
    "beside a wait": lambda context: asyncio.gather(context.sleep("pause", 60), reserves(context)),
}


@pytest.mark.parametrize("code", STOPPED_BY_BUDGET.values(), ids=STOPPED_BY_BUDGET.keys())
def test_a_handler_that_waits_for_a_larger_budget_does_not_restart(muster_world: World, code: Any) -> None:
    starts: list[Context] = []
    requests.clear()
    codes.append(lambda context: starts.append(context) or code(context))  # type: ignore[func-returns-value]
    muster_world.start(agent)
    client = muster_world.client
    task = client.submit("pay", budget={"tokens": 3000}, on_budget_spent="ask")
    muster_world.approval(task)
    muster_world.until(lambda: client.task(task)["status"] == "suspended")
    raised = {"limits": {"tokens": 100_000}}
    httpx.post(f"{muster_world.url}/api/v1/budgets/{task}/raise", json=raised, trust_env=False).raise_for_status()
    muster_world.result(task)
    assert (len(starts), client.task(task)["cost"]["tokens"]) == (1, 600 * len(requests) or 3200)


def test_a_model_that_calls_one_of_another_kind_pays_for_both(run: Any) -> None:
    async def retrieve(*_: Any) -> ModelResponse:
        await ai.Embedder(Embedding()).embed_query("Hi")
        return answer()

    assert run(lambda _: ai.Agent(Scripted(retrieve)).run("Hi"))[1]["tokens"] > 600


def test_a_transcription_is_charged_by_its_duration(run: Any) -> None:
    assert run(lambda _: Hearing("whisper-1").transcribe(AUDIO), budget={"usd": 1})[1]["usd"] == pytest.approx(0.06)


def test_the_traffic_type_of_google_cloud_selects_the_tier(run: Any) -> None:
    def usd(traffic_type: str) -> Any:
        model = Scripted(lambda *_: answer(traffic_type=traffic_type), model_name="gemini-2.5-flash-lite")
        return run(lambda _: model.request(*REQUEST), budget={"usd": 1})[1]["usd"]

    assert usd("ON_DEMAND_FLEX") < usd("ON_DEMAND") < usd("ON_DEMAND_PRIORITY")


def test_an_embedding_is_charged_once_and_a_local_function_not_at_all(run: Any) -> None:
    assert run(lambda _: MeteredEmbeddings(Vectors()).aembed_query("Hi")) == run(lambda _: Vectors().aembed_query("Hi"))
    local = EmbeddingsLambda(lambda texts: [[1.0] for _ in texts])
    assert run(lambda _: local.aembed_query("Hi"), budget={"usd": 1}) == (0, None)


@pytest.mark.parametrize("call", [Chat().invoke, ai.Agent(scripted).run_sync], ids=["langchain", "pydantic"])
def test_a_thread_has_the_budget_of_its_handler(run: Any, call: Any) -> None:
    def ask(**options: Any) -> None:
        thread = threading.Thread(target=call, args=["Hi"], **options)
        thread.start()
        thread.join()

    assert run(lambda _: ask(), budget={"tokens": 100_000}) == (1, {"tokens": 600})
    assert run(lambda _: ask(context=Variables()), budget={"tokens": 1}) == (1, None)


def test_a_thread_that_a_pool_starts_in_a_handler_serves_later_callers(run: Any) -> None:
    with ThreadPoolExecutor(1) as pool:
        run(lambda _: pool.submit(Chat().invoke, "Hi").result(), budget={"tokens": 100_000})
        assert pool.submit(Chat().invoke, "Hi").result().text == "Yes"
