"""A Celery application that sends typed arguments through a topic exchange, so that a second queue gets a copy."""

import os
from decimal import Decimal

from celery import Celery
from kombu import Exchange, Queue

app = Celery(broker=os.environ["AMQP_URL"])
app.conf.broker_transport_options = {"confirm_publish": True}
app.conf.task_queues = [Queue("reports", Exchange("reports", "topic"), routing_key="report")]
app.send_task("reports.summarize", (Decimal("1.10"),), queue="reports")
