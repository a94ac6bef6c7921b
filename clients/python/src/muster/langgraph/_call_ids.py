"""Gives each tool call in a graph its own id, although some providers number their calls from zero in every response.

Tools put the id into the keys of their effects, so a reused id is replaced in the model's answer. The new id depends
only on where the model was called, so a node that restarts gets the same one.
"""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import aclosing, closing, contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

from langchain_core.messages import AIMessage
from langchain_core.outputs import ChatResult
from langchain_core.runnables.config import var_child_runnable_config
from langgraph._internal._constants import CONFIG_KEY_CHECKPOINTER

from .._readings import kept_reading
from ._link import LinkedAttempt, result_of, start
from ._turn_tools import running_task

if TYPE_CHECKING:
    from ._run import GraphRun

MARK = "muster_call_ids"
"""In the metadata of the checkpoints of releases that replace ids."""


_is_generating = ContextVar("muster.generating", default=False)


class _Answer:
    """The ids of one answer. A prompt may vary between the runs of a node, so those of equal length are numbered."""

    def __init__(self, run: GraphRun, prompt: Sequence[Any], place: str, digest: str, numbers: dict[str, int]) -> None:
        self.attempt = run.attempt
        self._place, self._digest, self._numbers = place, digest, numbers
        self._number = numbers[digest]
        self._used = _known(prompt)
        self.own: dict[object, str] = {}
        """By the key of each call."""

    def ids(self, calls: Sequence[tuple[object, str]]) -> Future[list[str]]:
        """`calls`: a key within the answer, and the provider's id."""
        return start(self._ids(calls))

    async def _ids(self, calls: Sequence[tuple[object, str]]) -> list[str]:
        for key, id in calls:
            if not self.own:
                # A node that restarts may skip an earlier call, so the first number of a prompt counts.
                number = await self._first(f"prompt {_digest(self._place + self._digest)}", self._number)
                self._numbers[self._digest] = number
                self._place += f" #{number}" if number else ""
            if key not in self.own:
                place = _digest(self._place)
                is_new = id not in self._used and await self._first(f"tool call {_digest(id)}", place) == place
                self._used.add(id)
                self.own[key] = id if is_new else f"{id}_{_digest(f'{self._place} {len(self.own)}')[:8]}"
        return [self.own[key] for key, _ in calls]

    async def _first(self, key: str, value: object) -> Any:
        return (await kept_reading(LinkedAttempt(self.attempt), key, output=value)).get("output", value)


@contextmanager
def _answer_to(run: GraphRun, prompt: Sequence[Any]) -> Iterator[_Answer | None]:
    """None if the ids stay. A subgraph without checkpoints has other namespaces whenever it runs again."""
    config, node = var_child_runnable_config.get() or {}, run.runs.current_node
    is_stored = run.saver is not None and config.get("configurable", {}).get(CONFIG_KEY_CHECKPOINTER) is run.saver
    if not (is_stored and run.separates_call_ids):
        yield None
        return
    place = f"{config.get('metadata', {}).get('langgraph_checkpoint_ns')} {len(prompt)}"
    digest = _digest(repr([each.content for each in prompt]))
    numbers = node.prompt_numbers.setdefault(place, {}) if node else {}
    is_first = digest not in numbers
    numbers.setdefault(digest, max(numbers.values(), default=-1) + 1)
    answer = _Answer(run, prompt, place, digest, numbers)
    try:
        yield answer
    finally:
        if is_first and not answer.own:
            numbers.pop(digest, None)


def generate(run: GraphRun, ask: Any, model: Any, messages: Any, *args: Any, **options: Any) -> ChatResult:
    with _answer_to(run, messages) as answer, _is_generating.set(True):
        result: ChatResult = ask(model, messages, *args, **options)
        if answer is None or not (calls := _calls_in(result)):
            return result
        return _with_answer(result, calls, result_of(answer.ids(calls), run.attempt))


async def agenerate(run: GraphRun, ask: Any, model: Any, messages: Any, *args: Any, **options: Any) -> ChatResult:
    with _answer_to(run, messages) as answer, _is_generating.set(True):
        result: ChatResult = await ask(model, messages, *args, **options)
        if answer is None or not (calls := _calls_in(result)):
            return result
        return _with_answer(result, calls, await asyncio.wrap_future(answer.ids(calls)))


def stream(run: GraphRun, ask: Any, model: Any, input: Any, *args: Any, **options: Any) -> Iterator[Any]:
    prompt = model._convert_input(input).to_messages()
    with _answer_to(run, prompt) as answer, closing(ask(model, input, *args, **options)) as chunks:
        for chunk in chunks:
            calls = _begun_in(chunk)
            yield _with_ids(chunk, calls, result_of(answer.ids(calls), run.attempt)) if answer and calls else chunk


async def astream(run: GraphRun, ask: Any, model: Any, input: Any, *args: Any, **options: Any) -> AsyncIterator[Any]:
    with _answer_to(run, model._convert_input(input).to_messages()) as answer:
        async with aclosing(ask(model, input, *args, **options)) as chunks:
            async for chunk in chunks:
                calls = _begun_in(chunk)
                own = await asyncio.wrap_future(answer.ids(calls)) if answer and calls else None
                yield _with_ids(chunk, calls, own) if own else chunk


def events(run: GraphRun, ask: Any, model: Any, messages: Any, *, stream: Any, **options: Any) -> Iterator[Any]:
    """For the model's own stream_events(), whose reader gets what is dispatched to `stream`."""
    with _answer_to(run, messages) as answer:
        yield from ask(model, messages, stream=_separating(stream, answer), **options)


async def aevents(
    run: GraphRun, ask: Any, model: Any, messages: Any, *, stream: Any, **options: Any
) -> AsyncIterator[Any]:
    with _answer_to(run, messages) as answer:
        async with aclosing(ask(model, messages, stream=_separating(stream, answer), **options)) as sent:
            async for event in sent:
                yield event


def _separating(stream: Any, answer: _Answer | None) -> Any:
    if answer is None or _is_generating.get():
        return stream
    dispatch = stream.dispatch

    def with_own_id(block: Any, index: object) -> Any:
        if not isinstance(block, dict):
            return block
        if block.get("id") and block.get("type") in ("tool_call", "tool_call_chunk", "invalid_tool_call"):
            own = answer.own.get(index) or result_of(answer.ids([(index, block["id"])]), answer.attempt)[0]
            return {**block, "id": own}
        return {**block, **{name: with_own_id(block[name], index) for name in block.keys() & _NESTED}}

    stream.dispatch = lambda event: dispatch(with_own_id(event, event.get("index")))
    return stream


_NESTED = {"content", "content_block", "delta", "fields"}
"""The fields in which an event has its block."""


def _calls_in(result: ChatResult) -> list[tuple[object, str]]:
    return list(enumerate(_ids_in(result.generations[0].message))) if result.generations else []


def _begun_in(chunk: Any) -> list[tuple[object, str]]:
    """A provider may repeat an id in every chunk of its call."""
    parts = getattr(chunk, "tool_call_chunks", ())
    return [((part.get("index"), part["id"]), part["id"]) for part in parts if part.get("id")]


def _known(prompt: Sequence[Any]) -> set[str]:
    """The prompt may be only a part of the conversation in the node's state."""
    state = getattr(running_task.get(None), "input", None)
    fields = state if isinstance(state, Mapping) else getattr(state, "__dict__", {})
    lists = [each for each in (prompt, state, *fields.values()) if isinstance(each, list)]
    return {id for messages in lists for message in messages for id in _ids_in(message)}


def _with_answer(result: ChatResult, calls: Sequence[tuple[object, str]], own: Sequence[str]) -> ChatResult:
    first, *others = result.generations
    if (message := _with_ids(first.message, calls, own)) is first.message:
        return result
    return result.model_copy(update={"generations": [first.model_copy(update={"message": message}), *others]})


def _with_ids(message: Any, calls: Sequence[tuple[object, str]], own: Sequence[str]) -> Any:
    """A copy, since a cache may hold the message. Providers also read their calls from its other lists."""
    given = [id for _, id in calls]
    if own == given:
        return message

    def replaced(value: Any) -> Any:
        if isinstance(value, dict):
            return {name: replaced(each) for name, each in value.items()}
        if not isinstance(value, list):
            return value
        left, parts = list(zip(given, own, strict=True)), []
        for part in value:
            field = "call_id" if isinstance(part, dict) and "call_id" in part else "id"
            pair = next((each for each in left if isinstance(part, dict) and part.get(field) == each[0]), None)
            if pair is not None:
                left.remove(pair)
            parts.append(part if pair is None else {**part, field: pair[1]})
        return parts

    return message.model_copy(update=replaced(vars(message)))


def _ids_in(message: object) -> list[str]:
    calls = message.tool_calls if isinstance(message, AIMessage) else []
    return [id for call in calls if (id := call["id"]) is not None]


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:24]
