"""A rollback starts nothing, whatever the method, the adapter or the time of a call."""

import inspect
import os
from contextlib import contextmanager, nullcontext

import psycopg
import pytest

from muster import Client, DatabaseAdapter, MusterError
from muster.errors import InvalidInput

URL = os.environ["SHOP_URL"]


def connect():
    return psycopg.connect(URL)


def methods_of(owner):
    for name in (name for name in dir(owner) if not name.startswith("_")):
        member = getattr(owner, name)
        yield from [(name, member)] if callable(member) else methods_of(member)


def check_every_method(client):
    joined = []
    with connect() as connection, connection.transaction(force_rollback=True):
        for name, method in methods_of(client):
            kinds = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)
            parameters = inspect.signature(method).parameters.values()
            try:
                arguments = ([] if one.name == "tasks" else "a" for one in parameters if one.kind in kinds)
                method(*arguments, transaction=connection)
                joined.append(name)
            except TypeError as error:
                assert "transaction" in str(error), (name, error)
        for options in ({"labels": {"order": 42}}, {"priority": "urgent"}, {"tenant": "no tenant"}):
            with pytest.raises(InvalidInput):
                client.submit("note", transaction=connection, **options)
    assert sorted(joined) == ["post", "publish", "send_event", "submit"], joined


def check_ended_handle(client):
    kept = []

    def keep(connection):
        assert isinstance(connection, psycopg.Connection)
        with connection.cursor() as cursor:
            assert list(cursor.execute("SELECT 1")) == [(1,)]
        kept.extend([connection, connection.cursor()])

    client.transaction(connect, "kept", keep)
    for handle in kept:
        with pytest.raises(MusterError, match="has ended"):
            handle.execute("SELECT 1")
        with pytest.raises(MusterError, match="has ended"):
            client.submit("note", transaction=handle)


def check_restored_members(client):
    def work(connection):
        factory, execute = connection.row_factory, connection.execute
        connection.row_factory = psycopg.rows.dict_row
        connection.execute = lambda query: execute(f"{query} AS one")
        assert connection.execute("SELECT 1").fetchone() == {"one": 1}
        connection.row_factory, connection.execute = factory, execute

    with connect() as connection:
        client.transaction(lambda: nullcontext(connection), "restored", work)
        assert connection.execute("SELECT 2").fetchone() == (2,)


def check_wrong_adapters(client):
    def database(shape, autocommit=False):
        @contextmanager
        def begin():
            with psycopg.connect(URL, autocommit=autocommit) as own:
                yield DatabaseAdapter(own, lambda text, values: shape(own.execute(text, values).fetchall()))

        return begin

    for wrong in (database(list, True), database(lambda rows: (rows, 1)), database(lambda _: None)):
        with pytest.raises(InvalidInput):
            client.transaction(wrong, "adapted", lambda _: "wrong")
    assert client.transaction(database(list), "adapted", lambda _: "right") == "right"
    with database(list, True)() as adapter, pytest.raises(InvalidInput, match="one open transaction"):
        client.submit("note", transaction=adapter)


with Client() as client:
    check_every_method(client)
    check_ended_handle(client)
    check_restored_members(client)
    check_wrong_adapters(client)
    with connect() as connection:
        order = client.submit("await-payment", transaction=connection)
        client.send_event(order, "paid", 500, transaction=connection)
    print(client.result(order))
