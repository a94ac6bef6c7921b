"""Gives each tool call in a graph its own id, although some providers number their calls from zero in every response.

Tools put the id into the keys of their effects, so a reused id is replaced in the model's answer. The new id depends
only on where the model was called, so a node that restarts gets the same one.
"""

import asyncio
import hashlib
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from langchain_core.messages import AIMessage
from langchain_core.outputs import ChatResult
from langchain_core.runnables.config import var_child_runnable_config
from langgraph._internal._constants import CONFIG_KEY_CHECKPOINTER

from .._attempt import Attempt
from .._readings import kept_reading
from ._link import is_on_loop, result_of
from ._turn_tools import running_task

if TYPE_CHECKING:
    from ._run import GraphRun

MARK = "muster_call_ids"
"""In the metadata of the checkpoints of releases that replace ids."""


def generate(run: GraphRun, ask: Any, model: Any, messages: Any, *args: Any, **options: Any) -> ChatResult:
    result: ChatResult = ask(model, messages, *args, **options)
    if (place := _place_of(run, messages, result)) is None:
        return result
    given, attempt = _ids_in(result.generations[0].message), run.attempt
    reused = _known(messages)
    # A call that blocks the loop cannot wait for the API.
    if not is_on_loop(attempt):
        reused = result_of(
            asyncio.run_coroutine_threadsafe(_claim(attempt, given, reused, place), attempt.loop), attempt
        )
    return _separated(result, reused, place)


async def agenerate(run: GraphRun, ask: Any, model: Any, messages: Any, *args: Any, **options: Any) -> ChatResult:
    result: ChatResult = await ask(model, messages, *args, **options)
    if (place := _place_of(run, messages, result)) is None:
        return result
    claiming = _claim(run.attempt, _ids_in(result.generations[0].message), _known(messages), place)
    reused = await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(claiming, run.attempt.loop))
    return _separated(result, reused, place)


def _place_of(run: GraphRun, prompt: Sequence[Any], result: ChatResult) -> str | None:
    """None if the ids stay. A subgraph without checkpoints has other namespaces whenever it runs again."""
    config = var_child_runnable_config.get() or {}
    is_stored = run.saver is not None and config.get("configurable", {}).get(CONFIG_KEY_CHECKPOINTER) is run.saver
    if not (is_stored and run.separates_call_ids and result.generations and _ids_in(result.generations[0].message)):
        return None
    return f"{config.get('metadata', {}).get('langgraph_checkpoint_ns')} {len(prompt)}"


def _known(prompt: Sequence[Any]) -> set[str]:
    """The prompt may be only a part of the conversation in the node's state."""
    state = getattr(running_task.get(None), "input", None)
    fields = state if isinstance(state, Mapping) else getattr(state, "__dict__", {})
    lists = [each for each in (prompt, state, *fields.values()) if isinstance(each, list)]
    return {id for messages in lists for message in messages for id in _ids_in(message)}


async def _claim(attempt: Attempt, given: Sequence[str], known: set[str], place: str) -> set[str]:
    """Adds the ids that another call of the task has had first."""
    new, own = [id for id in dict.fromkeys(given) if id not in known], _digest(place)
    firsts = await asyncio.gather(*(kept_reading(attempt, f"tool call {_digest(id)}", output=own) for id in new))
    return known | {id for id, first in zip(new, firsts, strict=True) if first.get("output", own) != own}


def _separated(result: ChatResult, reused: set[str], place: str) -> ChatResult:
    """A copy, since a cache may hold the message. Providers also read their calls from its other lists."""
    first, *others = result.generations
    given = _ids_in(first.message)
    own = [
        f"{id}_{_digest(f'{place} {i}')[:8]}" if id in reused or id in given[:i] else id for i, id in enumerate(given)
    ]
    if own == given:
        return result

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

    message = first.message.model_copy(update=replaced(vars(first.message)))
    return result.model_copy(update={"generations": [first.model_copy(update={"message": message}), *others]})


def _ids_in(message: object) -> list[str]:
    calls = message.tool_calls if isinstance(message, AIMessage) else []
    return [id for call in calls if (id := call["id"]) is not None]


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:24]
