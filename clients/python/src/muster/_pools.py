"""Carries the running work into a Thread or a ThreadPoolExecutor, which pass on no context variables.

Their code would otherwise have no tenant, mark or budget. A function of a pool gets those of its submitter, so handlers
may share a pool. The application's own variables stay as they were.
"""

import concurrent.futures
import sys
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import Context, ContextVar, copy_context
from functools import partial
from threading import Thread
from typing import Any

from ._untrusted import current_work

metering: list[ContextVar[Any]] = []
"""The variables by which model calls are charged, and writes are recorded."""

is_pooled: ContextVar[bool] = ContextVar("muster.is_pooled", default=False)
"""The submitter may be blocking the agent's event loop until this code returns."""

_submit, _start = ThreadPoolExecutor.submit, Thread.start
# It pickles its functions.
_INTERPRETERS = getattr(concurrent.futures, "InterpreterPoolExecutor", ())


def _carried() -> list[tuple[ContextVar[Any], object]]:
    return [(is_pooled, True), *((variable, variable.get()) for variable in (current_work, *metering))]


def _start_with_work(thread: Any) -> None:
    """A thread that was given a `context` keeps it."""
    if current_work.get() is not None and thread._context is None:
        thread._context = copy_context() if sys.flags.thread_inherit_context else Context()
        for variable, value in _carried():
            thread._context.run(variable.set, value)
    _start(thread)


def _submit_with_work(
    pool: ThreadPoolExecutor, function: Callable[..., Any], /, *args: Any, **kwargs: Any
) -> Future[Any]:
    if current_work.get() is None:
        return _submit(pool, function, *args, **kwargs)
    carried = _carried()

    def run() -> Any:
        tokens = [variable.set(value) for variable, value in carried]
        try:
            return function(*args, **kwargs)
        finally:
            for token in tokens:
                token.var.reset(token)

    job = partial(function, *args, **kwargs) if isinstance(pool, _INTERPRETERS) else run
    # The pool may start a thread, which later serves other callers.
    token = current_work.set(None)
    try:
        return _submit(pool, job)
    finally:
        current_work.reset(token)


Thread.start = _start_with_work  # type: ignore[method-assign,assignment]
ThreadPoolExecutor.submit = _submit_with_work  # type: ignore[method-assign,assignment]
