"""The handler or workflow whose code is running, for code that is not given its context."""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ._steps import Steps

current: ContextVar[Steps | None] = ContextVar("muster.current", default=None)


def current_steps() -> Steps | None:
    """Also set inside the steps of that code, and in the tasks and threads that inherit its context variables."""
    return current.get()
