#!/usr/bin/python3
"""A bus-only agent: runs tasks, the most urgent first, and answers requests. Usage: agent.py AGENT_ID CAPABILITY

It returns its input in upper case. For tests, the input can make it slow ("seconds") or make the first attempts fail ("failures").
"""
import json
import os
import signal
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pika

prefix = os.environ.get("MUSTER_PREFIX", "muster")
agent, capability = sys.argv[1], sys.argv[2]
card = {"agent_id": agent, "agent_name": agent, "asks_to_start": True}
card["capabilities"] = [{"name": capability, "description": "Shouts.", "parameters": {"text": "str"}}]
parameters = pika.URLParameters(os.environ["AMQP_URL"])
user = parameters.credentials.username  # RabbitMQ refuses any other user_id, so Muster knows the sender
connection = pika.BlockingConnection(parameters)
channel = connection.channel()
process = f"{agent}-{uuid.uuid4().hex[:6]}"  # the user of this agent may declare and bind names of this form
worker = ThreadPoolExecutor(1)  # the main thread must keep sending heartbeats
responses, holding, stopping = {}, [], False


def handle(parameters, attempt):
    time.sleep(parameters.get("seconds", 0))
    if attempt <= parameters.get("failures", 0):
        raise RuntimeError(f"attempt {attempt} was to fail")
    return {"text": parameters["text"].upper(), "by": agent}


def send(kind, call=None, **fields):
    properties = pika.BasicProperties(delivery_mode=2, user_id=user, reply_to=f"reply.{process}", correlation_id=call)
    channel.basic_publish(f"{prefix}.result", kind, json.dumps({"type": kind, "agent_id": agent, **fields}), properties)


def ask(kind, **fields):
    """Repeats a report until a manager responds, and returns the response."""
    call, repeat_at = str(uuid.uuid4()), 0
    responses[call] = None
    while responses[call] is None:
        if time.monotonic() >= repeat_at:
            send(kind, call, **fields)
            repeat_at = time.monotonic() + 10
        connection.process_data_events(time_limit=1)
    return responses.pop(call)


def receive(_, method, properties, body):
    if properties.type != "report_response":
        return answer(method, properties, body)
    response = json.loads(body)
    if response["status"] == "refused":
        print(response["error"]["message"], file=sys.stderr, flush=True)
        if response["error"]["code"] == "AGENT_NOT_FOUND":
            return send("agent.register", agent=card)
    if properties.correlation_id in responses:
        responses[properties.correlation_id] = response


def take(method, properties, body):
    delivery = {
        "nonce": str(uuid.uuid4()),
        "routing_key": method.routing_key,
        "redelivered": method.redelivered,
        "message_id": properties.message_id,
        "app_id": properties.app_id,
        "content_type": properties.content_type,
        "expiration": properties.expiration,
        "reply_to": properties.reply_to,
        "correlation_id": properties.correlation_id,
        "user_id": properties.user_id,
        "headers": {name: str(value) for name, value in (properties.headers or {}).items()},
    }
    try:
        delivery["body"] = body.decode()
    except UnicodeDecodeError:
        return channel.basic_reject(method.delivery_tag, requeue=False)
    response = ask("task.started", delivery=delivery)
    channel.basic_ack(method.delivery_tag)
    if response["status"] == "accepted":
        run(response["task"])


def run(task):
    about = {"task_id": task["id"], "attempt": task["attempt"]}
    holding.append(task["id"])
    send("task.progressed", **about, fraction=0.1, note="warming up")
    work = worker.submit(handle, task["parameters"], task["attempt"])
    while not work.done():
        connection.process_data_events(time_limit=0.05)
    if error := work.exception():
        ask("task.failed", **about, error={"code": type(error).__name__, "message": str(error)})
    else:
        ask("task.completed", **about, output=work.result())
    holding.remove(task["id"])


def answer(method, properties, body):
    try:
        request = json.loads(body)
        event_id, source, action = request["event_id"], request["source_agent"], request["action"]
    except (ValueError, RecursionError, KeyError, TypeError):
        return  # not a request: there are other broadcasts too
    is_broadcast = method.exchange == f"{prefix}.broadcast"
    if not properties.reply_to or (is_broadcast and action != capability):
        return
    began = time.monotonic()
    response = {
        "event_type": "agent_response",
        "event_id": str(uuid.uuid4()),
        "request_id": event_id,
        "source_agent": agent,
        "target_agent": source,
        "created_at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
    }
    try:
        response.update(status="success", result=handle(request.get("parameters", {}), 1))
    except Exception as error:  # any error: the caller waits for a reply
        response.update(status="error", error={"code": type(error).__name__, "message": str(error)})
    response["duration_ms"] = (time.monotonic() - began) * 1000
    channel.basic_publish(
        f"{prefix}.reply",
        properties.reply_to,
        json.dumps(response),
        pika.BasicProperties(
            type="agent_response", correlation_id=event_id, content_type="application/json", user_id=user
        ),
    )


def beat(seconds):
    send("agent.heartbeat", holding=holding)
    connection.call_later(seconds, lambda: beat(seconds))


def stop(*_):
    global stopping
    stopping = True  # only a flag: an exception here could interrupt pika and break its connection


signal.signal(signal.SIGTERM, stop)
signal.signal(signal.SIGINT, stop)

# Requests to this agent have the key `request.bus:<agent id>`, broadcasts have an empty key.
mailbox = channel.queue_declare(f"{prefix}.instance.{process}", exclusive=True).method.queue
for exchange, key in (("reply", f"reply.{process}"), ("request", f"request.bus:{agent}"), ("request", "")):
    channel.queue_bind(mailbox, f"{prefix}.{exchange}", key)
channel.basic_consume(mailbox, receive, auto_ack=True)

registration = ask("agent.register", agent=card)
if "heartbeat_seconds" not in registration:
    sys.exit("The card was refused, or the manager is older than 0.3.")
beat(registration["heartbeat_seconds"])
queues = [f"{prefix}.task.{capability}.p{priority}" for priority in range(4)]
queues.insert(1, f"{prefix}.inbox.{agent}")  # the inbox has tasks of any class
print("ready", flush=True)

while not stopping:
    for queue in queues:  # p0 first; start over after every task
        method, properties, body = channel.basic_get(queue)
        if method is not None:
            take(method, properties, body)
            break
    else:
        connection.process_data_events(time_limit=0.1)
send("agent.leave")
connection.close()
