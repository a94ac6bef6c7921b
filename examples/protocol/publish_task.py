#!/usr/bin/python3
"""Publishes one task. Usage: publish_task.py CAPABILITY PARAMETERS_JSON [p0|p1|p2|p3]   (AMQP_URL, MUSTER_PREFIX, TASK_ID)"""
import json
import os
import sys
import uuid

import pika

prefix = os.environ.get("MUSTER_PREFIX", "muster")
capability, parameters = sys.argv[1], json.loads(sys.argv[2])
priority = sys.argv[3] if len(sys.argv) > 3 else "p2"
# Derive the id from your own data, such as an order number. Publishing it again after a failure creates no duplicate.
task_id = os.environ.get("TASK_ID") or str(uuid.uuid4())
body = json.dumps({"id": task_id, "capability": capability, "priority": priority.upper(), "parameters": parameters})
properties = pika.BasicProperties(message_id=task_id, content_type="application/json", delivery_mode=2, app_id="my-program")

connection = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()
channel.confirm_delivery()  # basic_publish then waits until RabbitMQ has stored the message
try:
    channel.basic_publish(f"{prefix}.task", f"task.{capability}.{priority}", body, properties, mandatory=True)
except pika.exceptions.UnroutableError:
    sys.exit("RabbitMQ returned the task: no queue accepts it. Run 'muster topology apply'.")
connection.close()
print(task_id)
