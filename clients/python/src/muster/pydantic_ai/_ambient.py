"""Charges the agents without MusterDurability, the embedders and the direct requests that a handler uses.

Pydantic AI has no hook for all runs of a process, so this module wraps its public methods Agent.iter() and
Embedder.embed(), through which all others go, and the function that finds the model of a direct request. Outside a
handler they behave as before.
"""

import functools
import inspect
import sys
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from pydantic_ai import Agent, Embedder, direct
from pydantic_ai.capabilities import AbstractCapability
from pydantic_ai.embeddings import EmbeddingResult, infer_embedding_model
from pydantic_ai.models import Model

from .. import _model_calls
from .._attempt import Attempt, current_attempt, paying_attempt
from .._model_calls import ModelCall, Prices, Prompt, Usage
from .._step_code import running_step
from ._call import Call, current_call
from ._durability import MusterDurability
from ._metered import metered, on_loop_of

_enclosing: ContextVar[MusterDurability | None] = ContextVar("muster.pydantic_ai.enclosing", default=None)
_iter, _embed, _prepare_model = Agent.iter, Embedder.embed, direct._prepare_model


@dataclass
class _Metering(AbstractCapability[Any]):
    attempt: Attempt
    prices: Prices | None

    def get_wrapper_model(self, model: Model) -> Model:
        return metered(model, self.attempt, self.prices)


def _metering() -> _Metering | None:
    attempt, enclosing = paying_attempt(current_attempt.get()), _enclosing.get()
    if attempt is None or attempt.is_checked:
        return None
    return _Metering(attempt, None if enclosing is None else enclosing._options.prices)


@functools.wraps(_iter)
@asynccontextmanager
async def _metered_iter(agent: Agent[Any, Any], *args: Any, **options: Any) -> AsyncIterator[Any]:
    given = list(options.get("capabilities") or ())
    capabilities = [*given]
    agent.root_capability.apply(capabilities.append)
    outer = _enclosing.get()
    durability = next((each for each in capabilities if isinstance(each, MusterDurability)), None)
    if (metering := _metering()) is not None and durability is None:
        options["capabilities"] = [*given, metering]
    _enclosing.set(durability or outer)
    if durability is not None:
        # The frame between this one and the caller's is that of the context manager.
        is_iterated = sys._getframe(2).f_code is not inspect.unwrap(Agent.run).__code__
        current_call.set(Call.of(agent, options, is_iterated=is_iterated))
    try:
        async with _iter(agent, *args, **options) as run:
            yield run
    finally:
        # A generator may be closed in another context, where reset() would raise.
        _enclosing.set(outer)


@functools.wraps(_embed)
async def _metered_embed(embedder: Embedder, inputs: str | Sequence[str], **options: Any) -> EmbeddingResult:
    if (metering := _metering()) is None:
        return await _embed(embedder, inputs, **options)
    attempt, model = metering.attempt, infer_embedding_model(embedder.model)
    call = ModelCall(
        attempt,
        _model_calls.Model(model.system, model.model_name, model.base_url),
        Prompt(inputs if isinstance(inputs, str) else "\n".join(inputs), max_output_tokens=1),
        step=running_step.get(),
        prices=metering.prices,
    )
    await on_loop_of(attempt, call.begin())
    try:
        result = await _embed(embedder, inputs, **options)
    except BaseException as error:
        await on_loop_of(attempt, call.fail(error))
        raise
    await on_loop_of(attempt, call.end(Usage(result.usage.input_tokens or None, 0, model=result.model_name)))
    return result


@functools.wraps(_prepare_model)
def _metered_model(*args: Any, **options: Any) -> Model:
    model, metering = _prepare_model(*args, **options), _metering()
    return model if metering is None else metering.get_wrapper_model(model)


direct._prepare_model = _metered_model
Agent.iter = _metered_iter  # type: ignore[method-assign,assignment]
Embedder.embed = _metered_embed  # type: ignore[method-assign,assignment]
