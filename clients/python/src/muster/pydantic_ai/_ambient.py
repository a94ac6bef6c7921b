"""Charges the agents without MusterDurability and the direct requests that a handler uses.

Pydantic AI has no hook for all runs of a process, so this module wraps Agent.iter(), through which all other methods
go, and the function that finds the model of a direct request. Outside a handler they behave as before.
"""

import functools
import inspect
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

from pydantic_ai import Agent, direct
from pydantic_ai.capabilities import AbstractCapability
from pydantic_ai.models import Model

from .._attempt import Attempt, current_attempt, paying_attempt
from .._model_calls import Prices
from ._call import Call, current_call
from ._durability import MusterDurability
from ._metered import metered, stated_prices

_iter, _prepare_model = Agent.iter, direct._prepare_model


@dataclass
class _Metering(AbstractCapability[Any]):
    attempt: Attempt
    prices: Prices | None

    def get_wrapper_model(self, model: Model) -> Model:
        return metered(model, self.attempt, self.prices)


def _metering() -> _Metering | None:
    attempt = paying_attempt(current_attempt.get())
    if attempt is None or attempt.is_checked:
        return None
    return _Metering(attempt, stated_prices.get())


@functools.wraps(_iter)
@asynccontextmanager
async def _metered_iter(agent: Agent[Any, Any], *args: Any, **options: Any) -> AsyncIterator[Any]:
    given = list(options.get("capabilities") or ())
    capabilities = [*given]
    agent.root_capability.apply(capabilities.append)
    outer = stated_prices.get()
    durability = next((each for each in capabilities if isinstance(each, MusterDurability)), None)
    if (metering := _metering()) is not None and durability is None:
        options["capabilities"] = [*given, metering]
    if durability is not None:
        stated_prices.set(durability._options.prices)
        # The frame between this one and the caller's is that of the context manager.
        is_iterated = sys._getframe(2).f_code is not inspect.unwrap(Agent.run).__code__
        current_call.set(Call.of(agent, options, is_iterated=is_iterated))
    try:
        async with _iter(agent, *args, **options) as run:
            yield run
    finally:
        # A generator may be closed in another context, where reset() would raise.
        stated_prices.set(outer)


@functools.wraps(_prepare_model)
def _metered_model(*args: Any, **options: Any) -> Model:
    model, metering = _prepare_model(*args, **options), _metering()
    return model if metering is None else metering.get_wrapper_model(model)


direct._prepare_model = _metered_model
Agent.iter = _metered_iter  # type: ignore[method-assign,assignment]
