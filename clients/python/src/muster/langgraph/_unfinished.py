"""Answers the open tool calls of a turn that did not finish, before the next turn begins.

LangGraph would forget the results of the turn's last step, so the model would repeat those calls. Providers also reject
every request that has a tool call without a result.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from langchain_core.messages import AIMessage, ToolMessage
from langgraph.channels import BaseChannel, BinaryOperatorAggregate
from langgraph.channels.delta import DeltaChannel

Writes = Sequence[tuple[str, Any]]

_NO_RESULT = "The turn ended before this call returned a result. It may or may not have taken effect."


def answered_by(writes: Writes) -> set[str]:
    """The ids of the tool calls whose results are among the writes."""
    return {id for _, value in writes for each in listed(value) if (id := _answered(each))}


def closing_writes(channels: Mapping[str, BaseChannel[Any, Any, Any]], finished: Sequence[Writes]) -> Writes:
    """`finished`: the writes of each call that has a result."""
    writes = [(name, value) for each in finished for name, value in each if name in channels]
    reduced = {name for name, it in channels.items() if isinstance(it, BinaryOperatorAggregate | DeltaChannel)}
    answered = answered_by(writes)
    for name in sorted(reduced):
        calls = _open_calls(channels[name].get()) if channels[name].is_available() else []
        if unanswered := [call for call in calls if call["id"] not in answered]:
            errors = [
                ToolMessage(_NO_RESULT, tool_call_id=it["id"], name=it["name"], status="error") for it in unanswered
            ]
            writes.append((name, errors))
    # A channel without a reducer accepts one value in a step.
    single = {name: value for name, value in writes if name not in reduced}
    return [*(write for write in writes if write[0] in reduced), *single.items()]


def _open_calls(messages: object) -> list[Any]:
    answered = set()
    for message in reversed(messages) if isinstance(messages, list) else ():
        if (id := _answered(message)) is None:
            calls = message.tool_calls if isinstance(message, AIMessage) else []
            return [call for call in calls if call["id"] and call["id"] not in answered]
        answered.add(id)
    return []


def _answered(message: object) -> str | None:
    if isinstance(message, dict) and "tool" in (message.get("role"), message.get("type")):
        return message.get("tool_call_id")
    return message.tool_call_id if isinstance(message, ToolMessage) else None


def listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]
