"""Every option that the HTTP API has for a task or a capability is offered in Python, or omitted for a reason."""

import inspect
from collections.abc import Mapping
from datetime import datetime
from typing import Any

import httpx
import pytest

from muster import Agent, Breaker, Retry, TaskCancelled, TaskOptions, Unique
from muster._options import task_body
from muster.testing import World

RETRY = Retry(
    max_attempts=2,
    base=1,
    factor=2,
    cap=9,
    retry_on=["A"],
    never_retry=["B"],
    max_rate_limited=3,
    max_outage=60,
    pause_limit="model",
)

OMITTED_FOR_TASKS = {
    "id": "idempotency_key makes a submission repeatable, and the API refuses both together",
    "key": "submit_run() names the tasks of a run",
    "after": "submit_run() has dependencies; the API refuses them with the idempotency key that makes retries safe",
    "on_failure": "it belongs to `after`",
    "step": "the steps of a workflow or handler set it",
    "type": "an alias of `capability`",
    "status": "it has no effect",
    "result": "it has no effect",
}
OMITTED_FOR_CAPABILITIES = {
    "cost_estimate": "free text that only the registry shows; the description can hold it",
    "accepts_untrusted": "sent in the place of `untrusted`, for the value 'allow'",
}


def declared(schema: Any, document: Any, prefix: str = "") -> set[str]:
    """The paths of the fields of a JSON Schema. Objects in lists are not included."""
    if "$ref" in schema:
        return declared(document["components"]["schemas"][schema["$ref"].split("/")[-1]], document, prefix)
    paths = {path for each in schema.get("anyOf", ()) for path in declared(each, document, prefix)}
    for name, field in schema.get("properties", {}).items():
        paths |= {prefix + name, *declared(field, document, f"{prefix}{name}.")}
    return paths


def sent(body: Mapping[str, Any], prefix: str = "") -> set[str]:
    nested = (sent(value, f"{prefix}{name}.") for name, value in body.items() if isinstance(value, dict))
    return {prefix + name for name in body}.union(*nested)


@pytest.fixture
def document(muster_world: World) -> Any:
    return httpx.get(f"{muster_world.url}/openapi.json", trust_env=False).json()


def body_of(document: Any, path: str, method: str = "post") -> Any:
    schema = document["paths"][path][method]["requestBody"]["content"]["application/json"]["schema"]
    return document["components"]["schemas"][schema["$ref"].split("/")[-1]] if "$ref" in schema else schema


def test_the_options_of_a_task(document: Any) -> None:
    options = TaskOptions(
        priority="high",
        timeout=1,
        retry=RETRY,
        requires_approval=True,
        risk=0.5,
        assigned_to="ann",
        requires=["gpu"],
        route="queue",
        limits=["model"],
        locks=["file:a"],
        tenant="acme",
        order_key="a",
        labels={},
        budget={},
        on_budget_spent="ask",
        not_before=1,
        deadline=2,
        expiration=3,
        parent="a",
        detached=True,
        unique=Unique("a", hold=1, debounce=1, max_wait=2, replace=True),
    )
    assert options.keys() == TaskOptions.__annotations__.keys()
    known, offered = declared(body_of(document, "/api/v1/tasks"), document), sent(task_body("echo", 1, options))
    offered |= sent(task_body("echo", 1, TaskOptions(not_before=datetime.now(), deadline=datetime.now())))
    assert offered - known == set()
    assert known - offered == OMITTED_FOR_TASKS.keys()


def test_a_run_and_its_tasks_take_the_options_of_submit(muster_world: World) -> None:
    client = muster_world.client
    scan = {"key": "scan", "capability": "idle", "timeout": 1.5, "retry": Retry(max_attempts=7)}
    as_fields = {"key": "pr", "capability": "idle", "after": ["scan"], "retry": {"max_attempts": 5}}
    first = client.submit_run([scan, as_fields], name="Upgrade", priority="P1", deadline=600, unique="mobile")
    assert client.submit_run([scan], unique="mobile") == first
    stored = [httpx.get(f"{muster_world.url}/api/v1/tasks/{id}", trust_env=False).json() for id in first.values()]
    assert [(task["priority"], task["max_attempts"]) for task in stored] == [("P1", 7), ("P1", 5)]
    assert stored[0]["constraints"] == {"timeout": 1.5}
    assert "deadline_at" in stored[1]

    second = client.submit_run([scan], unique=Unique("mobile", replace=True))
    with pytest.raises(TaskCancelled):
        client.result(first["scan"])
    run = second["scan"].partition(".")[0]
    assert client.set_priority(run, "P0") == "P2"
    assert client.cancel(run)


@pytest.mark.parametrize("decorator", ["capability", "workflow"])
def test_the_options_of_a_capability(muster_world: World, document: Any, decorator: str) -> None:
    async def echo(value: int) -> int:
        return value

    agent = Agent("ann")
    getattr(agent, decorator)(
        description="Echoes.",
        tags=["a"],
        retry=RETRY,
        breaker=Breaker(window=10, volume=2, percent=50, open_for=1, max_open_for=2, ignore=[KeyError]),
        limits=["model"],
        label_fields=["value"],
        route_by="language",
        expiration=60,
        expose={"protocols": ["mcp"], "budget": {"usd": 1}, "reveal": ["tools"]},
        untrusted="ask",
        **({"timeout": 5} if decorator == "capability" else {}),
    )(echo)
    muster_world.start(agent)
    [found] = httpx.get(f"{muster_world.url}/agents", trust_env=False).json()["items"]
    known = declared(body_of(document, "/register")["properties"]["capabilities"]["items"], document)
    of_the_other = {"timeout_ms"} if decorator == "workflow" else {"workflow_versions"}
    assert known - sent(found["capabilities"][0]) == OMITTED_FOR_CAPABILITIES.keys() | of_the_other


def test_the_options_of_a_schedule_and_a_conversation(muster_world: World, document: Any) -> None:
    client = muster_world.client
    for method, path, verb, renamed in [
        (client.schedules.set, "/api/v1/schedules/{name}", "put", {"task": "options"}),
        (client.workflows.post_or_start, "/api/v1/conversations", "post", {"type": "name"}),
    ]:
        fields = {renamed.get(name, name).removesuffix("_ms") for name in body_of(document, path, verb)["properties"]}
        assert fields - inspect.signature(method).parameters.keys() == set()  # type: ignore[arg-type]


def test_a_budget_in_a_unit_that_no_model_reports_gets_a_warning(caplog: pytest.LogCaptureFixture) -> None:
    task_body("answer", {}, {"budget": {"dollars": 1, "tokens": 1000}})
    assert ["'dollars' limits only" in message for message in caplog.messages] == [True]
