"""Charges LangChain's embedding models, which report nothing to callbacks."""

import asyncio
from collections.abc import Awaitable, Callable

from langchain_core.embeddings import Embeddings

from .._attempt import Attempt, current_attempt, paying_attempt
from .._model_calls import Model, ModelCall, Prices, Prompt, Usage, node_name
from .._step_code import running_step
from ._link import LinkedAttempt, is_on_loop, result_of, start


class MeteredEmbeddings(Embeddings):
    """Charges the calls that handlers make to `embeddings`. LangChain drops their usage, so it is estimated.

    `prices` are in USD per million tokens, by model name.
    """

    def __init__(self, embeddings: Embeddings, *, prices: Prices | None = None) -> None:
        self._inner = embeddings
        self._prices = prices
        provider = type(embeddings).__module__.split(".")[0].removeprefix("langchain_").split("_")[0]
        names = (getattr(embeddings, field, None) for field in ("model", "model_name", "model_id"))
        name = next((each for each in names if isinstance(each, str)), type(embeddings).__name__)
        self._model = Model(provider, name, getattr(embeddings, "openai_api_base", None))

    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return self._charged(texts, lambda: self._inner.embed_documents(texts))

    def embed_query(self, text: str) -> list[float]:
        return self._charged([text], lambda: self._inner.embed_query(text))

    async def aembed_documents(self, texts: list[str]) -> list[list[float]]:
        return await self._charged_async(texts, lambda: self._inner.aembed_documents(texts))

    async def aembed_query(self, text: str) -> list[float]:
        return await self._charged_async([text], lambda: self._inner.aembed_query(text))

    def _call(self, attempt: Attempt, texts: list[str]) -> ModelCall:
        node = node_name.get()
        return ModelCall(
            LinkedAttempt(attempt),
            self._model,
            Prompt("\n".join(texts), max_output_tokens=1),
            step=running_step.get() if node is None else node(),
            prices=self._prices,
            is_in_graph=node is not None,
        )

    def _charged[T](self, texts: list[str], embed: Callable[[], T]) -> T:
        if (attempt := paying_attempt(current_attempt.get())) is None:
            return embed()
        call = self._call(attempt, texts)
        result_of(start(call.begin(blocks_loop=is_on_loop(attempt))), attempt)
        try:
            vectors = embed()
        except BaseException as error:
            result_of(start(call.fail(error)), attempt)
            raise
        result_of(start(call.end(Usage())), attempt)
        return vectors

    async def _charged_async[T](self, texts: list[str], embed: Callable[[], Awaitable[T]]) -> T:
        if (attempt := paying_attempt(current_attempt.get())) is None:
            return await embed()
        call = self._call(attempt, texts)
        await asyncio.wrap_future(start(call.begin()))
        try:
            vectors = await embed()
        except BaseException as error:
            await asyncio.wrap_future(start(call.fail(error)))
            raise
        await asyncio.wrap_future(start(call.end(Usage())))
        return vectors
