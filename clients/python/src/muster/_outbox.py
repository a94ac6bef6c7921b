"""Writes tasks and events to the outbox, in the caller's transaction. See docs/guides/database.md."""

import hashlib
import inspect
import re
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from ._attempt import current_attempt
from ._database import Transaction, setup_error, table
from ._json import dumps, present
from ._tracing import current_traceparent
from ._untrusted import MarkedTransport, keeps_order
from .errors import InvalidInput

_CAPABILITY = re.compile("[a-z0-9][a-z0-9_-]{0,62}")


class PendingTask(str):
    """The id of a task that may still be in the outbox, where the API does not know it."""

    __slots__ = ()


@dataclass(frozen=True)
class Row:
    id: str
    origin: Mapping[str, Any]
    capability: str | None = None
    topic: str | None = None
    parameters: object = None
    order_key: str | None = None
    options: Mapping[str, Any] | None = None


def task_row(transport: MarkedTransport, parent: str | None, body: Mapping[str, Any], key: str | None) -> Row:
    """`body` is that of POST /api/v1/tasks."""
    options = {**present(parent=parent), **body}
    origin = _origin(transport, "/api/v1/tasks", options)
    origin.update(present(parent=options.pop("parent", None)))
    capability, parameters, order_key = (options.pop(name, None) for name in ("capability", "parameters", "order_key"))
    if not _CAPABILITY.fullmatch(capability):
        raise InvalidInput(f"{capability!r} is not a capability. Next: use lower-case letters, digits, '-' and '_'.")
    id = uuid.uuid4().hex if key is None else _id_of_key(key, options.get("tenant") or origin.get("tenant"))
    if (attempt := current_attempt.get()) is not None and not attempt.has_ended:
        attempt.submitted.add(id)
    return Row(PendingTask(id), origin, capability, None, parameters, order_key, options)


def event_row(transport: MarkedTransport, root: str | None, topic: str, data: object) -> Row:
    origin = {**_origin(transport, "/api/v1/topics", {}), **present(root=root)}
    return Row(uuid.uuid4().hex, origin, topic=topic, parameters=data)


def _origin(transport: MarkedTransport, path: str, stated: Mapping[str, Any]) -> dict[str, Any]:
    transport.check(path, stated)
    headers = transport.work_headers
    return present(
        traceparent=current_traceparent(),
        tenant=headers.get("muster-tenant"),
        defaults=headers.get("muster-defaults"),
        payer=headers.get("muster-payer"),
        untrusted=transport.mark,
    )


def _id_of_key(key: str, tenant: str | None) -> str:
    """The id that the TypeScript SDK derives from the same key."""
    named = key if tenant is None else f"{key}/#{tenant}"
    return f"key-{hashlib.sha256(named.encode()).hexdigest()[:40]}"


async def insert(transaction: Transaction, row: Row) -> None:
    with _explaining():
        if inspect.isawaitable(result := _execute(transaction, row)):
            await result


def insert_blocking(transaction: Transaction, row: Row) -> None:
    """Runs in the calling thread, to which a connection may be bound."""
    if inspect.iscoroutinefunction(getattr(transaction, "execute", None)):
        raise TypeError("The transaction is asynchronous. Next: use an AsyncClient.")
    with _explaining():
        _execute(transaction, row)


def _execute(transaction: Transaction, row: Row) -> Any:
    if not callable(getattr(transaction, "execute", None)):
        raise TypeError("The transaction must be a connection or cursor of psycopg, not the pool.")
    values = (row.parameters, row.options, row.origin)
    encoded = [None if value is None else dumps(value, keeps_order=keeps_order()) for value in values]
    return transaction.execute(
        f"INSERT INTO {table('outbox')} (id, capability, topic, order_key, parameters, options, origin) "
        "VALUES (%s, %s, %s, %s, %s::text::json, %s::text::json, %s::text::json)",
        [str(row.id), row.capability, row.topic, row.order_key, *encoded],
    )


@contextmanager
def _explaining() -> Iterator[None]:
    try:
        yield
    except Exception as error:
        if (explained := setup_error(error, "outbox")) is not None:
            raise explained from error
        raise
