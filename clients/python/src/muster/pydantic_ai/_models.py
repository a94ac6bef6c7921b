"""Charges the models of Pydantic AI that a handler calls without an agent, and those that are no language models.

Invariant: under a budget, each request is charged, or the handler has reserved for it, or it is refused.
"""

import asyncio
import functools
import hashlib
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from datetime import timedelta
from typing import Any

from pydantic_ai import EmbeddingModel, ImageGenerationModel, TranscriptionModel, direct
from pydantic_ai.exceptions import AgentRunError
from pydantic_ai.messages import ModelResponse
from pydantic_ai.models import Model, ModelRequestParameters
from pydantic_ai.models._batch_model import BatchedModel, _pending_ticket
from pydantic_ai.models.batch import BatchRequest, BatchResult
from pydantic_ai.models.decision import DecisionModel
from pydantic_ai.models.fallback import FallbackModel
from pydantic_ai.models.wrapper import WrapperModel
from pydantic_ai.realtime import RealtimeModel

from .. import _model_calls
from .._attempt import Attempt
from .._model_calls import ModelCall, Prompt, Usage
from .._step_code import idempotency_key, running_step
from .._subclasses import Kind, Method, charged, payer, wrap_subclasses
from ..errors import MusterError
from ._messages import prompt_of
from ._metered import Metered, on_loop_of, stated_prices, tries, usage_of

_RESERVATION = "muster_reservation"
"""In the details of a response whose batch is pending."""
_SPLIT_WAIT = timedelta(seconds=1)
"""The `max_wait` of a pool without one, once a budget has kept a request out of it. Its batches may then never fill."""


def _call(attempt: Attempt, model: Any, prompt: Prompt) -> ModelCall:
    named = _model_calls.Model(model.system, model.model_name, model.base_url)
    return ModelCall(attempt, named, prompt, step=running_step.get(), prices=stated_prices.get(), sends_limit=False)


async def _sent[T](attempt: Attempt, call: ModelCall, send: Callable[[], Awaitable[T]], kind: Kind = "language") -> T:
    """The caller ends the call, unless this raises."""
    await on_loop_of(attempt, call.begin())
    try:
        with charged(kind):
            return await send()
    except BaseException as error:
        await on_loop_of(attempt, call.fail(error))
        raise


def _request(name: str) -> Callable[[Method], Method]:
    """For the methods that Metered has too."""

    def wrapper(method: Method) -> Method:
        def target(model: Model) -> Any:
            own = functools.partial(method, model)
            if (attempt := payer()) is None:
                return own
            sender = WrapperModel(model)
            setattr(sender, name, own)
            return getattr(Metered(sender, attempt, stated_prices.get(), has_fallback=False), name)

        async def request(model: Model, /, *args: Any, **options: Any) -> Any:
            return await target(model)(*args, **options)

        def stream(model: Model, /, *args: Any, **options: Any) -> Any:
            return target(model)(*args, **options)

        return functools.wraps(method)(stream if name == "request_stream" else request)

    return wrapper


def _measured(kind: Kind, describe: Callable[..., Prompt]) -> Callable[[Method], Method]:
    """For a method whose result has a `usage`. `describe` gets its arguments."""

    def wrapper(method: Method) -> Method:
        @functools.wraps(method)
        async def send(model: Any, /, *args: Any, **options: Any) -> Any:
            if (attempt := payer(kind)) is None:
                return await method(model, *args, **options)
            call = _call(attempt, model, describe(*args, **options))
            result = await _sent(attempt, call, lambda: method(model, *args, **options), kind)
            usage = Usage(result.usage.input_tokens or None, result.usage.output_tokens, model=result.model_name)
            # The rates of images and audio depend on counts that only Pydantic AI has.
            if hasattr(result, "cost") and model.model_name not in (stated_prices.get() or {}):
                # The API then prices the tokens, or reports that it lacks the price.
                with suppress(LookupError, ValueError):
                    usage = replace(usage, usd=float(result.cost().total_price) or None)
            await on_loop_of(attempt, call.end(usage))
            return result

        return send

    return wrapper


def _texts(inputs: str | Sequence[str], **_: Any) -> Prompt:
    return Prompt(inputs if isinstance(inputs, str) else "\n".join(inputs), max_output_tokens=1)


def _drawing(prompt: str, *, images: Sequence[object] | None = None, **_: Any) -> Prompt:
    return Prompt(prompt, files=["image/*"] * len(images or ()))


def _recording(audio: object, **_: Any) -> Prompt:
    return Prompt("")


def _decision(request: object, *_: Any, **__: Any) -> Prompt:
    return Prompt(repr(request), max_output_tokens=1)


def _batch_prompt(model: Model, request: BatchRequest) -> Prompt:
    settings = {**(model.settings or {}), **(request.model_settings or {})}
    return replace(prompt_of(request.messages, settings, request.model_request_parameters), tier="batch")


async def _record(attempt: Attempt, model: Model, request: BatchRequest, usage: Usage) -> None:
    call = _call(attempt, model, _batch_prompt(model, request))
    await on_loop_of(attempt, call.record(replace(usage, tier="batch")))


_run_batches, _request_in_batch = direct._run_batches, BatchedModel.request


@functools.wraps(_run_batches)
async def _metered_batches(model: Model, requests: Sequence[BatchRequest], **options: Any) -> Any:
    """One round of model_request_batch() has one reservation. Each answer is priced alone, by its own length."""
    if (attempt := payer()) is None:
        return await _run_batches(model, requests, **options)
    prompts = [_batch_prompt(model, request) for request in requests]
    whole = replace(
        prompts[0],
        text="\n".join(each.text for each in prompts),
        files=[file for each in prompts for file in each.files],
        max_output_tokens=sum(each.max_output_tokens or 0 for each in prompts) or None,
    )
    call = _call(attempt, model, whole)
    results = await _sent(attempt, call, lambda: _run_batches(model, requests, **options))
    for request in requests:
        result = results[request.custom_id]
        if isinstance(result, BatchResult) and result.status == "succeeded":
            try:
                usage = usage_of(model.batch_decode(result, request))
            except AgentRunError:  # The caller gets this error when it decodes the answer, which is billed anyway.
                usage = Usage()
            await _record(attempt, model, request, usage)
    await on_loop_of(attempt, call.end(None))
    return results


@functools.wraps(_request_in_batch)
async def _metered_in_batch(
    model: BatchedModel, messages: Any, model_settings: Any, model_request_parameters: ModelRequestParameters
) -> ModelResponse:
    """Submits a request or polls its batch. The request keeps its reservation until its answer arrives."""
    send = functools.partial(_request_in_batch, model, messages, model_settings, model_request_parameters)
    if (attempt := payer()) is None:
        return await send()
    request = BatchRequest(
        custom_id="",
        messages=messages,
        model_settings=model_settings,
        model_request_parameters=model_request_parameters,
    )
    call = _call(attempt, model, _batch_prompt(model, request))
    is_poll = _pending_ticket(messages[-1]) is not None
    loop = asyncio.get_running_loop()

    async def flush() -> None:
        model.pool.max_wait = model.pool.max_wait or _SPLIT_WAIT
        # The pool has a queue for each loop, and this runs on that of the attempt.
        await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(model.pool.flush(), loop))

    if is_poll:
        reservation = messages[-1].provider_details.get(_RESERVATION)
    else:
        reservation = await on_loop_of(attempt, call.begin_in_batch(_lasting_key(attempt), flush))
    try:
        with charged():
            response = await send()
    except BaseException as error:
        # After an interruption, the batch is still pending.
        if not is_poll or isinstance(error, Exception):
            await on_loop_of(attempt, call.record(None, reservation))
        raise
    if _pending_ticket(response) is None:
        await on_loop_of(attempt, call.record(replace(usage_of(response), tier="batch"), reservation))
        return response
    return replace(response, provider_details={**(response.provider_details or {}), _RESERVATION: reservation})


def _lasting_key(attempt: Attempt) -> str | None:
    """A durable agent polls in later attempts. If its step runs again, it replaces the reservation of this key."""
    key = idempotency_key.get()
    if key is None or tries.get() is None or attempt.requester is not None:
        return None
    return hashlib.sha256(key.encode(errors="replace")).hexdigest()[:32]


async def _require_reservation(model: Any, subject: str, alternative: str) -> None:
    attempt = payer()
    if attempt is None or attempt.reservations:
        return
    if await on_loop_of(attempt, _call(attempt, model, Prompt("")).is_limited()):
        raise MusterError(
            f"The cost of {subject} cannot be charged to the budget, because its usage may never reach this handler. "
            f"Next: {alternative}make the call within `async with context.reserve(usd=1) as reservation:`, and "
            "report its cost with `await reservation.settle(usd=...)`.",
            code="NOT_SUPPORTED",
        )


def _unmeasured(subject: str, alternative: str = "") -> Callable[[Method], Method]:
    def wrapper(method: Method) -> Method:
        @functools.wraps(method)
        async def send(model: Any, /, *args: Any, **options: Any) -> Any:
            await _require_reservation(model, subject, alternative)
            return await method(model, *args, **options)

        return send

    return wrapper


def _session(method: Method) -> Method:
    @functools.wraps(method)
    @asynccontextmanager
    async def connect(model: Any, /, *args: Any, **options: Any) -> AsyncIterator[Any]:
        await _require_reservation(model, "a realtime session", "")
        async with method(model, *args, **options) as connection:
            yield connection

    return connect


def _batch_creation(method: Method) -> Method:
    """A model may answer the requests of a batch through its own request()."""

    @functools.wraps(method)
    async def create(*args: Any, **options: Any) -> Any:
        with charged():
            return await method(*args, **options)

    return create


wrap_subclasses(
    Model,
    {
        **{name: _request(name) for name in ("request", "request_stream", "compact_messages")},
        # Unlike batch_create(), it always runs in the context of the code that makes the request.
        "batch_encode": _unmeasured("a batch", "use model_request_batch(), or "),
        "batch_create": _batch_creation,
    },
    but=(WrapperModel, FallbackModel),
)
wrap_subclasses(DecisionModel, {"decide": _measured("language", _decision)})
wrap_subclasses(EmbeddingModel, {"embed": _measured("embedding", _texts)})
wrap_subclasses(ImageGenerationModel, {"generate": _measured("image", _drawing)})
wrap_subclasses(TranscriptionModel, {"transcribe": _measured("transcription", _recording)})
wrap_subclasses(
    RealtimeModel,
    {
        **dict.fromkeys(["connect", "connect_webrtc"], _session),
        **dict.fromkeys(["create_client_secret", "answer_webrtc_offer"], _unmeasured("a realtime session")),
    },
)
BatchedModel.request = _metered_in_batch  # type: ignore[method-assign,assignment]
direct._run_batches = _metered_batches
