"""Carries the running work into a ThreadPoolExecutor, which passes on no context variables.

Its functions would otherwise have no tenant, mark or budget. Each gets those of its submitter, so handlers may share a
pool. The application's own variables stay as they were.
"""

import concurrent.futures
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import ContextVar
from typing import Any

from ._untrusted import current_work

metering: list[ContextVar[Any]] = []
"""The variables by which model calls are charged, and writes are recorded."""

is_pooled: ContextVar[bool] = ContextVar("muster.is_pooled", default=False)
"""The submitter may be blocking the agent's event loop until this code returns."""

_submit = ThreadPoolExecutor.submit
# It pickles its functions.
_INTERPRETERS = getattr(concurrent.futures, "InterpreterPoolExecutor", ())


def _submit_with_work(
    pool: ThreadPoolExecutor, function: Callable[..., Any], /, *args: Any, **kwargs: Any
) -> Future[Any]:
    work = current_work.get()
    if work is None or isinstance(pool, _INTERPRETERS):
        return _submit(pool, function, *args, **kwargs)
    carried: list[tuple[ContextVar[Any], object]] = [(current_work, work), (is_pooled, True)]
    carried += [(variable, variable.get()) for variable in metering]

    def run() -> Any:
        tokens = [variable.set(value) for variable, value in carried]
        try:
            return function(*args, **kwargs)
        finally:
            for token in tokens:
                token.var.reset(token)

    return _submit(pool, run)


ThreadPoolExecutor.submit = _submit_with_work  # type: ignore[method-assign,assignment]
