"""Calls the functions that users pass to steps and to once(), and converts their results."""

import asyncio
import functools
import inspect
import json
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Sequence
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any, get_args, get_origin

from ._attempt import Attempt
from ._blocking import Jobs, in_thread
from ._codec import decode, encode
from ._hints import hints_of
from ._pools import metering
from ._schema import schema_of
from ._tagged import tagged
from .errors import MusterError, TaskTimeout, UnrecordableResult

idempotency_key: ContextVar[str | None] = ContextVar("muster.idempotency_key", default=None)
"""Set while the code of a step or of once() runs."""
running_step: ContextVar[str | None] = ContextVar("muster.running_step", default=None)
"""The name of the workflow step whose code runs."""
before_effect: ContextVar[Callable[[str], None] | None] = ContextVar("muster.before_effect", default=None)
"""Set in a graph. It raises if the calling node must not begin this effect."""


@dataclass(frozen=True, eq=False)
class CallScope:
    """One run of code that later attempts may skip, such as a step. Its writes are numbered separately."""

    key: str
    """Unique within the task, and the same in every run."""


call_scope: ContextVar[CallScope | None] = ContextVar("muster.call_scope", default=None)
metering.append(call_scope)


@dataclass
class LastCall:
    """A thread returns even if its call is cancelled."""

    task: asyncio.Task[Any] | None = None
    """It ends when the function has."""
    result: list[Any] = field(default_factory=list)
    """Empty unless the function has returned."""


@dataclass(frozen=True)
class Code:
    """A function with its arguments. `name` is that of its step."""

    name: str
    function: Callable[..., Any]
    args: Sequence[Any] = ()
    timeout: float | None = None
    has_result: bool = True
    thread: Jobs | None = None
    """The thread in which a `def` runs. Default: any other than that of the event loop."""
    last: LastCall = field(default_factory=LastCall, compare=False)

    async def run(self, attempt: Attempt, key: str, scope: str = "step") -> Any:
        """Returns the result as JSON. The chunks that the function emits count only if it returns."""
        if attempt.is_checked:
            raise not_supported(f"Step '{self.name}' cannot run in a check", "use a `muster` command of this release")
        if check := before_effect.get():
            check(f"{scope}('{self.name}')")
        token = idempotency_key.set(key)
        step_token = running_step.set(self.name if scope == "step" else None)
        scope_token = call_scope.set(CallScope(key))
        returned: list[Any] = []
        try:
            async with attempt.output.step(self.name, scope):
                result = await self._call_in_time()
                if not self.has_result:
                    return None
                returned.append(self.write(result))
            return returned[0]
        except MusterError as refusal:
            if not returned or scope != "step":
                raise
            what = f"The chunks of step '{self.name}' were refused. The function has run, and is not called again."
            error = UnrecordableResult(f"{what} {refusal}", code=refusal.code)
            error.partial = tagged("exact", None) if returned[0] is None else returned[0]
            raise error from refusal
        finally:
            call_scope.reset(scope_token)
            running_step.reset(step_token)
            idempotency_key.reset(token)

    async def _call_in_time(self) -> Any:
        if self.timeout is None:
            return await self._call()
        call = asyncio.create_task(self._call())
        try:
            if (await asyncio.wait([call], timeout=self.timeout))[0]:
                return call.result()
        finally:
            call.cancel()
        raise TaskTimeout(f"Step '{self.name}' exceeded its time limit of {self.timeout:g} s.")

    async def _call(self) -> Any:
        def keep(result: Any) -> Any:
            self.last.result = [] if inspect.isawaitable(result) else [result]
            return result

        def call() -> Any:
            return keep(self.function(*self.args))

        self.last.task = asyncio.current_task()
        result = call() if inspect.iscoroutinefunction(self.function) else await in_thread(call, self.thread)
        return keep(await result) if inspect.isawaitable(result) else result

    @functools.cached_property
    def result_type(self) -> Any:
        """The return annotation, or Any if it has none that can be resolved."""
        hint = hints_of(self.function).get("return", Any)
        return get_args(hint)[-1] if get_origin(hint) in (Awaitable, Coroutine) and get_args(hint) else hint

    @property
    def near(self) -> Sequence[object]:
        """What leads to the classes of its result or exception."""
        return (self.function, *self.args)

    def write(self, result: Any) -> Any:
        """The stored form of a result. Raises UnrecordableResult."""
        return encode(result, f"The result of step '{self.name}'", self.result_type, self.near)

    def read(self, output: Any) -> Any:
        """A new copy of the result that run() has recorded."""
        if isinstance(output, Placeholder):
            return output
        return decode(output, f"The result of step '{self.name}'", self.result_type, self.near)


class Placeholder:
    """The result of a step that did not run, while compensation looks for the `undo` functions behind it."""

    def __init__(self) -> None:
        self._is_revoked = False

    def _itself(self, *_: object, **__: object) -> Placeholder:
        if self._is_revoked:
            raise not_supported("An `undo` uses the result of a step that did not run", "undo the step manually")
        return self

    __getattr__ = __getitem__ = __call__ = _itself

    def __iter__(self) -> Iterator[Any]:
        self._itself()
        return iter(())

    def __repr__(self) -> str:
        self._itself()
        return "<skipped>"


def reader(hint: Any, name: str) -> Callable[[Any], Any]:
    """Converts the JSON of a task, event or approval to a new value. Raises TypeError for a type that JSON lacks."""
    schema = schema_of(hint)

    def read(output: Any) -> Any:
        if isinstance(output, Placeholder):
            return output
        return schema.parse(json.loads(json.dumps(output)), f"The result of step '{name}'")

    return read


def not_supported(what: str, instead: str) -> MusterError:
    return MusterError(f"{what}. Next: {instead}.", code="NOT_SUPPORTED")
