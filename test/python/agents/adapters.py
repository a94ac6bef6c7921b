"""Runs a transactional step through an adapter. The arguments are the name of its library, and its code."""

import asyncio
import contextlib
import os
import sys

import asyncpg
import django.conf
import django.db
import pytest
import sqlalchemy
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from muster import AsyncClient, Client, DatabaseAdapter, MusterError

NAME, RECIPE = sys.argv[1:]
TEXT = os.environ["TEXT"]
URL = sqlalchemy.make_url(os.environ["SHOP_URL"])
ENTER = f"INSERT INTO entries (text) VALUES ('{NAME}')"
API = "http://127.0.0.1"
"""The calls of this program send no request."""


async def library():
    """The names that the adapter needs, a function that writes in a transaction, and a database without the adapter."""
    if NAME == "asyncpg":
        pool = await asyncpg.create_pool(os.environ["SHOP_URL"], min_size=1)
        return {"pool": pool}, lambda connection: connection.execute(ENTER), pool.acquire
    if NAME == "Django":
        address = {"NAME": URL.database, "USER": URL.username, "PASSWORD": URL.password, "HOST": URL.host}
        default = {"ENGINE": "django.db.backends.postgresql", "PORT": URL.port, **address}
        django.conf.settings.configure(DATABASES={"default": default})
        from django.db import connection, transaction

        names = {"connection": connection, "transaction": transaction}
        return names, lambda connection: connection.cursor().execute(ENTER), transaction.atomic
    if NAME == "SQLAlchemy":
        engine = sqlalchemy.create_engine(URL.set(drivername="postgresql+psycopg"))
    else:
        engine = create_async_engine(URL.set(drivername="postgresql+asyncpg"))
    names = {"engine": engine, "Session": Session, "AsyncSession": AsyncSession}
    return names, lambda session: session.execute(sqlalchemy.text(ENTER)), engine.begin


async def main(client, blocking):
    given, write, unadapted = await library()
    names = {**vars(contextlib), "DatabaseAdapter": DatabaseAdapter, **given}
    exec(RECIPE, names)
    adapt, database = names["adapt"], names["database"]
    handles = []

    def end(handle, task, fails):
        handles.append(handle)
        with pytest.raises(TypeError, match="#adapters"):
            blocking.submit("note", transaction=handle)
        if fails:
            raise LookupError
        return task

    def work(handle, fails):
        write(handle)
        return end(handle, blocking.submit("note", TEXT, transaction=adapt(handle)), fails)

    async def work_async(handle, fails):
        await write(handle)
        return end(handle, await client.submit("note", TEXT, transaction=adapt(handle)), fails)

    def step(database, fails):
        return client.transaction(database, NAME + TEXT, work_async if "asyncpg" in NAME else work, fails)

    with pytest.raises(MusterError, match="#adapters"):
        await step(unadapted, False)
    with pytest.raises(LookupError):
        await step(database, True)
    with pytest.raises(MusterError, match="has ended"):
        await write(handles[0])
    assert await step(database, False) == await step(database, False)
    os.environ["MUSTER_PREFIX"] = "missing"
    with pytest.raises(MusterError, match="has no table"):
        await step(database, False)


with Client(API) as blocking:
    asyncio.run(main(AsyncClient(API), blocking))
