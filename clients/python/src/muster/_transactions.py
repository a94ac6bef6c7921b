"""Runs a transaction of the application once per key, and stores its result in that transaction.

Invariant: the row of a key exists if and only if its function has committed. The row is inserted first, so a concurrent
call waits for the outcome of this one. A call raises the application's error only if it knows that the key has not
committed. Otherwise it tries again for as long as its task runs, and outside a task raises STORE_UNAVAILABLE.
"""

import asyncio
import functools
import inspect
import json
import logging
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any, Literal

from ._attempt import Attempt, current_attempt
from ._blocking import in_thread
from ._database import setup_error, table
from ._step_code import Code, idempotency_key, not_supported
from ._untrusted import MarkedTransport
from .errors import InvalidInput, MusterError, UnrecordableResult

_MAX_KEY = 512
_RETRY_SECONDS = 1

log = logging.getLogger("muster")


class _NotCommitted(Exception):
    """Rolls back a transaction that only checks a key."""


class _Unknown(MusterError):
    code = "STORE_UNAVAILABLE"
    retryable = True


class KeyedTransaction:
    """One implementation serves both kinds of connections: with a synchronous one, its coroutines never suspend."""

    def __init__(
        self, transport: MarkedTransport, database: Any, key: str, function: Callable[..., Any], args: Sequence[Any]
    ) -> None:
        if not (isinstance(key, str) and 1 <= len(key) <= _MAX_KEY) or any(map(_is_unstorable, key)):
            raise InvalidInput(f"The key of a transaction must be a text of 1 to {_MAX_KEY} characters.")
        self._connect: Callable[[], Any] = getattr(database, "connection", database)
        if not callable(self._connect) or hasattr(database, "execute"):
            raise TypeError("The database must be a pool of psycopg, or a function that opens a connection.")
        transport.check("", {})
        self._code = Code(key, function, args)
        self._is_async = inspect.iscoroutinefunction(function)
        self._name = [transport.work_headers.get("muster-tenant", ""), key]
        work = next((work for work in transport.callers if isinstance(work, Attempt)), None)
        self._attempt = work or current_attempt.get()
        self._table = table("transactions")

    async def run(self) -> Any:
        """A `def` runs in a thread."""
        return await (self._until_known() if self._is_async else in_thread(self.run_blocking))

    def run_blocking(self) -> Any:
        if self._is_async:
            raise TypeError("The function of the transaction is asynchronous. Next: use an AsyncClient.")
        return _to_end(self._until_known())

    async def _until_known(self) -> Any:
        attempt = self._attempt
        while True:
            try:
                return self._code.read(json.loads(await self._run())["output"])
            except _Unknown as error:
                if attempt is None or attempt.has_ended or attempt.stopped.is_set():
                    raise
                log.warning("%s", error)
            if self._is_async:
                await asyncio.sleep(_RETRY_SECONDS)
            else:
                attempt.stopped.wait(_RETRY_SECONDS)

    async def _run(self) -> str:
        stage: Literal["checking", "working", "committing"] = "checking"
        try:
            async with self._begin() as connection:
                if (earlier := await self._take(connection)) is not None:
                    return earlier
                stage = "working"
                value = self._code.function(connection, *self._code.args)
                result = await self._record(connection, await value if self._is_async else value)
                stage = "committing"
        except Exception as error:
            if stage == "working" or isinstance(error, MusterError):
                raise
            if stage == "checking":
                raise self._unknown(error) from error
            # The commit may have succeeded, and only its response been lost.
            if (found := await self._find()) is None:
                raise
            return found
        if stage != "committing":
            raise not_supported("The function of a transaction has raised Rollback", "raise another exception")
        return result

    async def _find(self) -> str | None:
        try:
            async with self._begin() as connection:
                if (found := await self._take(connection)) is None:
                    raise _NotCommitted
                return found
        except _NotCommitted:
            return None
        except MusterError:
            raise
        except Exception as error:
            raise self._unknown(error) from error

    @asynccontextmanager
    async def _begin(self) -> AsyncIterator[Any]:
        async with AsyncExitStack() as stack:

            async def enter(manager: Any) -> Any:
                if not hasattr(manager, "__aenter__" if self._is_async else "__enter__"):
                    raise InvalidInput("Use an `async def` with asynchronous connections, and a `def` with others.")
                return await stack.enter_async_context(manager) if self._is_async else stack.enter_context(manager)

            connection = await enter(await self._result_of(self._connect()))
            # In an open transaction, psycopg would only make a savepoint.
            if connection.info.transaction_status != 0:
                raise InvalidInput("The connection is in a transaction already. Next: pass a pool.")
            await enter(connection.transaction())
            yield connection

    async def _result_of(self, value: Any) -> Any:
        return await value if self._is_async and inspect.isawaitable(value) else value

    async def _first(self, connection: Any, text: str, values: Sequence[str | None]) -> Sequence[Any] | None:
        """The first row, as a tuple whatever the connection's row factory is."""
        cursor = connection.cursor(row_factory=lambda _: tuple)
        await self._result_of(cursor.execute(text, values))
        row: Sequence[Any] | None = await self._result_of(cursor.fetchone())
        await self._result_of(cursor.close())
        return row

    async def _take(self, connection: Any) -> str | None:
        """Inserts the row, or else returns its result."""
        task = None if self._attempt is None or self._attempt.requester is not None else self._attempt.id
        insert = f"INSERT INTO {self._table} (tenant, key, task) VALUES (%s, %s, %s) ON CONFLICT DO NOTHING RETURNING 1"
        if await self._first(connection, insert, [*self._name, task]) is not None:
            return None
        select = f"SELECT result FROM {self._table} WHERE tenant = %s AND key = %s"
        if (row := await self._first(connection, select, self._name)) is None:
            raise LookupError("its row has just expired")
        if row[0] is None:
            raise self._ended_early()
        return str(row[0])

    async def _record(self, connection: Any, value: object) -> str:
        try:
            result = json.dumps({"output": self._code.write(value)})
        except UnrecordableResult as error:
            what = f"The result of transaction '{self._code.name}' cannot be stored as JSON, so it was rolled back."
            raise InvalidInput(f"{what} Next: return data, such as a dict or a dataclass.") from error
        update = f"UPDATE {self._table} SET result = %s WHERE tenant = %s AND key = %s RETURNING 1"
        if await self._first(connection, update, [result, *self._name]) is None:
            raise self._ended_early()
        return result

    def _ended_early(self) -> MusterError:
        what = f"The function of transaction '{self._code.name}' has ended it, so its writes may be incomplete"
        return not_supported(what, "remove its COMMIT or ROLLBACK")

    def _unknown(self, error: Exception) -> MusterError:
        return setup_error(error, "transactions") or _Unknown(
            f"The application's database does not show whether transaction '{self._code.name}' has committed: {error}. "
            "Next: repeat the call with the same key, as a task does automatically."
        )


def as_step(transport: MarkedTransport, database: Any, function: Callable[..., Any]) -> Callable[..., Any]:
    """The code of a step, which has the annotations of `function` and uses the step's idempotency key."""

    def keyed(args: Sequence[Any]) -> KeyedTransaction:
        return KeyedTransaction(transport, database, str(idempotency_key.get()), function, args)

    async def step(*args: Any) -> Any:
        return await keyed(args).run()

    def blocking_step(*args: Any) -> Any:
        return keyed(args).run_blocking()

    return functools.wraps(function)(step if inspect.iscoroutinefunction(function) else blocking_step)


def _is_unstorable(character: str) -> bool:
    return character == "\0" or "\ud800" <= character <= "\udfff"


def _to_end(call: Coroutine[Any, Any, Any]) -> Any:
    try:
        call.send(None)
    except StopIteration as stop:
        return stop.value
    call.close()
    raise RuntimeError("A synchronous transaction has suspended.")
