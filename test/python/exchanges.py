"""A program that knows only the HTTP bodies, and validates them with strict models. The argument names an exchange."""

import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import Queue
from typing import Any, Literal
from uuid import UUID, uuid4

import httpx
from pydantic import UUID4, BaseModel, ConfigDict, create_model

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


class Source(Closed):
    agent: str
    session: str | None


class Envelope(Closed):
    id: UUID
    timestamp: datetime
    source: Source
    type: Literal["finding", "action", "request", "response"]
    finding: dict[str, Any] | None
    action: dict[str, Any] | None


class Thread(Open):
    thread_type: str
    participants: list[str]
    task_id: str | None
    ticket_id: str | None
    thread_metadata: dict[str, Any] | None


class MessageHead(Open):
    thread_id: str
    from_agent_id: str
    to_agent_id: str | None
    message_type: str
    message_metadata: dict[str, Any] | None


class Message(MessageHead):
    content: str


class HandoffHead(Open):
    thread_id: str
    from_agent_id: str
    to_agent_id: str
    task_id: str
    reason: str


class Entity(Open):
    event_type: str
    entity_type: str
    entity_id: str
    payload: MessageHead | HandoffHead


class Constraints(Closed):
    timeout: str | None
    requires_approval: bool


class Task(Open):
    id: str
    type: str
    priority: int
    assigned_to: str | None
    parameters: dict[str, Any]
    constraints: Constraints


class Vote(Open):
    quorum: Literal["majority", "unanimous", "threshold"]
    threshold: float | None
    timeout: str
    proposal: dict[str, Any]


class Ballot(Open):
    agent: str
    vote: Literal["yes", "no", "abstain"]
    confidence: float | None
    reason: str | None


class Finding(Open):
    category: Literal["observation", "hypothesis", "conclusion"]
    content: str | dict[str, Any]
    confidence: float
    evidence: list[dict[str, Any]]


class Proposed(Open):
    action_id: str
    status: Literal["proposed", "approved", "rejected"]
    vote_id: str


def fields(**types: Any) -> Any:
    return create_model("Event", __base__=Open, **{name: (kind, ...) for name, kind in types.items()})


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
        created_at=datetime.now(UTC),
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
            created_at=datetime.now(UTC),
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
    assert ask("reviewer", files=[]) == "nothing to review"
    assert ask("reviewer", files=[1]).startswith("INVALID_INPUT: ")
    assert ask("nobody", files=[]).startswith("NO_AGENT_AVAILABLE: ")

    posted: Queue[bytes] = Queue()
    callback = serve(lambda body: posted.put(body) or "")
    call("/api/v1/requests", request_event("*", "review", callback, files=[]), STRICT)
    assert Response.model_validate_json(posted.get(timeout=20)).error == "nothing to review"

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


def threads() -> None:
    lead = "ops/release-manager"
    for agent in ("watcher", lead):
        register(agent, "release")
    sent = subscribe("agent.message.sent", Entity)
    given = Thread(thread_type="review", participants=[lead, "ann"], task_id=None, ticket_id=None, thread_metadata=None)
    opened = call(f"{ROOT}/threads", given.model_dump(), {**STRICT, "muster-agent": lead})
    assert parse(Thread, opened).model_copy(update={"participants": given.participants}) == given
    thread = opened["thread_id"]
    head = MessageHead(
        thread_id=thread, from_agent_id=lead, to_agent_id=None, message_type="ask", message_metadata=None
    )
    note = Message(**head.model_dump(), content="Ready?")
    stored = call(f"{ROOT}/messages", note.model_dump(), STRICT)
    assert parse(Message, stored) == note
    assert sent().payload == head
    call(f"{ROOT}/messages/{stored['message_id']}/read", None, {"muster-agent": "ann"})

    finding = message("finding", "ann", thread, {"category": "observation", "content": {"up": True}, "confidence": 1.0})
    action = message("action", "ann", "outage", {"type": "notify", "target": "ops"})
    call(f"{ROOT}/messages", finding)
    call(f"{ROOT}/messages", {**action, "thread_id": thread, "to_agent_id": lead})
    listed = [parse(Message, one) for one in call(f"{ROOT}/threads/{thread}/messages", None, STRICT, "GET")["items"]]
    heads = [(one.from_agent_id, one.to_agent_id, one.message_type) for one in listed[1:]]
    assert heads == [("ann", None, "finding"), ("ann", lead, "action")]
    received = [Envelope.model_validate_json(one.content) for one in listed[1:]]
    assert received == [parse(Envelope, finding), parse(Envelope, action)]
    assert "thread_id" in refusal(f"{ROOT}/messages", message("finding", "ann", None, {}))
    assert "finding" in refusal(f"{ROOT}/messages", {**finding, "finding": None})
    assert "source.agent" in refusal(f"{ROOT}/messages", finding, {"muster-agent": "ben"})


def task() -> None:
    lead = "ops/shipper"
    for agent in ("watcher", lead):
        register(agent, "ship")
    created = subscribe("task.created", fields(task_id=str, type=str, parameters=dict[str, Any]))
    completed = subscribe("task.completed", fields(task_id=str, result=dict[str, Any]))
    asked = subscribe("agent.handoff.requested", Entity)
    constraints = Constraints(timeout="5m", requires_approval=True)
    given = Task(
        id=str(uuid4()), type="ship", priority=8, assigned_to=None, parameters={"a": 1}, constraints=constraints
    )
    path = f"/api/v1/tasks/{call('/api/v1/tasks', given.model_dump())['id']}"
    assert parse(Task, call(path, None, STRICT, "GET")) == given
    assert [parse(Task, one) for one in call("/api/v1/tasks?capability=ship", None, STRICT, "GET")["items"]] == [given]
    assert call(path, method="GET")["priority"] == "P1"
    assert created().parameters == given.parameters
    call(f"{path}/approve", {})
    claim("ops%2Fshipper")
    handoff = {"from_agent_id": lead, "to_agent_id": "watcher", "task_id": given.id, "reason": "Busy"}
    thread = call(f"{ROOT}/handoff/request", {**handoff, "context": {"done": ["build"]}})["thread_id"]
    assert asked().payload == HandoffHead(thread_id=thread, **handoff)
    call(f"{ROOT}/handoff/{thread}/accept", None, {"muster-agent": "watcher"})
    [held] = claim("watcher")
    call(f"/agents/watcher/tasks/{given.id}/complete", {"token": held["token"], "output": {"ok": True}})
    assert completed().result == {"ok": True}


def hypothesis() -> None:
    register("watcher", "probe")
    anything = dict[str, Any]
    started = subscribe("session.started", fields(session_id=str, initiator=str, context=anything))
    ended = subscribe("session.completed", fields(session_id=str, outcome=anything))
    proposed = subscribe(
        "hypothesis.proposed", fields(hypothesis_id=str, agent_id=str, description=str, confidence=float)
    )
    validated = subscribe(
        "hypothesis.validated", fields(hypothesis_id=str, validated_by=str, result=bool, evidence=list[anything])
    )
    path, ann = f"{ROOT}/sessions/leak", {"muster-agent": "ann"}
    call(path, {"topic": None, "context": None}, ann, "PUT")
    assert started().model_dump() == {"session_id": "leak", "initiator": "ann", "context": {}}
    evidence = [{"source": "heap", "query": "top", "result": {"mb": 900}}]
    given = Finding(category="hypothesis", content={"cause": "cache"}, confidence=1.0, evidence=evidence)
    finding = call(f"{path}/findings", given.model_dump(), ann)["id"]
    assert [parse(Finding, one) for one in call(f"{path}/findings", None, STRICT, "GET")["items"]] == [given]
    assert proposed().hypothesis_id == finding
    test = {"holds": True, "content": "It grows", "confidence": 0.9, "evidence": evidence}
    call(f"{path}/findings/{finding}/validate", test, {"muster-agent": "ben"})
    expected = {"hypothesis_id": finding, "validated_by": "ben", "result": True, "evidence": evidence}
    assert validated().model_dump() == expected
    call(f"{path}/complete", {"outcome": {"fixed": True}}, ann)
    assert ended().outcome == {"fixed": True}


def ballots() -> None:
    given = Vote(quorum="threshold", threshold=0.7, timeout="5m", proposal={"do": "it"})
    opened = call(f"{ROOT}/votes", {**given.model_dump(), "voters": ["ann", "ops/ben"]}, STRICT)
    assert parse(Vote, opened) == given
    cast = [
        Ballot(agent="ann", vote="yes", confidence=1.0, reason="Tested"),
        Ballot(agent="ops/ben", vote="no", confidence=None, reason=None),
    ]
    for ballot in cast:
        call(f"{ROOT}/votes/{opened['id']}/ballots", ballot.model_dump())
    ended = call(f"{ROOT}/votes/{opened['id']}", None, STRICT, "GET")
    assert [parse(Ballot, one) for one in ended["ballots"]] == cast
    assert parse(VoteResult, ended) == VoteResult(
        proposal=given.proposal, decision="rejected", votes_for=1, votes_against=1, abstentions=0
    )


def mcp_agent(agent: str, stack: ExitStack) -> Callable[..., Any]:
    """Starts the server that the arguments name, and returns a function that calls its tools."""
    env = {"SWARM_BACKEND": "redis", "AGENT_ID": agent, **json.loads(sys.argv[2])}
    server = subprocess.Popen(sys.argv[3:], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stack.enter_context(server)

    def send(method: str, params: Any, **more: Any) -> None:
        print(json.dumps({"jsonrpc": "2.0", "method": method, "params": params, **more}), file=server.stdin, flush=True)

    def ask(method: str, params: Any) -> Any:
        send(method, params, id=str(uuid4()))
        assert server.stdout is not None
        return json.loads(server.stdout.readline())["result"]

    def use(tool: str, **arguments: Any) -> Any:
        result = ask("tools/call", {"name": f"swarm.{tool}", "arguments": arguments})
        return result.get("structuredContent") if not result.get("isError") else result["content"][0]["text"]

    ask(
        "initialize", {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "t", "version": "1"}}
    )
    send("notifications/initialized", {})
    return use


def proposal() -> None:
    with ExitStack() as stack:
        ann, ben = mcp_agent("ann", stack), mcp_agent("ops/ben", stack)
        for agent in (ann, ben):
            agent("join_session", session_id="deploy", topic="Deploy", focus=None)
        evidence = [{"source": "logs", "query": None, "result": None}]
        finding = Finding(category="observation", content={"errors": 7}, confidence=0.8, evidence=evidence)
        parse(fields(finding_id=str), ann("post_finding", session_id="deploy", **finding.model_dump()))
        [read] = ben("get_findings", session_id="deploy", category=None, limit=None)["findings"]
        assert json.loads(parse(Finding, read).content) == finding.content

        action = {"type": "modify", "target": "checkout", "parameters": None, "requires_approval": True}
        proposed = parse(Proposed, ann("propose_action", session_id="deploy", **action))
        [waiting] = ben("vote", vote_id=None)["waiting"]
        assert waiting["vote_id"] == proposed.vote_id
        assert ann("vote", vote_id=proposed.vote_id, choice="yes", confidence=None, reason=None) == {}
        last = ben("vote", vote_id=proposed.vote_id, choice="yes", confidence=0.9, reason="Safe")
        assert parse(fields(decision=Literal["approved"]), last)
        result = parse(VoteResult, call(f"{ROOT}/votes/{proposed.vote_id}", method="GET"))
        assert (result.proposal["action_id"], result.votes_for) == (proposed.action_id, 2)

        # The vote does not replace the approval.
        again = ann("propose_action", session_id="deploy", **action)
        assert (parse(Proposed, again), again["advice"]) == (proposed, "for")
        call(f"{ROOT}/sessions/deploy/actions/{proposed.action_id}/approve", {})
        assert ann("propose_action", session_id="deploy", **action)["status"] == "approved"
        assert "RabbitMQ" in ann("claim_task", capabilities=["code"])


def validate_request() -> None:
    Request.model_validate_json(sys.argv[2])


def validate_responses() -> None:
    for response in sys.argv[2:]:
        Response.model_validate_json(response)


globals()[sys.argv[1]]()
