"""A Celery application that sends tasks with times and followers. The argument of each task names its case."""

import os
from datetime import UTC, datetime, timedelta

from celery import Celery, chain

app = Celery(broker=os.environ["AMQP_URL"])
app.conf.broker_transport_options = {"confirm_publish": True}
app.conf.timezone = "Asia/Tokyo"


@app.task(name="reports.summarize")
def summarize(report):
    raise NotImplementedError("Only a worker runs this.")


in_an_hour = datetime.now(UTC) + timedelta(hours=1)
summarize.apply_async(("countdown",), countdown=3600)
summarize.apply_async(("eta",), eta=in_an_hour, expires=7200)
summarize.apply_async(("expires",), countdown=3600, expires=3)
chain(summarize.s("chain"), summarize.s()).apply_async()
summarize.apply_async(("callbacks",), link=summarize.s())
summarize.apply_async(("errbacks",), link_error=summarize.s())
# A real chord needs a result backend, and gives each of its tasks this option.
summarize.apply_async(("chord",), chord=summarize.s())
