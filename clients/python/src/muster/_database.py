"""Statements on the application's own PostgreSQL connections: those of psycopg, which this package does not import."""

import os
import re
from typing import Any, Protocol

from .errors import InvalidConfig, MusterError


class Transaction(Protocol):
    """A connection or cursor of psycopg, synchronous or asynchronous, in an open transaction."""

    def execute(self, query: Any, params: Any, /) -> Any: ...


def table(name: str) -> str:
    """The qualified name of one of Muster's tables. Its schema is MUSTER_PREFIX."""
    # `docker --env-file` keeps quotes.
    prefix = os.environ.get("MUSTER_PREFIX", "").strip().strip("\"'") or "muster"
    if not re.fullmatch("[a-z][a-z0-9-]{0,31}", prefix):
        raise InvalidConfig("MUSTER_PREFIX must be lower-case letters, digits and hyphens.")
    return f'"{prefix}".{name}'


def setup_error(error: BaseException, name: str) -> MusterError | None:
    """Explains the error of a statement, if the table is missing or may not be used."""
    # Django wraps the errors of psycopg.
    state = getattr(error, "sqlstate", None) or getattr(error.__cause__, "sqlstate", None)
    if state in ("42P01", "3F000"):
        message = (
            f"This database has no table {table(name)}. Next: start a manager with the same MUSTER_PREFIX and with "
            "MUSTER_OUTBOX_URL set to this database, which creates it."
        )
    elif state == "42501":
        message = (
            f"This database user may not write to {table(name)}. Next: grant it the privileges that "
            "docs/guides/database.md lists."
        )
    else:
        return None
    return MusterError(message, code="NOT_SUPPORTED")
