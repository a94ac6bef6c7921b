"""The stored form of a finished run's result: its output, messages and usage."""

import dataclasses
import json
from collections.abc import Sequence
from typing import Any

from pydantic import TypeAdapter
from pydantic_ai.agent import AgentRunResult
from pydantic_ai.messages import ModelMessage, ModelMessagesTypeAdapter, ToolReturnPart

from .._codec import decode, encode
from ..errors import UnrecordableResult
from ._edits import MAX_CHARACTERS

_WHAT = "The result of the run"
_RESULT: TypeAdapter[AgentRunResult[Any]] = TypeAdapter(AgentRunResult[Any])


def write_result(result: AgentRunResult[Any], given: Sequence[ModelMessage], near: Sequence[object]) -> str | None:
    """None if it is too large, or would not be restored as it is. `given`: the message history of the run."""
    messages = result.all_messages()
    # Otherwise each turn of a chat would store all earlier ones.
    omitted = len(given) if messages[: len(given)] == list(given) else 0
    try:
        fields = _RESULT.dump_python(dataclasses.replace(result, output=None), mode="json", warnings=False)
        fields["messages"] = fields["messages"][omitted:]
        fields["new_message_index"] -= omitted
        returns = zip(_returns_in(messages[omitted:]), _returns_in(_messages_of(fields)), strict=True)
        typed = [None if part == plain else [part.content, part.metadata] for part, plain in returns]
        values = encode([result.output, result.metadata, typed], _WHAT, near=near)
        text = json.dumps({"fields": fields, "values": values, "continues": omitted > 0})
        is_intact = len(text) <= MAX_CHARACTERS and read_result(text, given, near).all_messages() == messages
    except UnrecordableResult, ValueError:
        return None
    return text if is_intact else None


def read_result(text: str, given: Sequence[ModelMessage], near: Sequence[object]) -> AgentRunResult[Any]:
    """Raises InvalidInput if the classes of the output no longer fit."""
    stored = json.loads(text)
    fields = stored["fields"]
    earlier = given if stored["continues"] else ()
    messages = _messages_of(fields)
    fields["output"], fields["metadata"], typed = decode(stored["values"], _WHAT, near=near)
    for part, values in zip(_returns_in(messages), typed, strict=True):
        if values is not None:
            part.content, part.metadata = values
    fields["messages"] = [*earlier, *messages]
    fields["new_message_index"] += len(earlier)
    return _RESULT.validate_python(fields)


def _messages_of(fields: dict[str, Any]) -> list[ModelMessage]:
    return ModelMessagesTypeAdapter.validate_json(json.dumps(fields["messages"]))


def _returns_in(messages: Sequence[ModelMessage]) -> list[ToolReturnPart]:
    return [part for message in messages for part in message.parts if isinstance(part, ToolReturnPart)]
