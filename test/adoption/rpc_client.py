"""An RPC client that knows nothing of Muster. Usage: rpc_client.py QUEUE COUNT

It sends COUNT invoices as XML, waits for a line of input, and sends an urgent one.
Then it prints the replies by correlation id.
"""

import json
import os
import sys

import pika

queue, count = sys.argv[1], int(sys.argv[2])
channel = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])).channel()
callback = channel.queue_declare("", exclusive=True).method.queue


def call(number, priority=None):
    properties = pika.BasicProperties(
        content_type="application/xml",
        message_id=f"2027/{number}",
        reply_to=callback,
        correlation_id=f"call-{number}",
        priority=priority,
        delivery_mode=2,
    )
    channel.basic_publish("", queue, f'<invoice number="{number}"/>', properties)


for n in range(1, count):
    call(n)
sys.stdin.readline()
call(count, priority=10)
replies = {}
for _, properties, body in channel.consume(callback, auto_ack=True):
    replies[properties.correlation_id] = json.loads(body)
    if len(replies) == count:
        break
print(json.dumps(replies))
