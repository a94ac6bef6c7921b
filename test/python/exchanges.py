"""A program that knows only the HTTP bodies, and validates them with strict models. The argument names an exchange."""

import json
import os
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timezone
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import Queue
from typing import Any, Literal
from uuid import UUID, uuid4

import httpx
from pydantic import UUID4, BaseModel, ConfigDict

ROOT = "/api/v1/collaboration"
STRICT = {"muster-strict-events": "true"}
api = httpx.Client(base_url=os.environ["MUSTER_API_URL"], timeout=30, trust_env=False)


class Open(BaseModel):
    """No field has a default, so an optional field must be present as null."""

    model_config = ConfigDict(strict=True)


class Closed(Open):
    model_config = ConfigDict(extra="forbid")


class Request(Closed):
    event_type: Literal["agent_request"]
    event_id: UUID4
    source_agent: str
    target_agent: str
    action: str
    parameters: dict[str, Any]
    callback_url: str | None
    priority: Literal["low", "medium", "high", "critical"]
    timeout_seconds: int
    correlation_id: str | None
    created_at: datetime


class Response(Closed):
    event_type: Literal["agent_response"]
    event_id: UUID4
    request_id: UUID
    source_agent: str
    target_agent: str
    status: Literal["success", "error", "timeout"]
    result: dict[str, Any] | None
    error: str | None
    duration_ms: int
    created_at: datetime


class HandoffAsked(Open):
    thread_id: str
    message_id: str


class Assigned(Open):
    task_id: str
    agent_id: str


class Failed(Assigned):
    error: str


class Reported(Open):
    finding_id: str
    agent_id: str
    category: Literal["observation", "hypothesis", "conclusion"]
    content: str


class Collaboration(Open):
    agent: str
    thread: str


class VoteResult(Open):
    proposal: dict[str, Any]
    decision: Literal["approved", "rejected", "expired"]
    votes_for: int
    votes_against: int
    abstentions: int


def call(path: str, body: Any = None, headers: dict[str, str] | None = None, method: str = "POST") -> Any:
    response = api.request(method, path, json=body, headers=headers)
    assert response.is_success, response.text
    return response.json() if response.content else None


def refusal(path: str, body: Any, headers: dict[str, str] | None = None) -> str:
    response = api.post(path, json=body, headers=headers)
    assert response.is_error, response.text
    return f"{response.json()['code']}: {response.json()['detail']}"


def parse(model: Any, value: Any) -> Any:
    return model.model_validate_json(json.dumps(value))


def register(agent: str, *capabilities: Any, **more: Any) -> Any:
    unset = {"base_url": None, "tags": None, "metadata": None, "capacity": None}
    card = call("/register", {"agent_id": agent, "agent_name": agent, "capabilities": capabilities, **unset, **more})
    # Routing uses a view of the registry, which follows a registration shortly.
    deadline = time.monotonic() + 10
    while agent not in api.get("/capabilities/search", params={"q": agent}).text:
        assert time.monotonic() < deadline
    return card


def serve(answer: Callable[[bytes], str]) -> str:
    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = answer(self.rfile.read(int(self.headers["content-length"])))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(body.encode())

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"


def request_event(target: str, action: str, callback: str | None = None, **parameters: Any) -> Any:
    return Request(
        event_type="agent_request",
        event_id=uuid4(),
        source_agent="orchestrator",
        target_agent=target,
        action=action,
        parameters=parameters,
        callback_url=callback,
        priority="high",
        timeout_seconds=20,
        correlation_id=None,
        created_at=datetime.now(timezone.utc),
    ).model_dump(mode="json")


def message(kind: str, agent: str, session: str | None, body: Any) -> Any:
    head = {"id": str(uuid4()), "timestamp": "2026-01-02T03:04:05Z", "source": {"agent": agent, "session": session}}
    return {**head, "type": kind, "finding": None, "action": None, kind: body}


def claim(agent: str, wait: int = 10) -> Any:
    return call(f"/agents/{agent}/claim", {"holding": [], "wait_seconds": wait})["tasks"]


def subscribe(topic: str, model: Any) -> Callable[[], Any]:
    path = f"/agents/watcher/subscriptions/{topic.replace('.', '-')}"
    call(path, {"pattern": topic}, method="PUT")

    def take() -> Any:
        [claimed] = call(f"{path}/claim", {"wait_seconds": 10})["events"]
        call("/agents/watcher/events/ack", {"receipts": [claimed["receipt"]]})
        return parse(model, claimed["event"])

    return take


def pushed() -> None:
    def review(body: bytes) -> str:
        request = Request.model_validate_json(body)
        files = request.parameters["files"]
        return Response(
            event_type="agent_response",
            event_id=uuid4(),
            request_id=request.event_id,
            source_agent="reviewer",
            target_agent=request.source_agent,
            status="success" if files else "error",
            result={"files": len(files)} if files else None,
            error=None if files else "nothing to review",
            duration_ms=1,
            created_at=datetime.now(timezone.utc),
        ).model_dump_json()

    parameters = {"files": "List[str]", "draft": "Optional[bool]"}
    offered = {"name": "review", "parameters": parameters, "description": None, "cost_estimate": None, "tags": None}
    card = register("reviewer", offered, "lint", base_url=serve(review))
    assert [one["name"] for one in card["capabilities"]] == ["review", "lint"]

    def ask(target: str, **parameters: Any) -> Any:
        event = request_event(target, "review", **parameters)
        response = parse(Response, call("/api/v1/requests", event, STRICT))
        assert str(response.request_id) == event["event_id"]
        return response.result or response.error

    assert ask("reviewer", files=["a.py"], draft=None) == {"files": 1}
    assert ask("reviewer", files=[]) == "ERROR: nothing to review"
    assert ask("reviewer", files=[1]).startswith("INVALID_INPUT: ")
    assert ask("nobody", files=[]).startswith("NO_AGENT_AVAILABLE: ")

    posted: Queue[bytes] = Queue()
    callback = serve(lambda body: posted.put(body) or "")
    call("/api/v1/requests", request_event("*", "review", callback, files=[]), STRICT)
    assert Response.model_validate_json(posted.get(timeout=20)).error == "ERROR: nothing to review"

    released = call("/api/v1/requests", request_event("reviewer", "review", files=[]))
    assert released["error"] == {"code": "ERROR", "message": "nothing to review"}
    assert "muster-strict-events" in refusal("/api/v1/requests", request_event("a", "b"), {"muster-strict-events": "1"})


def claimed() -> None:
    register("counter", "count", request_delivery="claim", strict_events=True)

    def take() -> Any:
        [one] = call("/agents/counter/requests/claim", {"wait_seconds": 20})["requests"]
        return parse(Request, one["request"]), one["reply_to"]

    with ThreadPoolExecutor() as pool:
        body = {"target": "counter", "action": "count", "timeout_seconds": 19.5}
        asked = pool.submit(refusal, "/api/v1/requests", message("request", "asker", None, body))
        request, reply_to = take()
        assert request.source_agent == "asker"
        outcome = {"reply_to": reply_to, "status": "error", "result": None, "error": "too many"}
        call("/agents/counter/requests/respond", message("response", "counter", None, outcome))
        assert "too many" in asked.result()
    call("/api/v1/requests", request_event("*", "count"))
    assert take()[0].target_agent == "*"


def handoff() -> None:
    for agent in ("ann", "ben", "cy"):
        register(agent, "code")
    task = call("/api/v1/tasks", {"type": "code"})["id"]

    def offer(to: str) -> str:
        assert [one["id"] for one in claim("ann")] == [task]
        body = {"from_agent_id": "ann", "to_agent_id": to, "task_id": task, "reason": "Needs Rust", "context": None}
        return f"{ROOT}/handoff/{parse(HandoffAsked, call(f'{ROOT}/handoff/request', body)).thread_id}"

    first = offer("ben")
    assert refusal(f"{first}/accept", {"by": "cy"}).startswith("NOT_ASKED")
    call(f"{first}/decline", {"by": "ben", "reason": None})
    assert claim("ben", 1) == []
    second = offer("cy")
    assert refusal(f"{first}/accept", {"by": "ben"}).startswith("HANDOFF_OVER")
    other = call(f"{ROOT}/threads", {"thread_type": "chat", "task_id": task})["thread_id"]
    assert refusal(f"{ROOT}/handoff/{other}/accept", {"by": "cy"}).startswith("HANDOFF_NOT_FOUND")
    call(f"{second}/accept", {"by": "cy"})
    [held] = claim("cy")
    call(f"/agents/cy/tasks/{task}/complete", {"token": held["token"], "output": "done"})
    assert call(f"/api/v1/tasks/{task}/result", method="GET")["output"] == "done"


def topics() -> None:
    register("watcher", "probe")
    assigned = subscribe("agent.task.assigned", Assigned)
    failed = subscribe("agent.error.occurred", Failed)
    retry = {"max_attempts": 2, "base_ms": 1}
    task = call("/api/v1/tasks", {"type": "probe", "retry": retry})["id"]
    for attempt in ("first", "last"):
        [held] = claim("watcher")
        assert assigned() == Assigned(task_id=task, agent_id="watcher")
        error = {"code": "DOWN", "message": attempt}
        call(f"/agents/watcher/tasks/{task}/fail", {"token": held["token"], "error": error})
        assert failed() == Failed(task_id=task, agent_id="watcher", error=attempt)

    started, ended = subscribe("agent.collab.started", Collaboration), subscribe("agent.collab.ended", Collaboration)
    thread = call(f"{ROOT}/threads", {"thread_type": "review"}, {"muster-agent": "watcher"})["thread_id"]
    call(f"{ROOT}/threads/{thread}/close")
    assert started() == ended() == Collaboration(agent="watcher", thread=thread)


def session() -> None:
    register("watcher", "probe")
    reported = subscribe("agent.finding.reported", Reported)
    path = f"{ROOT}/sessions/outage"
    call(path, {"topic": None, "context": None}, method="PUT")
    content = {"route": "/pay", "errors": 7}
    evidence = [{"source": "logs", "query": None, "result": None}]
    finding = {"category": "observation", "content": content, "confidence": 0.8, "evidence": evidence}
    sent = message("finding", "ann", "outage", finding)
    assert call(f"{path}/findings", sent) == call(f"{path}/findings", finding, {"muster-agent": "ann"})
    event = reported()
    assert (event.agent_id, json.loads(event.content)) == ("ann", content)
    [stored] = call(f"{path}/findings", method="GET")["items"]
    assert stored["content_object"] == content

    action = {"type": "modify", "target": "checkout", "parameters": None, "requires_approval": False}
    proposed = call(f"{path}/actions", message("action", "ben", "outage", action))
    assert (proposed["by"], proposed["status"]) == ("ben", "proposed")
    assert "source.session" in refusal(f"{path}/findings", message("finding", "ann", "other", finding))
    assert "source.agent" in refusal(f"{path}/findings", sent, {"muster-agent": "ben"})
    assert "takes the type 'action'" in refusal(f"{path}/actions", sent)


def vote() -> None:
    body = {"type": "voting", "quorum": "majority", "timeout": "5m", "proposal": {"do": "it"}, "voters": ["ann"]}
    path = f"{ROOT}/votes/{call(f'{ROOT}/votes', body)['id']}"
    call(f"{path}/ballots", {"agent": "ann", "vote": "yes", "confidence": 0.9, "reason": None})
    result = parse(VoteResult, call(path, method="GET"))
    assert (result.proposal, result.decision, result.votes_for) == ({"do": "it"}, "approved", 1)
    assert "type" in refusal(f"{ROOT}/votes", {**body, "type": "auction"})


def validate_request() -> None:
    Request.model_validate_json(sys.argv[2])


globals()[sys.argv[1]]()
