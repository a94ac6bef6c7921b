"""Wraps a method in every implementation of a framework's model class, whose base has no code that all calls pass.

Invariant: of the wrapped methods that one call passes, only the outermost charges it. A model may also call one of
another kind, such as an embedding model, which is a call of its own.
"""

import inspect
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Literal

from ._attempt import Attempt, current_attempt, paying_attempt
from ._pools import metering

type Method = Callable[..., Any]
type Kind = Literal["language", "embedding", "image", "transcription"]

_charged: ContextVar[Kind | None] = ContextVar("muster.charged", default=None)
metering.append(_charged)


def payer(kind: Kind = "language") -> Attempt | None:
    """None if an enclosing method charges this call, or if it is not metered. Raises as paying_attempt() does."""
    attempt = None if _charged.get() == kind else paying_attempt(current_attempt.get())
    return None if attempt is None or attempt.is_checked else attempt


@contextmanager
def charged(kind: Kind = "language") -> Iterator[None]:
    """For the code that sends a call which the caller charges."""
    token = _charged.set(kind)
    try:
        yield
    finally:
        _charged.reset(token)


def wrap_subclasses(
    base: Any, wrappers: Mapping[str, Callable[[Method], Method]], *, but: tuple[type, ...] = ()
) -> None:
    """Also wraps the subclasses that are defined later. Those of `but` only pass their calls on."""

    def wrap(kind: type) -> None:
        for name, wrapper in wrappers.items():
            owner = next((each for each in kind.__mro__ if name in vars(each)), base)
            is_own = owner is kind or base not in owner.__mro__
            if is_own and not issubclass(kind, but) and inspect.isfunction(method := vars(owner)[name]):
                setattr(kind, name, wrapper(method))

    earlier = vars(base).get("__init_subclass__")

    def init_subclass(kind: type, /, **options: Any) -> None:
        if earlier is None:
            super(base, kind).__init_subclass__(**options)
        else:
            earlier.__func__(kind, **options)
        wrap(kind)

    base.__init_subclass__ = classmethod(init_subclass)
    for kind in _descendants(base):
        wrap(kind)


def _descendants(base: type) -> set[type]:
    children: list[type] = base.__subclasses__()
    return {each for child in children for each in (child, *_descendants(child))}
