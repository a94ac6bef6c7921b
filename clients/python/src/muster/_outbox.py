"""Writes tasks and events to the outbox, in the caller's transaction. See docs/guides/database.md."""

import hashlib
import inspect
import json
import re
import uuid
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from ._attempt import current_attempt
from ._database import RECIPES, DatabaseAdapter, Transaction, outside_transaction, setup_error, state_of, table
from ._json import dumps, present
from ._tracing import trace_headers
from ._untraced import untraced
from ._untrusted import MarkedTransport
from .errors import InvalidInput

_CAPABILITY = re.compile("[a-z0-9][a-z0-9_-]{0,62}")
_TENANT = re.compile("[A-Za-z0-9][A-Za-z0-9_.:-]{0,62}")
_TOPIC = re.compile(r"(?=.{1,200}$)[a-z0-9_-]+(\.[a-z0-9_-]+)*")
_PRIORITY = re.compile(r"p[0-3]|critical|high|medium|low|0*(10|[1-9])(\.0)?")
_NEED_ADAPTERS = ("sqlalchemy.orm", "sqlalchemy.engine", "sqlalchemy.ext", "asyncpg")
"""The classes of these modules have an execute() with other arguments."""

pending: deque[str] = deque(maxlen=10_000)
"""The tasks that this process has written to the outbox. The API does not know them until the commit."""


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
    _check_options(json.loads(dumps(options)))
    if key is not None and not origin.keys() & {"parent", "payer"}:
        # Managers read the source id from `traceparent`.
        origin["traceparent"] = {**trace_headers(), "source_id": key}
    id = uuid.uuid4().hex if key is None else _id_of_key(key, options.get("tenant") or origin.get("tenant"))
    if (attempt := current_attempt.get()) is not None and not attempt.has_ended:
        attempt.submitted.add(id)
    pending.append(id)
    return Row(id, origin, capability, None, parameters, order_key, options)


def reply_fields(transaction: Transaction | None, reply_to: str | None, correlation_id: str | None) -> dict[str, Any]:
    fields = present(reply_to=reply_to, correlation_id=correlation_id)
    if fields and transaction is None:
        raise TypeError("Only a row of the outbox has a reply. Next: pass `transaction`, or wait with result().")
    return fields


def _check_options(options: Mapping[str, Any]) -> None:
    """Finds common mistakes while the caller can still react. The relay checks everything else."""
    if not all(isinstance(value, str) for value in options.get("labels", {}).values()):
        raise InvalidInput("The value of a label must be a string. Next: convert it with str().")
    if "priority" in options and not _PRIORITY.fullmatch(str(options["priority"]).strip().lower()):
        raise InvalidInput(f"{options['priority']!r} is not a priority. Next: use P0, P1, P2 or P3.")
    if "tenant" in options and not (isinstance(options["tenant"], str) and _TENANT.fullmatch(options["tenant"])):
        raise InvalidInput(f"{options['tenant']!r} is not a tenant. Next: use letters, digits, '_', '.', ':' and '-'.")


def message_row(transport: MarkedTransport, workflow: str, data: object, **address: str | None) -> Row:
    """`address` is the `event`, or the `inbox` with an optional `key`."""
    origin = _origin(transport, f"/api/v1/workflows/{workflow}/events", {})
    options = present(workflow=workflow, **address)
    return Row(uuid.uuid4().hex, origin, parameters=data, order_key=f"workflow {workflow}", options=options)


def event_row(transport: MarkedTransport, root: str | None, topic: str, data: object) -> Row:
    if not _TOPIC.fullmatch(topic):
        raise InvalidInput(f"{topic!r} is not a topic. Next: use lower-case words joined by dots.")
    origin = {**_origin(transport, "/api/v1/topics", {}), **present(root=root)}
    return Row(uuid.uuid4().hex, origin, topic=topic, parameters=data)


def _origin(transport: MarkedTransport, path: str, stated: Mapping[str, Any]) -> dict[str, Any]:
    transport.check(path, stated)
    headers = transport.work_headers
    trace = trace_headers()
    return present(
        traceparent=trace if trace.keys() - {"traceparent"} else trace.get("traceparent"),
        tenant=headers.get("muster-tenant"),
        payer=headers.get("muster-payer"),
        untrusted=transport.mark,
    )


def _id_of_key(key: str, tenant: str | None) -> str:
    """The id that the TypeScript SDK derives from the same key."""
    named = key if tenant is None else f"{key}/#{tenant}"
    return f"key-{hashlib.sha256(named.encode()).hexdigest()[:40]}"


async def insert(transaction: Transaction, row: Row) -> None:
    with _explaining(), untraced():
        for text, values in _statements(transaction, row):
            if inspect.isawaitable(result := transaction.execute(text, values)):
                await result


def insert_blocking(transaction: Transaction, row: Row) -> None:
    """Runs in the calling thread, to which a connection may be bound."""
    with _explaining(), untraced():
        for text, values in _statements(transaction, row):
            if inspect.iscoroutine(result := transaction.execute(text, values)):
                result.close()
                raise TypeError("The transaction is asynchronous. Next: use an AsyncClient.")


def _statements(transaction: Transaction, row: Row) -> list[tuple[str, list[str | None]]]:
    _check_transaction(transaction)
    fields = (row.parameters, row.options, row.origin)
    encoded = [None if field is None else dumps(field, is_exact=True) for field in fields]
    values = [row.id, row.capability, row.topic, row.order_key, *encoded]
    start = f"INSERT INTO {table('outbox')} (id, capability, topic, order_key, parameters, options, origin) VALUES"
    rest = "%s, %s, %s, %s::text::json, %s::text::json, %s::text::json"
    if not isinstance(transaction, DatabaseAdapter):
        return [(f"{start} (%s, {rest})", values)]
    # A local setting ends with its transaction. Without one, the id is NULL, and PostgreSQL refuses the row.
    id = "CASE current_setting('muster.in_transaction', true) WHEN 'yes' THEN %s::text END"
    return [
        ("SELECT set_config('muster.in_transaction', %s, true)", ["yes"]),
        (f"{start} ({id}, {rest}) RETURNING 1", values),
    ]


def _check_transaction(transaction: Transaction) -> None:
    needs_adapter = any(base.__module__.startswith(_NEED_ADAPTERS) for base in transaction.__class__.__mro__)
    if needs_adapter or not callable(getattr(transaction, "execute", None)):
        raise TypeError(f"The transaction must be a connection or cursor of psycopg, not the pool. {RECIPES}")
    connection: Any = getattr(transaction, "connection", transaction)
    if getattr(connection, "autocommit", False) and connection.info.transaction_status == 0:
        raise InvalidInput("The connection would commit the row at once. Next: use it within connection.transaction().")


@contextmanager
def _explaining() -> Iterator[None]:
    try:
        yield
    except Exception as error:
        if state_of(error) == "23502":
            raise outside_transaction() from error
        if (explained := setup_error(error, "outbox")) is not None:
            raise explained from error
        raise
