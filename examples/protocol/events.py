#!/usr/bin/python3
"""Prints events, one JSON document per line. Usage: events.py PATTERN, such as 'event.#' or 'event.task.*'"""
import os
import sys
import uuid

import pika

prefix = os.environ.get("MUSTER_PREFIX", "muster")
connection = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()
# A publisher's login may declare and bind only names of this form. `client` is the default of `instances` in the roster.
process = f"{os.environ.get('CLIENT_NAME', 'client')}-{uuid.uuid4().hex[:6]}"
queue = channel.queue_declare(f"{prefix}.instance.{process}", exclusive=True).method.queue
channel.queue_bind(queue, f"{prefix}.event", sys.argv[1])

# Processes publish events only if there are subscribers. This message announces one; otherwise detection takes up to 2 s.
channel.basic_publish(
    f"{prefix}.broadcast", "", '{"type":"control","command":"events_wanted"}', pika.BasicProperties(type="control")
)
print("listening", file=sys.stderr, flush=True)
for _, _, body in channel.consume(queue, auto_ack=True):
    print(body.decode(), flush=True)
