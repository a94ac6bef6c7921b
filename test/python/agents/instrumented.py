"""Runs transactions in an application that loads OpenTelemetry's instrumentation, or Sentry."""

import asyncio
import os
import sys

import psycopg
import pytest
import sentry_sdk
from opentelemetry import trace
from opentelemetry.instrumentation.httpx import HTTPXClientInstrumentor
from opentelemetry.instrumentation.psycopg import PsycopgInstrumentor
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from psycopg_pool import AsyncConnectionPool, ConnectionPool

from muster import AsyncClient, Client

HOST = sys.argv[1]
SECRET = os.environ["SHOP_INPUT"]
URL = os.environ["SHOP_URL"]
ENTER = "INSERT INTO entries (text) VALUES (%s)"

exporter = InMemorySpanExporter()
if HOST == "sentry":
    sentry_sdk.init(dsn=os.environ["SENTRY_DSN"], traces_sample_rate=1)
    request = sentry_sdk.start_span(name="request")
else:
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    trace.set_tracer_provider(provider)
    HTTPXClientInstrumentor().instrument()
    PsycopgInstrumentor().instrument(capture_parameters=True)
    request = trace.get_tracer("shop").start_as_current_span("request")


def callables_of(connection):
    return {name: member for name, member in vars(connection).items() if callable(member)}


def run_blocking():
    def work(connection, outcome):
        connection.execute(ENTER, [f"{HOST} {outcome}"])
        client.submit("echo", SECRET, transaction=connection)
        if outcome == "rollback":
            raise LookupError
        return SECRET

    with Client() as client, ConnectionPool(URL, min_size=1, max_size=1, open=True) as pool:
        with pool.connection() as before:
            members = callables_of(before)
        assert client.transaction(pool, f"{HOST} 1", work, "commit") == SECRET
        with pytest.raises(LookupError):
            client.transaction(pool, f"{HOST} 2", work, "rollback")
        with pool.connection() as after:
            assert after is before and callables_of(after) == members
            assert after.info.transaction_status == psycopg.pq.TransactionStatus.IDLE
            assert after.execute("SELECT 1").fetchone() == (1,)
        assert client.result(client.submit("echo", SECRET)) == SECRET


async def run_async():
    async def work(connection):
        async with connection.cursor() as cursor:
            await cursor.execute(ENTER, [f"{HOST} async"])
        await client.submit("echo", SECRET, transaction=connection)
        return SECRET

    async with AsyncClient() as client, AsyncConnectionPool(URL, min_size=1, open=False) as pool:
        assert await client.transaction(pool, f"{HOST} 3", work) == SECRET


with request:
    run_blocking()
    asyncio.run(run_async())
sentry_sdk.flush()

spans = exporter.get_finished_spans()
assert not [span.name for span in spans if SECRET in span.to_json()]
assert all(span.parent == spans[-1].context for span in spans[:-1])
print(*(span.name for span in spans))
