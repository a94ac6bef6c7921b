"""A Celery application that knows nothing of Muster. Usage: celery_producer.py COUNT

It sends half of its tasks, waits for a line of input, and sends the rest. It sends every tenth task twice.
"""

import os
import sys

from celery import Celery

app = Celery(broker=os.environ["AMQP_URL"])
app.conf.broker_transport_options = {"confirm_publish": True}


@app.task(name="reports.summarize")
def summarize(report, language):
    raise NotImplementedError("Only a worker runs this.")


count = int(sys.argv[1])
for n in range(count):
    if n == count // 2:
        print("half", flush=True)
        sys.stdin.readline()
    options = {"compression": "gzip"} if n % 7 == 0 else {}
    sent = summarize.apply_async((n,), {"language": "en"}, **options)
    if n % 10 == 0:
        summarize.apply_async((n,), {"language": "en"}, task_id=sent.id)
