"""Emits answers and tool results to the task's stream, as chunks of the AI SDK's UI message stream."""

import json
import re
from collections.abc import AsyncIterable
from typing import Any

from pydantic_ai.messages import (
    AgentStreamEvent,
    PartDeltaEvent,
    PartStartEvent,
    TextPart,
    TextPartDelta,
    ThinkingPart,
    ThinkingPartDelta,
    ToolCallPart,
)

from .._attempt import Attempt
from ._messages import digest_of, shown

_MAX_DELTA = 4096
"""A chunk holds 64 KiB, and JSON takes at most 12 bytes for a character."""
_MAX_VALUE = 60_000


def stream_id(task: str, position: str, id: str) -> str:
    """Some providers use the same ids, such as 'call_0', in every answer. A random id stays."""
    is_random = re.fullmatch(r"[\w-]+", id) and re.search(r"[a-zA-Z\d]{9}", id)
    return id if is_random else f"call_{digest_of([task, position, id])}"


async def emit_text(attempt: Attempt, events: AsyncIterable[AgentStreamEvent]) -> None:
    """Begins a step of the message, and emits the text and reasoning of an answer as they arrive."""
    emit = attempt.output.emit
    current: dict[str, str] = {}
    await emit({"type": "start-step"})
    async for event in events:
        text = None
        if isinstance(event, PartStartEvent):
            if current:
                await emit({"type": f"{current.pop('kind')}-end", "id": current.pop("id")})
            if isinstance(event.part, TextPart | ThinkingPart):
                current = {"kind": "text" if isinstance(event.part, TextPart) else "reasoning", "id": str(event.index)}
                await emit({"type": f"{current['kind']}-start", "id": current["id"]})
                text = event.part.content
        elif isinstance(event, PartDeltaEvent) and isinstance(event.delta, TextPartDelta | ThinkingPartDelta):
            text = event.delta.content_delta
            # A provider may return to an earlier part, which then continues as a new one.
            kind = "text" if isinstance(event.delta, TextPartDelta) else "reasoning"
            if text and current.get("kind") != kind:
                if current:
                    await emit({"type": f"{current['kind']}-end", "id": current["id"]})
                current = {"kind": kind, "id": str(event.index)}
                await emit({"type": f"{kind}-start", "id": current["id"]})
        for start in range(0, len(text or ""), _MAX_DELTA):
            delta = (text or "")[start : start + _MAX_DELTA]
            await emit({"type": f"{current['kind']}-delta", "id": current["id"], "delta": delta})
    if current:
        await emit({"type": f"{current['kind']}-end", "id": current["id"]})


def arguments_of(call: ToolCallPart) -> Any:
    """As the model wrote them, which may not be JSON."""
    try:
        return json.loads(call.args_as_json_str())
    except ValueError:
        return call.args


def tool_input(id: str, call: ToolCallPart) -> dict[str, Any]:
    chunk = {"type": "tool-input-available", "toolCallId": id, "toolName": call.tool_name}
    return {**chunk, "input": _fitted(shown(arguments_of(call)))}


def tool_output(id: str, output: Any) -> dict[str, Any]:
    return {"type": "tool-output-available", "toolCallId": id, "output": _fitted(output)}


def tool_error(id: str, text: str) -> dict[str, Any]:
    return {"type": "tool-output-error", "toolCallId": id, "errorText": text[:_MAX_DELTA]}


def approval(id: str, task: str, key: str, state: str) -> dict[str, Any]:
    return {"type": "data-approval", "id": id, "data": {"toolCallId": id, "task": task, "key": key, "state": state}}


def _fitted(value: Any) -> Any:
    return value if len(json.dumps(value)) <= _MAX_VALUE else "[too large for the stream]"
