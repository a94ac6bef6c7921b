"""Lends a connection to the function of a transaction.

Invariant: once the function has ended, neither its handle nor a cursor of that handle starts a statement. That
statement would follow the COMMIT or ROLLBACK, and so commit on its own or join another caller's transaction.

The connection outlives the handle, so nothing that is guarded may be stored on it. A method that the function replaces
usually calls the guarded one, and is therefore replaced only on the handle.
"""

import functools
import inspect
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from ._step_code import not_supported

_PROTOCOLS = ("enter", "exit", "aenter", "aexit", "iter", "next", "aiter", "anext", "await", "contains", "call")
"""Python looks up these special methods on the class, without __getattr__."""
_CLEANUP = ("__exit__", "__aexit__")


@contextmanager
def lent(connection: Any, key: str) -> Iterator[Any]:
    is_open = True

    def check() -> None:
        if not is_open:
            what = f"Transaction '{key}' has ended, so this call had no effect"
            raise not_supported(what, "await every statement and submission before its function returns")

    try:
        yield _guarded(connection, check)
    finally:
        is_open = False


class _Handle:
    def __init__(self, target: Any, check: Callable[[], None]) -> None:
        vars(self).update(_muster_target=target, _muster_check=check)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        """For isinstance()."""
        return type(self._muster_target)

    def __setattr__(self, name: str, value: Any) -> None:
        if _is_method(self._muster_target, name):
            vars(self)[name] = value
        else:
            setattr(self._muster_target, name, _unguarded(value))

    def __delattr__(self, name: str) -> None:
        if name in vars(self):
            del vars(self)[name]
        else:
            delattr(self._muster_target, name)

    def __getattr__(self, name: str) -> Any:
        target, check = self._muster_target, self._muster_check
        member = getattr(target, name)
        # A plain function that the connection only holds, such as its row_factory, is data.
        is_method = inspect.isroutine(member) and (hasattr(member, "__self__") or _is_method(target, name))
        if not is_method or name in _CLEANUP:
            return member

        def guard(result: Any) -> Any:
            if result is target:
                return self
            return _guarded(result, check) if name == "cursor" else result

        def call(*args: Any, **options: Any) -> Any:
            check()
            return guard(member(*args, **options))

        async def call_async(*args: Any, **options: Any) -> Any:
            check()
            return guard(await member(*args, **options))

        guarded = call_async if inspect.iscoroutinefunction(member) else call
        vars(guarded)["_muster_target"] = member
        return guarded


def _is_method(target: Any, name: str) -> bool:
    return inspect.isroutine(getattr(target.__class__, name, None))


def _unguarded(value: Any) -> Any:
    is_ours = isinstance(value, _Handle) or inspect.isfunction(value)
    return vars(value).get("_muster_target", value) if is_ours else value


def _guarded(target: Any, check: Callable[[], None]) -> Any:
    methods = tuple(f"__{name}__" for name in _PROTOCOLS if hasattr(target, f"__{name}__"))
    return _class_with(methods)(target, check)


@functools.cache
def _class_with(methods: tuple[str, ...]) -> type[_Handle]:
    def forward(name: str) -> Callable[..., Any]:
        return lambda self, *args, **options: self.__getattr__(name)(*args, **options)

    return type("Handle", (_Handle,), {name: forward(name) for name in methods})
