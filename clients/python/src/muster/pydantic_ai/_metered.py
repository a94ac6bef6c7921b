"""Wraps a model, so that each of its requests is reserved and charged."""

import asyncio
import copy
from collections.abc import AsyncGenerator, Coroutine
from contextlib import AsyncExitStack, asynccontextmanager
from contextvars import ContextVar
from dataclasses import dataclass, replace
from typing import Any, cast

from pydantic_ai import RunContext
from pydantic_ai.exceptions import ModelAPIError, ModelHTTPError
from pydantic_ai.messages import ModelMessage, ModelResponse, NativeToolCallPart, ThinkingPart
from pydantic_ai.models import Model, ModelRequestContext, ModelRequestParameters, StreamedResponse
from pydantic_ai.models._batch_model import BatchedModel
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.wrapper import WrapperModel
from pydantic_ai.settings import ModelSettings

from .. import _model_calls
from .._attempt import Attempt
from .._failure import failure_of
from .._json import present
from .._model_calls import Charge, ModelCall, Prices, Usage, node_name
from .._pools import is_pooled
from .._step_code import running_step
from .._subclasses import charged
from ..errors import MusterError, RateLimited
from ._messages import google_tier, prompt_of, written_in


@dataclass(frozen=True)
class Try:
    """A request to one model."""

    model: Model
    outcome: str
    charge: Charge
    response: ModelResponse | None


tries: ContextVar[list[Try] | None] = ContextVar("muster.pydantic_ai.tries", default=None)
"""Set in the step of a model call."""

stated_prices: ContextVar[Prices | None] = ContextVar("muster.pydantic_ai.stated_prices", default=None)
"""Those of the enclosing run of a durable agent."""


def metered(model: Model, attempt: Attempt, prices: Prices | None, *, has_fallback: bool = False) -> Model:
    """The models of a FallbackModel have their own prices, so each is wrapped, in a copy."""
    inner = model
    while isinstance(inner, WrapperModel):
        # A delegate may have been given the model of its caller. _models.py charges a batch.
        if isinstance(inner, Metered | _Replaced | BatchedModel):
            return model
        inner = inner.wrapped
    if not isinstance(inner, FallbackModel):
        return Metered(model, attempt, prices, has_fallback)
    changed = copy.copy(model)
    if isinstance(changed, FallbackModel):
        last = changed.models[-1]
        changed.models = [metered(each, attempt, prices, has_fallback=each is not last) for each in changed.models]
    elif isinstance(changed, WrapperModel):
        changed.wrapped = metered(changed.wrapped, attempt, prices)
    return _Replaced(model, changed)


def unpriced(model: object, prices: Prices | None) -> list[dict[str, Any]]:
    """The models that may answer, and whose prices the code does not state."""
    if isinstance(model, WrapperModel):
        return unpriced(model.wrapped, prices)
    if isinstance(model, FallbackModel):
        return [each for inner in model.models for each in unpriced(inner, prices)]
    if not isinstance(model, Model) or model.model_name in (prices or {}):
        return []
    return [present(provider=model.system, name=model.model_name, url=model.base_url)]


class _Replaced(WrapperModel):
    """Sends the requests of a model through its copy. The original keeps the connections."""

    def __init__(self, model: Model, sender: Model) -> None:
        super().__init__(model)
        self._sender = sender

    async def request(self, *args: Any, **kwargs: Any) -> ModelResponse:
        return await self._sender.request(*args, **kwargs)

    @asynccontextmanager
    async def request_stream(self, *args: Any, **kwargs: Any) -> AsyncGenerator[StreamedResponse]:
        async with self._sender.request_stream(*args, **kwargs) as stream:
            yield stream


class Metered(WrapperModel):
    def __init__(self, model: Model, attempt: Attempt, prices: Prices | None, has_fallback: bool) -> None:
        super().__init__(model)
        self._has_fallback = has_fallback
        self._attempt = attempt
        self._prices = prices

    async def request(
        self,
        messages: list[ModelMessage],
        model_settings: ModelSettings | None,
        model_request_parameters: ModelRequestParameters,
    ) -> ModelResponse:
        call = self._call(messages, model_settings, model_request_parameters)
        while True:
            settings = await self._begin(call, model_settings)
            try:
                with charged():
                    response = await self.wrapped.request(messages, settings, model_request_parameters)
            except BaseException as error:
                if not await self._fail(call, error, None):
                    raise
            else:
                await self._end(call, response, may_fall_back=self._has_fallback)
                return response

    @asynccontextmanager
    async def request_stream(
        self,
        messages: list[ModelMessage],
        model_settings: ModelSettings | None,
        model_request_parameters: ModelRequestParameters,
        run_context: RunContext[Any] | None = None,
    ) -> AsyncGenerator[StreamedResponse]:
        call = self._call(messages, model_settings, model_request_parameters)
        stream: StreamedResponse | None = None
        while stream is None:
            settings = await self._begin(call, model_settings)
            try:
                async with AsyncExitStack() as stack:
                    with charged():
                        opening = self.wrapped.request_stream(messages, settings, model_request_parameters, run_context)
                        stream = await stack.enter_async_context(opening)
                    yield stream
            except BaseException as error:
                if not await self._fail(call, error, stream.get() if stream else None) or stream is not None:
                    raise
        await self._end(call, stream.get())

    async def compact_messages(
        self, request_context: ModelRequestContext, *, instructions: str | None = None
    ) -> ModelResponse:
        call = self._call(
            request_context.messages, request_context.model_settings, request_context.model_request_parameters
        )
        await self._begin(call, None)
        try:
            with charged():
                response = await self.wrapped.compact_messages(request_context, instructions=instructions)
        except BaseException as error:
            await self._fail(call, error, None)
            raise
        await self._end(call, response)
        return response

    def _call(
        self, messages: list[ModelMessage], settings: ModelSettings | None, parameters: ModelRequestParameters
    ) -> ModelCall:
        model, node = self.wrapped, node_name.get()
        return ModelCall(
            self._attempt,
            _model_calls.Model(model.system, model.model_name, model.base_url),
            prompt_of(messages, {**(model.settings or {}), **(settings or {})}, parameters),
            step=running_step.get() if node is None else node(),
            is_in_graph=node is not None,
            prices=self._prices,
            reason="fallback" if tries.get() else "preferred",
        )

    async def _begin(self, call: ModelCall, settings: ModelSettings | None) -> ModelSettings:
        try:
            limit = await on_loop_of(self._attempt, call.begin())
        except RateLimited as error:
            # A fallback reacts only to the errors of providers.
            self._note("unavailable", Charge(), None)
            raise ModelHTTPError(429, self.model_name, str(error)) from error
        own: dict[str, Any] = {} if limit is None else {"max_tokens": limit}
        # The client's retries would multiply those of the step, and wait without suspending the task.
        if tries.get() is not None and "max_retries" not in (self.wrapped.settings or {}):
            own["max_retries"] = 0
        return cast(ModelSettings, {**own, **(settings or {})})

    async def _end(self, call: ModelCall, response: ModelResponse, *, may_fall_back: bool = False) -> None:
        # The poll of a job in the background reports its usage only once the job has ended.
        if response.state == "suspended" and not response.usage.input_tokens:
            await on_loop_of(self._attempt, call.end(None))
        else:
            call.receive(written_in(response))
            is_cut_off = response.finish_reason == "length"
            try:
                await on_loop_of(self._attempt, call.end(usage_of(response), is_cut_off=is_cut_off))
            except MusterError as error:
                if not (may_fall_back and call.has_full_context):
                    raise
                self._note("unavailable", call.charge, None)
                raise ModelAPIError(self.model_name, str(error)) from error
        self._note("answered", call.charge, response)

    async def _fail(self, call: ModelCall, error: BaseException, partial: ModelResponse | None) -> bool:
        has_output = partial is not None and bool(partial.parts)
        if partial is not None:
            call.receive(written_in(partial))
            call.has_reasoned = any(isinstance(part, ThinkingPart) for part in partial.parts)
        # Some providers report the first token of the output when a stream begins, and the rest only at its end.
        usage = usage_of(partial) if partial and has_output else None
        if usage and partial and partial.finish_reason is None:
            usage = replace(usage, output=None)
        if await on_loop_of(self._attempt, call.fail(error, usage)):
            return True
        self._note("unavailable" if failure_of(error)["retryable"] else "failed", call.charge, None)
        return False

    def _note(self, outcome: str, charge: Charge, response: ModelResponse | None) -> None:
        if (made := tries.get()) is not None:
            made.append(Try(self.wrapped, outcome, charge, response))


async def on_loop_of[T](attempt: Attempt, work: Coroutine[Any, Any, T]) -> T:
    """run_sync() in a synchronous step has a loop of its own."""
    if asyncio.get_running_loop() is attempt.loop or is_pooled.get():
        return await work
    return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(work, attempt.loop))


def usage_of(response: ModelResponse) -> Usage:
    usage, details = response.usage, response.provider_details or {}
    searches = sum(isinstance(part, NativeToolCallPart) and part.tool_name == "web_search" for part in response.parts)
    return Usage(
        input=usage.input_tokens or None,
        output=usage.output_tokens or None,
        cache_read=usage.cache_read_tokens,
        cache_write=usage.cache_write_tokens,
        cache_write_hour=usage.cache_write_1h_tokens,
        reasoning=usage.output_reasoning_tokens,
        input_audio=usage.input_audio_tokens,
        cache_read_audio=usage.cache_audio_read_tokens,
        output_audio=usage.output_audio_tokens,
        web_searches=getattr(usage, "web_searches", None) or searches,
        model=response.model_name,
        tier=details.get("service_tier") or google_tier(details.get("traffic_type")),
        region=details.get("inference_geo"),
    )
