"""The spans of an agent in an application that has configured OpenTelemetry."""

import asyncio
from collections.abc import Iterator

import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from muster import Agent, Flow, NonRetryable, TaskFailed, _replays
from muster.testing import World


@pytest.fixture
def exporter(monkeypatch: pytest.MonkeyPatch) -> Iterator[InMemorySpanExporter]:
    """The global provider can be set only once, and would remain for other tests."""
    exporter = InMemorySpanExporter()
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(trace, "get_tracer_provider", lambda: provider)
    yield exporter
    provider.shutdown()


def attempts_in(exporter: InMemorySpanExporter) -> list[ReadableSpan]:
    return [span for span in exporter.get_finished_spans() if span.name.startswith("process ")]


def test_a_failed_attempt_exports_no_secret(muster_world: World, exporter: InMemorySpanExporter) -> None:
    agent = Agent("shop")

    @agent.capability
    def charge() -> None:
        raise NonRetryable("Cannot reach postgres://shop:hunter2@db")

    muster_world.start(agent)
    with pytest.raises(TaskFailed):
        muster_world.result(muster_world.client.submit("charge"))
    [attempt] = attempts_in(exporter)
    assert (attempt.status.status_code, attempt.status.description) == (trace.StatusCode.ERROR, "NonRetryable")
    assert "hunter2" not in attempt.to_json()


def test_each_attempt_of_a_cached_workflow_has_a_span(muster_world: World, exporter: InMemorySpanExporter) -> None:
    # A World otherwise replays after every wait. Its fixture also clears this value at the end.
    _replays.forced = None
    agent = Agent("shop")
    named: list[str] = []

    @agent.workflow
    async def large(flow: Flow) -> None:
        await asyncio.gather(*(flow.step(f"step {n}", int, n) for n in range(64)))
        named.append(flow.context.traceparent.split("-")[2])
        await flow.wait_for("paid")
        named.append(flow.context.traceparent.split("-")[2])

    muster_world.start(agent)
    task = muster_world.client.submit("large", timeout=60)
    muster_world.until(lambda: attempts_in(exporter))
    muster_world.client.send_event(task, "paid")
    muster_world.result(task)
    attempts = attempts_in(exporter)
    assert [f"{span.context.span_id:016x}" for span in attempts] == named
    tags = [span.attributes or {} for span in attempts]
    assert [(each["muster.run.id"], each["muster.task.attempt"]) for each in tags] == [(task, 1), (task, 2)]
