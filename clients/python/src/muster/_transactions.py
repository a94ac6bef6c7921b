"""Runs a transaction of the application once per key, and stores its result in that transaction.

Invariant: the row of a key exists if and only if its function has committed. The row is inserted first, so a concurrent
call waits for the outcome of this one. A call raises the application's error only if it knows that the key has not
committed. In an outage it tries again for as long as its task runs, and outside a task raises STORE_UNAVAILABLE.
"""

import asyncio
import functools
import inspect
import json
import logging
import random
import re
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any, Literal

from ._attempt import Attempt, current_attempt
from ._blocking import in_thread
from ._database import RECIPES, DatabaseAdapter, setup_error, state_of, wrong_adapter
from ._handle import lent
from ._key_row import KeyRow
from ._outage import OutageReport
from ._step_code import Code, idempotency_key, not_supported
from ._untraced import untraced
from ._untrusted import MarkedTransport
from .errors import InvalidInput, MusterError, UnrecordableResult

_MAX_KEY = 512
_RETRY_SECONDS = 1
_SHUTDOWN = ("57P01", "57P02", "57P03")
"""The server has ended the connection, as in a restart or a failover."""
_CONFLICTS = ("40001", "40P01")
"""A serialization failure or deadlock: PostgreSQL has rolled the transaction back."""
_MAX_TRIES = 10
_TRANSIENT = re.compile("08|28|40|53|57|58|XX|25006|25P03|55P03")
"""The SQLSTATEs of outages. A refused login counts, since the password may be in rotation."""
_BUGS = (TypeError, AttributeError, NameError, ValueError, LookupError, RuntimeError, ImportError, AssertionError)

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
            raise TypeError(f"The database must be a pool of psycopg, or a function that opens a connection. {RECIPES}")
        transport.check("", {})
        self._code = Code(key, function, args)
        self._is_async = inspect.iscoroutinefunction(function)
        self._tenant = transport.work_headers.get("muster-tenant", "")
        work = next((work for work in transport.callers if isinstance(work, Attempt)), None)
        self._attempt = work or current_attempt.get()

    async def run(self) -> Any:
        """A `def` runs in a thread."""
        return await (self._until_known() if self._is_async else in_thread(self.run_blocking))

    def run_blocking(self) -> Any:
        if self._is_async:
            raise TypeError("The function of the transaction is asynchronous. Next: use an AsyncClient.")
        return _to_end(self._until_known())

    async def _until_known(self) -> Any:
        attempt = self._attempt
        outage = OutageReport(attempt)
        try:
            while True:
                try:
                    return self._code.read(json.loads(await self._through_conflicts())["output"])
                except _Unknown as error:
                    if attempt is None or attempt.has_ended or attempt.stopped.is_set():
                        raise
                    log.warning("%s", error)
                    outage.failed(error)
                await self._result_of((asyncio.sleep if self._is_async else attempt.stopped.wait)(_RETRY_SECONDS))
        finally:
            outage.end()

    async def _through_conflicts(self) -> str:
        for tries in range(1, _MAX_TRIES):
            try:
                return await self._run()
            except Exception as error:
                if not any(each and state_of(each) in _CONFLICTS for each in (error, error.__cause__)):
                    raise
            delay = random.SystemRandom().uniform(0, min(0.005 * 2**tries, 0.5))
            await self._result_of((asyncio.sleep if self._is_async else time.sleep)(delay))
        return await self._run()

    async def _run(self) -> str:
        stage: Literal["checking", "working", "committing"] = "checking"
        try:
            async with self._begin() as (row, connection):
                if (earlier := await row.take()) is not None:
                    return earlier
                stage = "working"
                with lent(connection, self._code.name) as handle:
                    result = self._encode(await self._result_of(self._code.function(handle, *self._code.args)))
                await row.record(result)
                stage = "committing"
        except Exception as error:
            if (stage == "working" and state_of(error) not in _SHUTDOWN) or isinstance(error, MusterError):
                raise
            if stage != "committing":
                raise (self._unknown(error) if _is_transient(error) else self._unusable(error)) from error
            # The commit may have succeeded, and only its response been lost.
            if (found := await self._find()) is None:
                raise
            return found
        if stage != "committing":
            raise not_supported("The function of a transaction has raised Rollback", "raise another exception")
        return result

    async def _find(self) -> str | None:
        try:
            async with self._begin() as (row, _):
                if (found := await row.take()) is None:
                    raise _NotCommitted
                return found
        except _NotCommitted:
            return None
        except MusterError:
            raise
        except Exception as error:
            raise self._unknown(error) from error

    @asynccontextmanager
    async def _begin(self) -> AsyncIterator[tuple[KeyRow, Any]]:
        """Yields the row of the key, and the connection for the application's function."""
        async with AsyncExitStack() as stack:

            async def enter(manager: Any) -> Any:
                if not hasattr(manager, "__aenter__" if self._is_async else "__enter__"):
                    raise wrong_adapter("use an `async def` with asynchronous connections, and a `def` with others")
                return await stack.enter_async_context(manager) if self._is_async else stack.enter_context(manager)

            opened = await enter(await self._result_of(self._connect()))
            if not isinstance(opened, DatabaseAdapter):
                _check_idle(opened)
                await enter(opened.transaction())
            task = None if self._attempt is None or self._attempt.requester is not None else self._attempt.id
            row = KeyRow(functools.partial(self._rows, opened), self._tenant, self._code.name, task)
            yield row, opened.handle if isinstance(opened, DatabaseAdapter) else opened

    async def _result_of(self, value: Any) -> Any:
        return await value if self._is_async and inspect.isawaitable(value) else value

    async def _rows(self, opened: Any, text: str, values: Sequence[str | None]) -> Any:
        with untraced():
            if isinstance(opened, DatabaseAdapter):
                return await self._result_of(opened.execute(text, values))
            # Tuples, whatever the connection's row factory is.
            cursor = opened.cursor(row_factory=lambda _: tuple)
            await self._result_of(cursor.execute(text, values))
        rows = await self._result_of(cursor.fetchall())
        await self._result_of(cursor.close())
        return rows

    def _encode(self, value: object) -> str:
        try:
            return json.dumps({"output": self._code.write(value)})
        except UnrecordableResult as error:
            what = f"The result of transaction '{self._code.name}' cannot be stored as JSON, so it was rolled back."
            raise InvalidInput(f"{what} Next: return data, such as a dict or a dataclass.") from error

    def _unusable(self, error: Exception) -> MusterError:
        return setup_error(error, "transactions") or not_supported(
            f"Transaction '{self._code.name}' cannot begin in the application's database: {error}",
            "correct the address of that database, or its adapter (docs/guides/database.md#adapters)",
        )

    def _unknown(self, error: Exception) -> MusterError:
        return _Unknown(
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


def _check_idle(connection: Any) -> None:
    status = getattr(getattr(connection, "info", None), "transaction_status", None)
    if status is None or not hasattr(connection, "transaction"):
        raise wrong_adapter("the database has opened neither a connection of psycopg 3 nor a DatabaseAdapter")
    # In an open transaction, psycopg would only make a savepoint.
    if status != 0:
        raise InvalidInput("The connection is in a transaction already. Next: pass a pool.")


def _is_transient(error: Exception) -> bool:
    """Whether an error before the function can pass without a change of the program."""
    if (state := state_of(error)) is not None:
        return _TRANSIENT.match(state) is not None
    # A failed connection has no SQLSTATE. Each driver of the DB-API has its own ProgrammingError.
    return not isinstance(error, _BUGS) and type(error).__name__ not in ("ProgrammingError", "ArgumentError")


def _is_unstorable(character: str) -> bool:
    return character == "\0" or "\ud800" <= character <= "\udfff"


def _to_end(call: Coroutine[Any, Any, Any]) -> Any:
    try:
        call.send(None)
    except StopIteration as stop:
        return stop.value
    call.close()
    raise RuntimeError("A synchronous transaction has suspended.")
