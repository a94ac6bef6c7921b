"""Publishes messages as mandatory, and prints for each whether RabbitMQ confirmed or returned it.

Usage: publish.py '[{"exchange": "task", "key": "task.build.p2", "body": {"id": ...}}]'   (AMQP_URL, MUSTER_PREFIX)
"""

import json
import os
import sys

import pika

with pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
    channel = connection.channel()
    channel.confirm_delivery()
    for message in json.loads(sys.argv[1]):
        properties = pika.BasicProperties(
            message_id=message["body"]["id"],
            content_type="application/json",
            delivery_mode=2,
            app_id="shop",
            headers=message.get("headers"),
        )
        exchange = f"{os.environ['MUSTER_PREFIX']}.{message['exchange']}"
        try:
            channel.basic_publish(exchange, message["key"], json.dumps(message["body"]), properties, mandatory=True)
            print("confirmed")
        except pika.exceptions.UnroutableError:
            print("returned")
