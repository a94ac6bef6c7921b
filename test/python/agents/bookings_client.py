"""Writes to the outbox and runs keyed transactions, with synchronous and asynchronous connections."""

import asyncio
import os
from contextlib import contextmanager

import psycopg
import pytest
from psycopg_pool import AsyncConnectionPool, ConnectionPool

from muster import AsyncClient, Client
from muster.errors import InvalidInput

URL = os.environ["SHOP_URL"]


def enter(connection, text):
    connection.execute("INSERT INTO entries (text) VALUES (%s)", [text])
    if text == "client fails":
        raise LookupError(text)
    return {text}


class LosesCommit(psycopg.Connection):
    @contextmanager
    def transaction(self):
        with super().transaction():
            yield
        if not hasattr(LosesCommit, "has_lost"):
            LosesCommit.has_lost = True
            raise psycopg.OperationalError("the connection is lost")


with Client() as client, ConnectionPool(URL, min_size=1, open=True) as pool:
    with pool.connection() as connection:
        with connection.transaction(force_rollback=True):
            client.submit("note", "rolled back", transaction=connection)
        with connection.transaction():
            task = client.submit("note", "100% \0", transaction=connection.cursor(), order_key="k", timeout=9)
            options = {"idempotency_key": "order 1", "tenant": "acme", "reply_to": os.environ["RESULTS"]}
            print(client.submit("note", "keyed", transaction=connection, correlation_id="of Python", **options))
    assert client.result(task) == "100% \0"
    with pytest.raises(TypeError, match="pass `transaction`"):
        client.submit("note", reply_to="results")
    with pytest.raises(TypeError, match="not the pool"):
        client.submit("note", transaction=pool)
    with psycopg.connect(URL, autocommit=True) as idle, pytest.raises(InvalidInput, match="at once"):
        client.submit("note", transaction=idle)
    with pytest.raises(LookupError):
        client.transaction(pool, "key", enter, "client fails")
    assert client.transaction(lambda: LosesCommit.connect(URL), "key", enter, "client") == {"client"}
    assert client.transaction(pool, "key", enter, "client again") == {"client"}


async def main():
    async with AsyncClient() as client, AsyncConnectionPool(URL, min_size=1, open=False) as pool:

        async def order(connection):
            return str(await client.submit("note", "async", transaction=connection))

        first, second = await asyncio.gather(*(client.transaction(pool, "async", order) for _ in range(2)))
        assert first == second
        assert await client.result(first) == "async"
        async with pool.connection() as connection:
            with Client() as blocking, pytest.raises(TypeError, match="AsyncClient"):
                blocking.submit("note", transaction=connection)


asyncio.run(main())
