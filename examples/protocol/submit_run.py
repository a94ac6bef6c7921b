#!/usr/bin/python3
"""Submits the run on standard input and prints the response; exits 1 if it was refused. Usage: submit_run.py < run.json"""
import json
import os
import sys
import uuid

import pika

prefix = os.environ.get("MUSTER_PREFIX", "muster")
connection = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()
channel.confirm_delivery()

# A publisher's login may declare and bind only names of this form. `client` is the default of `instances` in the roster.
process = f"{os.environ.get('CLIENT_NAME', 'client')}-{uuid.uuid4().hex[:6]}"
queue = channel.queue_declare(f"{prefix}.instance.{process}", exclusive=True).method.queue
key = f"reply.{process}"
channel.queue_bind(queue, f"{prefix}.reply", key)

# Give the run an "id". Submitting it again after a failure then creates no duplicate.
properties = pika.BasicProperties(message_id=str(uuid.uuid4()), content_type="application/json", delivery_mode=2, reply_to=key)
try:
    channel.basic_publish(f"{prefix}.submit", "run", sys.stdin.read(), properties, mandatory=True)
except pika.exceptions.UnroutableError:
    sys.exit("RabbitMQ returned the run: no queue accepts it. Run 'muster topology apply'.")
for _, properties, body in channel.consume(queue, auto_ack=True, inactivity_timeout=30):
    if body is None:
        sys.exit("No answer within 30 s: is a manager running? The run waits for one.")
    print(body.decode())
    connection.close()
    sys.exit(0 if json.loads(body)["status"] == "accepted" else 1)
