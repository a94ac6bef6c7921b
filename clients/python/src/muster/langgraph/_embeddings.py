"""Charges LangChain's embedding models, which report nothing to callbacks.

One that names no model needs MeteredEmbeddings: it is usually a local function, or a cache around another model.
"""

import asyncio
import functools
import inspect
from collections.abc import Awaitable, Callable
from typing import Any

from langchain_core.embeddings import Embeddings

from .._attempt import Attempt
from .._model_calls import Model, ModelCall, Prices, Prompt, Usage, node_name
from .._step_code import running_step
from .._subclasses import Method, charged, payer, wrap_subclasses
from ._link import LinkedAttempt, is_on_loop, result_of, start


class MeteredEmbeddings(Embeddings):
    """Charges the calls that handlers make to `embeddings`. LangChain drops their usage, so it is estimated.

    `prices` are in USD per million tokens, by model name.
    """

    def __init__(self, embeddings: Embeddings, *, prices: Prices | None = None) -> None:
        self._inner = embeddings
        self._meter = _Meter(embeddings, prices)

    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return self._meter.send(texts, lambda: self._inner.embed_documents(texts))

    def embed_query(self, text: str) -> list[float]:
        return self._meter.send([text], lambda: self._inner.embed_query(text))

    async def aembed_documents(self, texts: list[str]) -> list[list[float]]:
        return await self._meter.send_async(texts, lambda: self._inner.aembed_documents(texts))

    async def aembed_query(self, text: str) -> list[float]:
        return await self._meter.send_async([text], lambda: self._inner.aembed_query(text))


def _name_of(embeddings: Embeddings) -> str | None:
    names = (getattr(embeddings, field, None) for field in ("model", "model_name", "model_id"))
    return next((each for each in names if isinstance(each, str)), None)


class _Meter:
    def __init__(self, embeddings: Embeddings, prices: Prices | None = None) -> None:
        provider = type(embeddings).__module__.split(".")[0].removeprefix("langchain_").split("_")[0]
        name = _name_of(embeddings) or type(embeddings).__name__
        self._model = Model(provider, name, getattr(embeddings, "openai_api_base", None))
        self._prices = prices

    def _call(self, attempt: Attempt, texts: list[str]) -> ModelCall:
        node = node_name.get()
        return ModelCall(
            LinkedAttempt(attempt),
            self._model,
            Prompt("\n".join(texts), max_output_tokens=1),
            step=running_step.get() if node is None else node(),
            prices=self._prices,
            is_in_graph=node is not None,
            prices_syntax="MeteredEmbeddings(model, prices=%s)",
        )

    def send[T](self, texts: list[str], embed: Callable[[], T]) -> T:
        if not texts or (attempt := payer("embedding")) is None:
            return embed()
        call = self._call(attempt, texts)
        result_of(start(call.begin(blocks_loop=is_on_loop(attempt))), attempt)
        try:
            with charged("embedding"):
                vectors = embed()
        except BaseException as error:
            result_of(start(call.fail(error)), attempt)
            raise
        result_of(start(call.end(Usage())), attempt)
        return vectors

    async def send_async[T](self, texts: list[str], embed: Callable[[], Awaitable[T]]) -> T:
        if not texts or (attempt := payer("embedding")) is None:
            return await embed()
        call = self._call(attempt, texts)
        await asyncio.wrap_future(start(call.begin()))
        try:
            with charged("embedding"):
                vectors = await embed()
        except BaseException as error:
            await asyncio.wrap_future(start(call.fail(error)))
            raise
        await asyncio.wrap_future(start(call.end(Usage())))
        return vectors


def _texts_in(args: tuple[Any, ...], options: dict[str, Any]) -> list[str]:
    given = args[0] if args else options.get("texts", options.get("text"))
    return [str(each) for each in (given if isinstance(given, list | tuple) else [given])]


def _metered(method: Method) -> Method:
    def embed(model: Embeddings, /, *args: Any, **options: Any) -> Any:
        send = functools.partial(method, model, *args, **options)
        return _Meter(model).send(_texts_in(args, options), send) if _name_of(model) else send()

    async def aembed(model: Embeddings, /, *args: Any, **options: Any) -> Any:
        send = functools.partial(method, model, *args, **options)
        return await (_Meter(model).send_async(_texts_in(args, options), send) if _name_of(model) else send())

    return functools.wraps(method)(aembed if inspect.iscoroutinefunction(method) else embed)


wrap_subclasses(
    Embeddings,
    dict.fromkeys(["embed_documents", "embed_query", "aembed_documents", "aembed_query"], _metered),
    but=(MeteredEmbeddings,),
)
