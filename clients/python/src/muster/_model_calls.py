"""Reserves and charges one request to a language model. The API estimates and prices it, as `muster/ai` does.

Invariant: after begin() has returned, exactly one of end() and fail() releases the reservation. Call all three on the
loop of the attempt.
"""

import asyncio
import logging
import re
import uuid
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import asdict, dataclass, field
from typing import Any, Literal, Protocol
from urllib.parse import urlsplit

from ._attempt import Attempt, Failed
from ._failure import failure_of, is_refusal, is_too_large
from ._json import present
from ._loop import unobserved
from ._steps import Steps, current_steps
from .errors import BudgetSpent, MusterError, RateLimited

Prices = Mapping[str, Mapping[str, float | Mapping[str, float]]]
"""By model name, in USD per million tokens: `input`, `output`, and optionally `cache_read`, `cache_write`,
`cache_write_hour`, `input_audio`, `output_audio` and `output_image`. `web_search` is per thousand searches. These are
the standard rates, and `tiers` gives the factor of each service tier that Muster does not know."""

_WAIT = 30
_LABELS = ("model", "tier", "speed", "region")
MAX_DRAIN = 300
_SAMPLES, _SAMPLE_LENGTH = 16, 500
_MAX_RECEIVED = 4_000_000
_DEFAULT_OUTPUT_TOKENS = 8192
# An answer that ends below this share of its limit has not reached it. An estimate needs a wider margin.
_SHORT_SHARE, _ESTIMATED_SHORT_SHARE = 0.9, 0.25
# No context is smaller, so a lower usage is no evidence of a full one.
_MIN_CONTEXT_TOKENS = 128
# The usual sizes of contexts are multiples of this. An answer that ends at one needs no margin.
_CONTEXT_STEP = 1024
# An estimate misses most of the output of these models, as in tokens.ts.
_HIDES_REASONING = re.compile(r"(^|[/.])(o\d|gpt-[5-9]|gemini-(2\.5|[3-9])|grok-[4-9])")
# In the names of exception classes. UserError is Pydantic AI's, and ClientError is that of boto3 and aiohttp.
_UNSENT = re.compile("Connect|Transport|Credentials|^(OS|User|Client|ModelAPI|Muster)Error$")
_TIMEOUTS = {"TimeoutError", "ReadTimeout", "APITimeoutError"}
_RESETS = {"ReadError", "RemoteProtocolError", "ConnectionResetError", "ServerDisconnectedError"}

_log = logging.getLogger("muster.models")
_estimated_models: set[str] = set()

node_name: ContextVar[Callable[[], str | None] | None] = ContextVar("muster.node_name", default=None)
"""Set in a graph, for the calls of other frameworks."""


class GraphHalt(Protocol):
    """Lets the other nodes of a graph finish before a budget ends the attempt."""

    steps: Steps

    def fail(self, error: Exception) -> None: ...

    async def drain(self) -> None: ...

    def defer(self, suspend: Callable[[], Awaitable[None]]) -> BaseException: ...


graph_halt: ContextVar[GraphHalt | None] = ContextVar("muster.graph_halt", default=None)


def work_beside() -> Steps | GraphHalt | None:
    """What must finish before a budget suspends the task of the calling code."""
    return current_steps() or graph_halt.get()


def waits_in_memory(others: Steps | GraphHalt | None) -> bool:
    return others is not None and _steps_of(others).is_resident


def _steps_of(others: Steps | GraphHalt) -> Steps:
    return others if isinstance(others, Steps) else others.steps


async def suspend_for_budget(
    attempt: Attempt, others: Steps | GraphHalt, verb: str, body: Mapping[str, Any]
) -> dict[str, Any]:
    """Repeats a request that was answered with `would_suspend`, once the other work has finished.

    Code that waits in memory gets an answer with `resident` when its task runs again. The caller may be on another
    loop, and may block the attempt's.
    """
    allowed = {**body, "may_suspend": True}
    draining = asyncio.wrap_future(asyncio.run_coroutine_threadsafe(others.drain(), attempt.loop))
    try:
        with unobserved():
            is_drained, _ = await asyncio.wait([draining], timeout=MAX_DRAIN)
    finally:
        draining.cancel()
    if not (is_drained and waits_in_memory(others)):
        return dict(await attempt.call(verb, allowed))
    staying = _steps_of(others).call_in_memory(verb, allowed)
    return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(staying, attempt.loop))


@dataclass(frozen=True)
class Model:
    provider: str
    """Such as 'openai'."""
    name: str
    url: str | None = None
    """The base URL. It identifies the host, since many serve the protocol of OpenAI at their own prices."""


@dataclass(frozen=True)
class Prompt:
    text: str
    """All text that the model reads: the messages, and the JSON of tools and schemas."""
    messages: int = 1
    files: Sequence[str] = ()
    """The media type of each file that is not text."""
    has_tools: bool = False
    provider_tools: Sequence[str] = ()
    """Such as 'web_search'."""
    has_stored_context: bool = False
    writes_cache: bool = False
    tier: str | None = None
    speed: str | None = None
    region: str | None = None
    max_output_tokens: int | None = None


@dataclass(frozen=True)
class Usage:
    """`input` includes cached tokens, and `output` includes reasoning. The API estimates either if it is missing."""

    input: int | None = None
    output: int | None = None
    cache_read: int | None = None
    cache_write: int | None = None
    cache_write_hour: int | None = None
    reasoning: int | None = None
    input_audio: int | None = None
    cache_read_audio: int | None = None
    output_audio: int | None = None
    web_searches: int | None = None
    usd: float | None = None
    """The cost of a call that has other rates, such as those of images or audio."""
    model: str | None = None
    """The model that the response names."""
    tier: str | None = None
    speed: str | None = None
    region: str | None = None


@dataclass(frozen=True)
class Charge:
    """In the form in which the step of a model call records it."""

    tokens: Mapping[str, Any] = field(default_factory=dict)
    cost: Mapping[str, float] = field(default_factory=dict)


class ModelCall:
    """Costs are recorded under `step`. A request's calls are charged to its sender.

    With `is_in_graph`, a refusal by the budget fails the attempt: middleware would turn the exception into an answer,
    and the graph would store it. `prices_syntax` shows the user how to state a price. `sends_limit`: the caller
    can send the limit that begin() returns.
    """

    def __init__(
        self,
        attempt: Attempt,
        model: Model,
        prompt: Prompt,
        *,
        step: str | None = None,
        prices: Prices | None = None,
        reason: Literal["preferred", "fallback"] = "preferred",
        is_in_graph: bool = False,
        prices_syntax: str = "prices=%s",
        sends_limit: bool = True,
    ) -> None:
        self.charge = Charge()
        """Set by end() and fail()."""
        self.has_reasoned = False
        """Set it if reasoning has arrived, of which a stream shows only a summary."""
        self.has_full_context = False
        """Set by end() if the answer ran out of room that no setting of the call can add."""
        self._attempt = attempt
        self._on_wait: Callable[[], Awaitable[None]] | None = None
        self._lasting_key: str | None = None
        self._own_limit = prompt.max_output_tokens
        # After an overflow, the context ends the answer before the reserved limit, as in output-limit.ts.
        self._omits_limit = self._has_omitted_limit = False
        self._sends_limit = sends_limit
        self._model = model
        self._is_in_graph = is_in_graph
        self._prices_syntax = prices_syntax
        self._call = present(
            model=present(**asdict(model)),
            prompt=_described(prompt),
            prices=prices and {name: dict(price) for name, price in prices.items()},
        )
        self._labels = present(step=step and step[:200], reason=reason)
        self._grant: dict[str, Any] = {}
        self._lower: int | None = None
        self._lowered: int | None = None
        self._received = 0

    async def begin(self, *, blocks_loop: bool = False) -> int | None:
        """Waits for room in the budget, and returns the limit of output tokens to send if the prompt has none.

        Raises BudgetSpent, RateLimited while the fleet pauses the model, or PRICE_UNKNOWN under a budget in usd.
        `blocks_loop`: the agent's event loop waits for this call, so no other work can finish until it returns.
        """
        with self._enforced():
            steps = None if blocks_loop else current_steps()
            return await self._reserve(steps or graph_halt.get(), blocks_loop=blocks_loop)

    async def begin_in_batch(self, lasting_key: str | None, flush: Callable[[], Awaitable[None]]) -> dict[str, Any]:
        """Like begin(). Returns the reservation for record(). With `lasting_key`, any attempt of the task may end it.

        `flush` is called if this request waits or is refused, since others may be waiting for it to fill their batch.
        """

        async def on_wait() -> None:
            await flush()
            # A batch may take a day.
            if self._attempt.requester is None:
                await self._attempt.call("extend", {"seconds": 4 * _WAIT})
                self._attempt.extend_limit(4 * _WAIT)

        self._on_wait, self._lasting_key = on_wait, lasting_key
        lasts = present(outlasts_attempt=lasting_key and True)
        self._call.update(lasts)
        try:
            await self.begin()
        except Exception:
            await flush()
            raise
        return {"key": self._call["key"], **lasts}

    async def _reserve(self, others: Steps | GraphHalt | None, *, blocks_loop: bool = False) -> int | None:
        self._call["key"], self._received = self._lasting_key or uuid.uuid4().hex, 0
        wait = _WAIT if self._on_wait is None else 1
        terms = present(wait_seconds=wait, default_output_tokens=self._lowered, may_suspend=others is None)
        body = {**self._call, **terms}
        try:
            while True:
                grant = await self._attempt.call("begin-model-call", body, wait=_WAIT)
                if others is not None and grant.get("would_suspend"):
                    if blocks_loop and not isinstance(others, Steps):
                        raise others.defer(self._suspend)
                    again = {**body, "wait_seconds": 0}
                    grant = await suspend_for_budget(self._attempt, others, "begin-model-call", again)
                if grant["granted"]:
                    break
                if "paused_seconds" in grant:
                    raise RateLimited(f"Calls of model '{self._model.name}' are paused.", after=grant["paused_seconds"])
                if self._on_wait is not None:
                    await self._on_wait()
                    body["wait_seconds"] = _WAIT
        except asyncio.CancelledError:
            # The API may have granted the request, and would charge a reservation that stays open.
            await self._release()
            raise
        except MusterError as error:
            if error.code == "PRICE_UNKNOWN":
                raise self._price_unknown(body["prompt"].get("tier")) from None
            raise
        self._grant = grant
        return self._limit

    async def is_limited(self) -> bool:
        """Whether a budget of the tree or tenant limits model calls. The prompt must have no limit of its own."""
        try:
            await self.begin()
        except MusterError as error:
            if error.code != "PRICE_UNKNOWN":
                raise
            return True
        await self.end(None)
        return "max_output_tokens" in self._grant

    async def record(self, usage: Usage | None, reservation: Mapping[str, Any] | None = None) -> None:
        """Charges an answer without begin(), in place of a reservation from begin_in_batch()."""
        self._call.update(reservation or {"key": uuid.uuid4().hex})
        await self._end(usage, None)

    async def _suspend(self) -> None:
        """Returns only if the budget was raised in the meantime."""
        await self._reserve(None)
        await self._release()

    async def _release(self) -> None:
        await self._end(None, {"message": "The call was not made.", "retryable": False})

    @contextmanager
    def _enforced(self) -> Iterator[None]:
        try:
            yield
        except MusterError as error:
            if not self._is_in_graph or error.code not in ("BUDGET_SPENT", "PRICE_UNKNOWN"):
                raise
            if halt := graph_halt.get():
                halt.fail(error)
            else:
                self._attempt.abort(Failed(error))
                self._attempt.stopped.set()
            raise

    def receive(self, text: str) -> None:
        """Counts a part of the answer, from which the API estimates output that the provider has not reported."""
        self._received += len(text.encode(errors="replace"))

    async def end(self, usage: Usage | None, *, is_cut_off: bool = False) -> Charge:
        """Charges an answer, unless `usage` is None. One that is cut off fails, except at the caller's limit."""
        with self._enforced():
            return await self._settle(usage, is_cut_off)

    async def _settle(self, usage: Usage | None, is_cut_off: bool) -> Charge:
        if (await self._end(usage, None)).get("lacks_price"):
            raise self._price_unknown(usage.tier if usage else None)
        self._judge(is_cut_off)
        if self.has_full_context:
            raise self._failed(
                f"its context was full after {self.charge.tokens.get('input')} input and "
                f"{self.charge.tokens.get('output')} output tokens, or its server has a lower limit. "
                "Next: shorten the prompt, enlarge the context, or add a fallback."
            )
        if not is_cut_off or self._own_limit is not None:
            return self.charge
        if self._limit is None:
            raise self._failed(
                "its answer was cut off at a limit that the call did not set. "
                "Next: set `max_tokens` to the length that you accept."
            )
        if "uncapped" in self._grant:
            if self._attempt.requester is None:
                # The API refuses this, and so announces that the budget has stopped the task.
                key = {"key": self._call["key"]}
                await self._attempt.call("reserve", {**key, "amounts": self._grant["uncapped"], "wait_seconds": 0})
                await self._attempt.call("unreserve", key)
            raise BudgetSpent(f"The budget has cut off an answer of model '{self._model.name}'. Next: raise it.")
        raise self._failed(
            f"its answer is longer than {self._limit} tokens, the default limit under a budget. "
            "Next: set `max_tokens` to allow more."
        )

    def _failed(self, why: str) -> MusterError:
        return MusterError(f"The call to model '{self._model.name}' failed: {why}", code="MODEL_CALL_FAILED")

    def _judge(self, is_cut_off: bool) -> None:
        tokens, name = self.charge.tokens, self._model.name
        # An embedding receives no text, and no setting makes it report its usage.
        if tokens.get("estimated") and self._received > 0 and name not in _estimated_models:
            _estimated_models.add(name)
            _log.warning(
                "Model '%s' has reported no usage, so its tokens and cost are estimated. Next: if it streams, make it "
                "report its usage, such as with stream_usage=True in LangChain.",
                name,
            )
        limit = self._own_limit or self._limit or _DEFAULT_OUTPUT_TOKENS
        self.has_full_context = is_cut_off and (self._omits_limit or _is_short(name, tokens, limit))

    async def fail(self, error: BaseException, usage: Usage | None = None) -> bool:
        """Ends a call that has raised or was cancelled, and charges it if the provider does.

        True if the provider has rejected the limit from begin(). Another begin() then returns a lower one, or none.
        """
        advice = failure_of(error)
        failure = present(
            message=advice["error"]["message"],
            status=_status_of(error),
            limit=self._limit,
            **{name: advice.get(name) for name in ("retryable", "rate_limited", "retry_after_seconds")},
        )
        if usage is None and (self._received > 0 or _was_accepted(error)):
            usage = Usage()
        # The API counts a call of which nothing was seen with its limit.
        if self.has_reasoned or not _names_in(error).isdisjoint(_TIMEOUTS):
            self._received = 0
        lower = (await self._end(usage, failure)).get("default_output_tokens")
        if usage is None and failure.get("status") in (400, 422) and self._adapts_limit(error, lower):
            return True
        if isinstance(error, Exception) and not isinstance(error, MusterError) and not advice.get("rate_limited"):
            self._log_failure(failure)
        return False

    def _adapts_limit(self, error: BaseException, lower: int | None) -> bool:
        if self._grant.get("max_output_tokens") is None:
            return False
        # Some clients send a larger limit of their own in place of a missing one, so a lower one may still fit.
        if not self._omits_limit:
            self._lower = lower
        self._omits_limit = is_too_large(error) and not self._has_omitted_limit
        self._has_omitted_limit |= self._omits_limit
        if not self._omits_limit:
            self._lowered = self._lower
        return self._omits_limit or self._lowered is not None

    def _log_failure(self, failure: Mapping[str, Any]) -> None:
        """The exception of a framework names no address. The rest of a URL may hold a key."""
        url = urlsplit(self._model.url or "")
        address = f" at {url.scheme}://{url.netloc.rpartition('@')[2]}{url.path}" if url.netloc else ""
        status = f" with HTTP {failure['status']}" if "status" in failure else ""
        _log.warning("A try of model '%s'%s failed%s.", self._model.name, address, status)

    @property
    def _limit(self) -> int | None:
        return None if self._omits_limit or not self._sends_limit else self._grant.get("max_output_tokens")

    async def _end(self, usage: Usage | None, failure: Mapping[str, Any] | None) -> Mapping[str, Any]:
        if "key" not in self._call:
            return {}
        used = usage and {**_valid(asdict(usage)), "received_bytes": min(self._received, _MAX_RECEIVED)}
        body = {**self._call, **self._labels, **present(usage=used, failure=failure)}
        # The money is spent, so it is recorded even if the caller is cancelled.
        answer: Mapping[str, Any] = await asyncio.shield(self._attempt.call("end-model-call", body, even_if_ended=True))
        self.charge = Charge(answer.get("tokens", {}), answer["cost"])
        return answer

    def _price_unknown(self, tier: str | None) -> MusterError:
        name = self._model.name
        tiers = {} if tier in (None, "auto", "default") else {"tiers": {tier: 2}}
        example = self._prices_syntax % repr({name: {"input": 1, "output": 4, **tiers}})
        subject = f"the model '{name}'" + (f" in the service tier '{tier}'" if tiers else "")
        return MusterError(
            f"The price of {subject} is unknown, so its calls cannot be charged to a budget in usd. Next: "
            f"state it in USD per million tokens, as {example}.",
            code="PRICE_UNKNOWN",
        )


def _is_short(model: str, tokens: Mapping[str, Any], limit: int) -> bool:
    output: int = tokens.get("output", limit)
    if tokens.get("estimated"):
        return not _HIDES_REASONING.search(model) and output < limit * _ESTIMATED_SHORT_SHARE
    total: int = tokens.get("input", 0) + output
    # A server may keep the last token of its context free.
    ends_at_context_size = total % _CONTEXT_STEP in (0, _CONTEXT_STEP - 1)
    return output < limit * (1 if ends_at_context_size else _SHORT_SHARE) and total >= _MIN_CONTEXT_TOKENS


def _described(prompt: Prompt) -> dict[str, Any]:
    """The estimate needs only the size of the text and samples of its kind."""
    fields = {**vars(prompt), "files": list(prompt.files)[:1000], "provider_tools": list(prompt.provider_tools)[:100]}
    text = fields.pop("text")
    stride = max(_SAMPLE_LENGTH, -(-len(text) // _SAMPLES))
    sample = "".join(text[start : start + _SAMPLE_LENGTH] for start in range(0, len(text), stride))
    return {
        **present(**fields),
        "messages": max(1, min(prompt.messages, 10_000)),
        "sample": sample.encode(errors="replace").decode(),
        "bytes": len(text.encode(errors="replace")),
    }


def _valid(usage: Mapping[str, Any]) -> dict[str, Any]:
    """Compatible servers report all kinds of values, and the API would refuse the whole charge."""
    labels = {name: usage[name][:200] for name in _LABELS if isinstance(usage[name], str)}
    counts = {name: n for name, n in usage.items() if name not in _LABELS and type(n) in (int, float)}
    rounded = {name: round(n) for name, n in counts.items() if 0 <= n < 999_999_999}
    return {**labels, **rounded, **present(usd=usage["usd"])}


def _causes(error: BaseException) -> list[BaseException]:
    chain = [error]
    while (cause := chain[-1].__cause__) is not None and cause not in chain:
        chain.append(cause)
    return chain


def _status_of(error: BaseException) -> int | None:
    statuses = (getattr(each, "status_code", None) for each in _causes(error))
    return next((status for status in statuses if isinstance(status, int)), None)


def _names_in(error: BaseException) -> set[str]:
    return {kind.__name__ for each in _causes(error) for kind in type(each).__mro__}


def _was_accepted(error: BaseException) -> bool:
    """A provider charges for a request that was aborted, has timed out or has lost its connection.

    Any other error that is neither a refusal nor a failure to connect, such as one of parsing, has followed an answer.
    """
    names = _names_in(error)
    if not names.isdisjoint({"CancelledError", *_TIMEOUTS, *_RESETS}):
        return names.isdisjoint({"ConnectTimeout", "ConnectError", "PoolTimeout"})
    return not (is_refusal(error) or (_status_of(error) or 0) >= 400 or any(map(_UNSENT.search, names)))
