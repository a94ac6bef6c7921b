"""Reads a handler's signature: its input, its result, and where it takes the context."""

import dataclasses
import functools
import inspect
import weakref
from collections.abc import Callable
from typing import Any

from ._attempt import current_attempt, is_exact
from ._blocking import in_thread
from ._hints import hints_of, innermost, signature_of
from ._readings import Readings
from ._schema import Constant, Schema, is_record, schema_of
from ._transport import log
from .errors import InvalidInput

signatures: weakref.WeakSet[Signature] = weakref.WeakSet()
application_packages: set[str] = set()
"""The packages that define handlers."""


class Signature:
    """A function that is called with a JSON input.

    The parameters are the fields of the input. A sole parameter receives the whole input if it is positional-only, or
    if its type is a model, a dataclass or a dict. A parameter of type `context` (in an `async def`) or `sync_context`
    (in a `def`) receives the context. Raises TypeError for a function that cannot be called this way.
    """

    def __init__(self, function: Callable[..., Any], name: str, context: type, sync_context: type) -> None:
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"The handler of '{name}' is a generator. Next: stream with context.emit().")
        self.function = function
        self.name = name
        signatures.add(self)
        application_packages.add(str(getattr(innermost(function), "__module__", "")).partition(".")[0])
        hints = hints_of(function, (context, sync_context))
        self.is_async = is_async(function, context is not sync_context and sync_context in hints.values())
        # The code of a workflow must stay on the event loop.
        self._is_inline = inspect.iscoroutinefunction(function) or context is sync_context
        self._parameters = list(signature_of(function).parameters.values())
        self._context: str | None = None
        wanted, other = (context, sync_context) if self.is_async else (sync_context, context)
        inputs = []
        for parameter in self._parameters:
            hint = hints.get(parameter.name)
            if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
                raise TypeError(f"The handler of '{name}' takes {parameter}. Next: take one dict parameter instead.")
            if hint is wanted or (hint is None and parameter.name == context.__name__.lower()):
                self._context = parameter.name
            elif hint is other:
                kind = "an async" if self.is_async else "a synchronous"
                raise TypeError(f"'{name}' has {kind} handler, so '{parameter.name}' must be a {wanted.__name__}.")
            else:
                if parameter.annotation is not parameter.empty and parameter.name not in hints:
                    log.warning(
                        "The type of '%s' in '%s' is not defined, so it is not converted.", parameter.name, name
                    )
                inputs.append(parameter)
        self._whole: str | None = None
        self._default: Any = inspect.Parameter.empty
        if len(inputs) == 1 and (inputs[0].kind is inputs[0].POSITIONAL_ONLY or is_record(hints.get(inputs[0].name))):
            self._whole, self._default = inputs[0].name, inputs[0].default
            self.input = schema_of(hints.get(self._whole, Any))
        else:
            self.input = _fields(inputs, hints) if inputs else schema_of(Any)
        self.output = schema_of(hints.get("return", Any))

    async def call(self, value: Any, context: object, readings: Readings | None = None) -> Any:
        """Validates the input and calls the function, in a thread unless it is async. Returns the validated result."""
        # A task without an input has the input {}.
        is_omitted = self._default is not inspect.Parameter.empty and value == {}
        parsed = self._default if is_omitted else await self._read(value, readings)
        args, kwargs = [], {}
        for parameter in self._parameters:
            name = parameter.name
            given = context if name == self._context else parsed if name == self._whole else getattr(parsed, name)
            if parameter.kind is parameter.KEYWORD_ONLY:
                kwargs[name] = given
            else:
                args.append(given)
        bound = functools.partial(self.function, *args, **kwargs)
        returned = await call_function(bound, self._is_inline)
        attempt = current_attempt.get()
        if attempt is not None and attempt.skip_reason is not None:
            return None
        return self.output.dump(returned, f"The result of '{self.name}'", is_exact=is_exact())

    def accepts(self, value: Any) -> bool:
        if self._default is not inspect.Parameter.empty and value == {}:
            return True
        try:
            self.input.parse(value, "The input")
        except InvalidInput:
            return False
        return True

    async def _read(self, value: Any, readings: Readings | None) -> Any:
        what = f"The input of '{self.name}'"
        if readings is None:
            return self.input.parse(value, what)
        return await readings.read(self.input, value, what, is_input=True)


def is_async(function: Callable[..., Any], takes_blocking: bool) -> bool:
    """A plain decorator passes on the coroutine of an `async def`. If that takes blocking arguments, it runs it."""
    return inspect.iscoroutinefunction(function) or (
        inspect.iscoroutinefunction(innermost(function)) and not takes_blocking
    )


async def call_function(bound: Callable[[], Any], is_inline: bool) -> Any:
    """Calls it on the event loop or in a thread, and awaits an awaitable that it returns."""
    returned = bound() if is_inline else await in_thread(bound)
    return await returned if inspect.isawaitable(returned) else returned


def _fields(parameters: list[inspect.Parameter], hints: dict[str, Any]) -> Schema:
    def field(parameter: inspect.Parameter) -> Any:
        default = parameter.default
        if default is parameter.empty:
            return dataclasses.field()
        if type(default).__hash__ is None:
            return dataclasses.field(default_factory=Constant(default))
        return default

    fields = [(parameter.name, hints.get(parameter.name, Any), field(parameter)) for parameter in parameters]
    return schema_of(dataclasses.make_dataclass("Input", fields, kw_only=True))
