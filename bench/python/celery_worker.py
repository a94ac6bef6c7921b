"""One Celery worker that, like Muster, acknowledges a task after it ends and stores its result in Redis.

As a program, it submits the backlog.
"""

import os
import time

import meter
from celery import Celery

# The submitter reads no results. With a backend, it would subscribe to each.
backend = None if __name__ == "__main__" else os.environ["REDIS_URL"]
app = Celery("bench", broker=os.environ["AMQP_URL"], backend=backend)
app.conf.update(task_acks_late=True, task_default_queue=os.environ["QUEUE"], result_expires=120)
# Otherwise each greenlet opens its own connection to Redis.
app.conf.result_backend_thread_safe = True


@app.task(name="work")
def work(n: int) -> int:
    began = time.monotonic()
    if meter.SECONDS:
        time.sleep(meter.SECONDS)
    meter.record(began)
    return n


if __name__ == "__main__":
    for n in range(meter.TASKS):
        app.send_task("work", [n], ignore_result=False)
