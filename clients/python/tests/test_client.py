"""The client against an agent in this process: on the servers of test/python/package.full.test.ts, or in memory."""

import asyncio
import os
from collections.abc import Iterator
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from muster import (
    Agent,
    AsyncClient,
    Chunk,
    Client,
    Context,
    Flow,
    Reset,
    Retry,
    SyncContext,
    TaskCancelled,
    TaskFailed,
)
from muster.errors import InvalidInput, TaskNotFound, WaitTimeout
from muster.testing import World

REAL_API = os.environ.get("MUSTER_API_URL")

agent = Agent("pat")


@dataclass
class Sum:
    total: int


@agent.capability
async def add(a: int, b: int = 0) -> Sum:
    return Sum(a + b)


@agent.capability
def gather(context: SyncContext) -> int:
    return sum(result["total"] for result in context.dependencies().values())


@agent.capability(retry=Retry(base=0.001))
async def count(to: int, context: Context) -> None:
    for number in range(to):
        await context.emit(f"{context.attempt}\u2028{number}")
    if context.attempt == 1:
        raise ValueError("once more")


@agent.capability
def delegate(context: SyncContext) -> list[str]:
    with context.client as client:
        return [client.submit("add", {"a": 1}), context.traceparent]


@agent.capability
def trace_of(context: SyncContext) -> dict[str, str]:
    return context.trace_headers


@agent.capability
def relay_trace(context: SyncContext) -> list[object]:
    with context.client as client:
        return [context.trace_headers, client.submit("trace_of")]


@agent.capability
def store(path: str, context: SyncContext) -> None:
    context.artifact("copy.txt", Path(path))


@agent.capability
async def echo(value: str, times: int = 1) -> str:
    return value * times


lookups: list[None] = []


@agent.workflow
async def lookup(flow: Flow) -> int:
    def find() -> None:
        lookups.append(None)
        raise KeyError("k")

    with suppress(KeyError):
        await flow.step("find", find, retry=Retry(base=0.001, never_retry=[LookupError]))
    return len(lookups)


@pytest.fixture(scope="module")
def client(request: pytest.FixtureRequest) -> Iterator[Client]:
    in_memory = nullcontext() if REAL_API else World(request.getfixturevalue("muster_server"))
    with in_memory, agent, Client(REAL_API) as client:
        yield client


def test_results_have_the_requested_type(client: Client) -> None:
    task = client.submit("add", {"a": 1, "b": 2}, priority="high", timeout=30, deadline=60)
    assert client.result(task) == {"total": 3}
    assert client.result(task, Sum) == Sum(3)
    tasks = client.submit_many("add", [{"a": a} for a in range(150)], labels={"team": "core"})
    assert [client.result(task, Sum).total for task in tasks] == list(range(150))


def test_a_submission_with_a_key_can_be_repeated(client: Client) -> None:
    deadline = datetime.now() + timedelta(hours=1)
    assert len({client.submit("add", {"a": 1}, idempotency_key="größe\n", deadline=deadline) for _ in range(2)}) == 1
    assert len({client.submit("add", {"a": 1}, idempotency_key="k", not_before=1, deadline=60) for _ in range(2)}) == 1


def test_a_step_is_not_retried_for_a_subclass_of_a_listed_exception(client: Client) -> None:
    assert client.call("lookup") == 1


def test_a_run_passes_results_to_dependents(client: Client) -> None:
    parts = [{"key": key, "capability": "add", "parameters": {"a": 2}} for key in "ab"]
    ids = client.submit_run([{"key": "all", "capability": "gather", "after": ["a", "b"]}, *parts])
    assert client.result(ids["all"]) == 4


def test_errors_are_typed(client: Client) -> None:
    with pytest.raises(TaskFailed, match="a: expected integer, got str") as failed:
        client.call("add", {"a": "one"})
    assert failed.value.details["reason"] == "invalid_input"
    with pytest.raises(TaskNotFound):
        client.task("nothing")
    with pytest.raises(InvalidInput):
        client.submit("no spaces")
    with pytest.raises(TypeError, match="Unknown option 'timeout_ms'"):
        client.submit("add", timeout_ms=1)  # type: ignore[call-arg]


def test_call_limits_its_wait(client: Client) -> None:
    with pytest.raises(WaitTimeout, match="is still blocked"):
        client.call("add", {"a": 1}, requires_approval=True, timeout=60, wait=0.05)


def test_call_warns_that_timeout_does_not_limit_its_wait(client: Client, caplog: pytest.LogCaptureFixture) -> None:
    assert client.call("add", {"a": 1}, not_before=1.5, timeout=1) == {"total": 1}
    assert "To limit the wait, pass `wait`" in caplog.text


def test_approval_and_cancellation(client: Client) -> None:
    approved, refused, cancelled = (client.submit("add", {"a": 1}, requires_approval=True) for _ in range(3))
    with pytest.raises(WaitTimeout, match="is still blocked"):
        client.result(approved, timeout=0.05)
    assert client.approve(approved) and client.result(approved) == {"total": 1}
    assert client.refuse(refused, "No.")
    assert client.cancel(cancelled) and not client.cancel(approved)
    with pytest.raises(TaskCancelled):
        client.result(cancelled)


def test_a_stream_has_the_chunks_of_the_attempt_that_counted(client: Client) -> None:
    chunks: list[Chunk] = []
    for item in client.stream(client.submit("count", {"to": 2500})):
        if isinstance(item, Reset):
            chunks = [chunk for chunk in chunks if chunk.segment not in item.discard]
        else:
            chunks.append(item)
    assert [chunk.data for chunk in chunks] == [f"2\u2028{number}" for number in range(2500)]


def test_a_handler_submits_within_its_tree_and_trace(client: Client) -> None:
    provider = pytest.importorskip("opentelemetry.sdk.trace").TracerProvider()
    with provider.get_tracer("test").start_as_current_span("caller") as span:
        task = client.submit("delegate")
    trace_id = f"{span.get_span_context().trace_id:032x}"
    child, traceparent = client.result(task)
    assert client.task(child)["parent"] == task
    assert trace_id in traceparent and trace_id in client.task(child)["traceparent"]


def test_tracestate_and_baggage_reach_a_handler_and_its_child(client: Client) -> None:
    propagate = pytest.importorskip("opentelemetry.propagate")
    context = pytest.importorskip("opentelemetry.context")
    extras = {"tracestate": "shop=eu1", "baggage": "plan=gold%20plus"}
    token = context.attach(propagate.extract({"traceparent": f"00-{'a' * 32}-{'b' * 16}-01", **extras}))
    task = client.submit("relay_trace")
    context.detach(token)
    headers, child = client.result(task)
    assert extras.items() <= headers.items()
    assert extras.items() <= client.result(child).items()


def test_artifacts_and_large_values(client: Client, tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(b"x" * 600_000)
    task = client.submit("store", {"path": str(tmp_path / "file")})
    client.result(task)
    assert client.artifact(task, "copy.txt") == b"x" * 600_000
    assert client.call("echo", {"value": "y" * 2_000_000}) == "y" * 2_000_000


@pytest.mark.skipif(not REAL_API, reason="needs an API with a small MUSTER_MAX_VALUE")
def test_a_result_that_is_too_large(client: Client) -> None:
    with pytest.raises(TaskFailed) as failed:
        client.call("echo", {"value": "z", "times": 20_000_000})
    assert failed.value.details["error"]["code"] == "PAYLOAD_TOO_LARGE"


def test_the_async_client_and_agent(client: Client) -> None:
    other = Agent("sam")
    other.capability("plus")(add)

    async def main() -> object:
        async with other, AsyncClient() as client:
            return await client.call("plus", {"a": 5})

    assert asyncio.run(main()) == {"total": 5}
