"""Statements on the application's own PostgreSQL connections: those of psycopg, or of another library's adapter."""

import itertools
import os
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Literal, Protocol

from .errors import InvalidConfig, InvalidInput, MusterError

RECIPES = "For SQLAlchemy, Django and asyncpg, copy the adapter from docs/guides/database.md#adapters."


class Transaction(Protocol):
    """A connection or cursor of psycopg, synchronous or asynchronous, in an open transaction."""

    def execute(self, query: Any, params: Any, /) -> Any: ...


@dataclass(frozen=True)
class DatabaseAdapter:
    """An open transaction of a library other than psycopg. See docs/guides/database.md#adapters."""

    handle: Any
    """What the function of a transactional step receives, such as a session."""
    query: Callable[[str, tuple[str | None, ...]], Any]
    """Runs a statement with its values, and returns its rows as sequences. It may be asynchronous."""
    placeholder: Literal["%s", "$1"] = "%s"

    def execute(self, query: str, params: Sequence[str | None], /) -> Any:
        if self.placeholder == "$1":
            numbers = itertools.count(1)
            query = re.sub("%s", lambda _: f"${next(numbers)}", query)
        return self.query(query, tuple(params))


def wrong_adapter(problem: str) -> InvalidInput:
    return InvalidInput(f"The transaction is not valid: {problem}. {RECIPES}")


def outside_transaction() -> InvalidInput:
    return wrong_adapter("its statements do not run in one open transaction, so a rollback would not undo them")


def state_of(error: BaseException) -> str | None:
    """The SQLSTATE, or None if PostgreSQL has not responded. Django and SQLAlchemy wrap the errors of their drivers."""
    states = (getattr(each, name, None) for each in (error, error.__cause__) for name in ("sqlstate", "pgcode"))
    return next((state for state in states if isinstance(state, str)), None)


def table(name: str) -> str:
    """The qualified name of one of Muster's tables. Its schema is MUSTER_PREFIX."""
    # `docker --env-file` keeps quotes.
    prefix = os.environ.get("MUSTER_PREFIX", "").strip().strip("\"'") or "muster"
    if not re.fullmatch("[a-z][a-z0-9-]{0,31}", prefix):
        raise InvalidConfig("MUSTER_PREFIX must be lower-case letters, digits and hyphens.")
    return f'"{prefix}".{name}'


def setup_error(error: BaseException, name: str) -> MusterError | None:
    """Explains the error of a statement, if the table is missing or may not be used."""
    state = state_of(error)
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
