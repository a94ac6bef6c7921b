"""Answers the open tool calls of a turn that did not finish, before the next turn begins.

LangGraph would forget the results of the turn's last step, so the model would repeat those calls. Providers also reject
every request that has a tool call without a result.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from langchain_core.messages import AIMessage, ToolMessage
from langgraph.channels import BaseChannel, BinaryOperatorAggregate
from langgraph.channels.delta import DeltaChannel
from langgraph.checkpoint.base import CheckpointTuple

Writes = Sequence[tuple[str, Any]]

TOOL = "#tool"
"""The channel of the pending writes that hold the writes of a finished tool call."""
INNER = "#inner"
"""The channel of those that hold the id of a call, and the description of a finished call within it."""
REVIEW = ".after_model"
"""Ends the names of the nodes of create_agent() that run between the model and its tools."""

_MAX_TEXT = 500
_INNER_CALLS = "These calls within it have ended, and their outside effects remain:"
_NOT_CALLED = "The turn ended before this call was made. It has had no effect."
_NO_RESULT = "The turn ended before this call returned a result. It may or may not have taken effect."


def answered_by(writes: Writes) -> set[str]:
    """The ids of the tool calls whose results are among the writes."""
    return {id for _, value in writes for each in listed(value) if (id := _answered(each))}


def closing_writes(channels: Mapping[str, BaseChannel[Any, Any, Any]], earlier: CheckpointTuple) -> Writes:
    """`earlier`: the last checkpoint of the turn."""
    finished = [value for _, channel, value in earlier.pending_writes or () if channel == TOOL]
    writes = [(name, value) for each in finished for name, value in each if name in channels]
    reduced = {name for name, it in channels.items() if isinstance(it, BinaryOperatorAggregate | DeltaChannel)}
    answered = answered_by(writes)
    for name in sorted(reduced):
        calls = _open_calls(channels[name].get()) if channels[name].is_available() else []
        if unanswered := [call for call in calls if call["id"] not in answered]:
            errors = [
                ToolMessage(_outcome(it["id"], earlier), tool_call_id=it["id"], name=it["name"], status="error")
                for it in unanswered
            ]
            writes.append((name, errors))
    # A channel without a reducer accepts one value in a step.
    single = {name: value for name, value in writes if name not in reduced}
    return [*(write for write in writes if write[0] in reduced), *single.items()]


def described(call: Mapping[str, Any], writes: Writes) -> str:
    messages = [each for _, value in writes for each in listed(value) if isinstance(each, ToolMessage)]
    result = " ".join(message.text for message in messages if message.tool_call_id == call["id"])
    changed = {name for name, value in writes if not any(map(_answered, listed(value)))}
    if lost := sorted(name for name in changed if not name.startswith("__")):
        loss = f"its changes to the agent's {', '.join(lost)} are lost"
        return f"{_signature(call)} ran, but {loss}. It had returned: {result[:_MAX_TEXT]}"
    return f"{_signature(call)} returned: {result[:_MAX_TEXT]}"


def intercepted(writes: Writes) -> list[str]:
    """Describes the calls that a review has answered in place of their tools."""
    messages = [each for _, value in writes for each in listed(value)]
    calls = {call["id"]: call for each in messages if isinstance(each, AIMessage) for call in each.tool_calls}
    answers = [each for each in messages if isinstance(each, ToolMessage) and each.tool_call_id in calls]
    return [f"{_signature(calls[each.tool_call_id])} was not called: {each.text[:_MAX_TEXT]}" for each in answers]


def _signature(call: Mapping[str, Any]) -> str:
    return f"{call['name']}({str(call['args'])[:_MAX_TEXT]})"


def _outcome(call: str, earlier: CheckpointTuple) -> str:
    if any(name.startswith("branch:to:") and name.endswith(REVIEW) for name in earlier.checkpoint["channel_values"]):
        return _NOT_CALLED
    inner = [value[1] for _, channel, value in earlier.pending_writes or () if channel == INNER and value[0] == call]
    return "\n".join([_NO_RESULT, _INNER_CALLS, *inner]) if inner else _NO_RESULT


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
