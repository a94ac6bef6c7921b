#!/usr/bin/python3
"""Publishes a task for one agent. Usage: publish_to_agent.py ID AGENT_ID CAPABILITY PARAMETERS_JSON"""
import json
import os
import sys

import pika

prefix = os.environ.get("MUSTER_PREFIX", "muster")
task_id, agent, capability, parameters = sys.argv[1:]
# The deadline ends the task if the agent never returns.
body = json.dumps({"capability": capability, "parameters": json.loads(parameters), "deadline_ms": 3_600_000})
properties = pika.BasicProperties(message_id=task_id, content_type="application/json", delivery_mode=2)

connection = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()
channel.confirm_delivery()
try:
    channel.basic_publish(f"{prefix}.agent", agent, body, properties, mandatory=True)
except pika.exceptions.UnroutableError:
    sys.exit(f"RabbitMQ returned the task: the agent '{agent}' is unknown.")
connection.close()
print(task_id)
