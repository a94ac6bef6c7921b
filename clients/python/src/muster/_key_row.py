"""The statements on the row of a key, within one transaction of the application.

Invariant: a row is written only in the transaction that PostgreSQL named at the start, and every statement returns
exactly one row of a known form. So a wrong adapter is refused before the function runs, and leaves the key unused.
"""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from ._database import outside_transaction, table, wrong_adapter
from ._step_code import not_supported
from .errors import MusterError

Query = Callable[[str, Sequence[str | None]], Awaitable[Any]]

_XID = "txid_current()::text"
_CONTRACT = "its query(text, values) must bind the values, and return the rows as sequences"


class KeyExpired(Exception):
    """A manager has deleted the row between two statements."""


class KeyRow:
    def __init__(self, query: Query, tenant: str, key: str, task: str | None) -> None:
        self._query = query
        self._table = table("transactions")
        self._tenant = tenant
        self._key = key
        self._task = task
        self._xid = ""

    async def take(self) -> str | None:
        """Inserts the row, or else returns its result."""
        echo, self._xid = await self._scalar("SELECT %s::text || %s::text", ["key ", self._key])
        if echo != f"key {self._key}":
            raise wrong_adapter(_CONTRACT)
        inserted, xid = await self._insert(None, "DO NOTHING")
        if xid != self._xid:
            raise outside_transaction()
        if inserted == self._key:
            return None
        select = f"SELECT coalesce(result, '') FROM {self._table} WHERE tenant = %s AND key = %s"
        result, _ = await self._scalar(select, [self._tenant, self._key])
        if result is None:
            raise KeyExpired("its row has just expired")
        if result == "":
            raise self._ended_early()
        return result

    async def record(self, result: str) -> None:
        # An UPDATE would search the table, and so make serializable transactions with different keys conflict.
        written, _ = await self._insert(result, "DO UPDATE SET result = excluded.result")
        if written == self._key:
            return
        # The function has ended the transaction. If it has committed, the row exists.
        update = f"UPDATE {self._table} SET result = %s WHERE tenant = %s AND key = %s AND result IS NULL RETURNING key"
        written, _ = await self._scalar(update, [result, self._tenant, self._key])
        if written != self._key:
            raise self._ended_early()

    async def _insert(self, result: str | None, on_conflict: str) -> tuple[str | None, str]:
        return await self._scalar(
            f"INSERT INTO {self._table} (tenant, key, task, result) "
            f"SELECT %s::text, %s::text, %s::text, %s::text WHERE {_XID} = %s::text "
            f"ON CONFLICT (tenant, key) {on_conflict} RETURNING key",
            [self._tenant, self._key, self._task, result, self._xid],
        )

    async def _scalar(self, text: str, values: Sequence[str | None]) -> tuple[str | None, str]:
        """The value that a statement returns, or None without a row, and the transaction in which it ran."""
        rows = await self._query(f"WITH found AS ({text}) SELECT (TABLE found) AS value, {_XID} AS xid", values)
        try:
            ((value, xid),) = rows
        except (TypeError, ValueError) as error:
            raise wrong_adapter(_CONTRACT) from error
        return value, xid

    def _ended_early(self) -> MusterError:
        what = f"The function of transaction '{self._key}' has ended it, so its writes may be incomplete"
        return not_supported(what, "remove its COMMIT or ROLLBACK")
