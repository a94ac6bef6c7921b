"""Reads the requests and answers of Pydantic AI: their identity, their size, and the form in which people see them."""

import hashlib
import json
import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pydantic_ai.messages import (
    BinaryContent,
    CachePoint,
    FileUrl,
    ModelMessage,
    ModelRequest,
    ModelResponse,
    SystemPromptPart,
    TextPart,
    ThinkingPart,
    ToolCallPart,
    ToolReturnPart,
)
from pydantic_ai.models import ModelRequestParameters
from pydantic_core import to_jsonable_python

from .._model_calls import Prompt

_MAX_MESSAGE = 4000
_MAX_SHOWN = 16_000
"""A step holds its result too, so what it shows of that is limited."""
_MAX_DEPTH = 32
_STORED_CONTEXT = ("previous_response_id", "conversation_id", "cached_content")


def text_of(value: Any) -> str:
    """An unknown object is named by its class, since its repr() may differ between processes."""
    if isinstance(value, str):
        return value
    plain = to_jsonable_python(value, bytes_mode="base64", fallback=lambda each: type(each).__name__)
    return json.dumps(plain, ensure_ascii=False)


def digest_of(value: Any) -> str:
    return hashlib.sha256(text_of(value).encode(errors="replace")).hexdigest()[:20]


def essence_of(messages: Sequence[ModelMessage]) -> list[Any]:
    """Without instructions, and without the times and ids that differ in a replay."""
    parts = (part for message in messages for part in message.parts if not isinstance(part, SystemPromptPart))
    return [
        [part.part_kind, *(getattr(part, name, None) for name in ("content", "tool_name", "args"))] for part in parts
    ]


def instructions_of(messages: Sequence[ModelMessage]) -> str:
    requests = [message for message in messages if isinstance(message, ModelRequest)]
    system = [part.content for message in requests for part in message.parts if isinstance(part, SystemPromptPart)]
    return "\n\n".join(filter(None, [*system, requests[-1].instructions if requests else None]))


def schemas_of(parameters: ModelRequestParameters) -> list[Any]:
    tools = [*parameters.function_tools, *parameters.output_tools]
    output = [parameters.output_object.json_schema] if parameters.output_object else []
    return [*([tool.name, tool.description, tool.parameters_json_schema] for tool in tools), *output]


def _items_of(part: object) -> Iterator[Any]:
    for name in ("content", "args"):
        value = getattr(part, name, None)
        if value is not None:
            yield from value if isinstance(value, list | tuple) else [value]


def _media_type_of(item: object) -> str | None:
    if isinstance(item, BinaryContent):
        return item.media_type
    # The media type of a URL may be unknown, but its kind is enough for an estimate.
    return type(item).__name__.removesuffix("Url").lower() if isinstance(item, FileUrl) else None


def google_tier(name: str | None) -> str | None:
    """For a setting or traffic type of Google Cloud, such as 'priority_only' or 'ON_DEMAND_FLEX'."""
    return name and next((tier for tier in ("flex", "priority") if tier in name.lower()), "standard")


def prompt_of(
    messages: Sequence[ModelMessage], settings: Mapping[str, Any], parameters: ModelRequestParameters
) -> Prompt:
    parts = [part for message in messages for part in message.parts if not isinstance(part, SystemPromptPart)]
    items = [item for part in parts for item in _items_of(part)]
    texts = [text_of(item) for item in [*items, *schemas_of(parameters)] if _media_type_of(item) is None]
    chosen = [name for name, value in settings.items() if value]
    extra = body if isinstance(body := settings.get("extra_body"), Mapping) else {}
    return Prompt(
        text="\n".join([instructions_of(messages), *texts]),
        messages=len(parts) + 1,
        files=[media_type for item in items if (media_type := _media_type_of(item))],
        has_tools=bool(parameters.function_tools or parameters.output_tools),
        provider_tools=[tool.kind for tool in parameters.native_tools],
        has_stored_context=any(name.endswith(_STORED_CONTEXT) for name in chosen),
        writes_cache=any("cache" in name for name in chosen) or any(isinstance(item, CachePoint) for item in items),
        tier=settings.get("openai_service_tier")
        or google_tier(settings.get("google_cloud_service_tier"))
        or settings.get("service_tier"),
        speed=settings.get("anthropic_speed"),
        region=extra.get("inference_geo"),
        max_output_tokens=settings.get("max_tokens"),
    )


def written_in(response: ModelResponse) -> str:
    items = (item for part in response.parts for item in _items_of(part))
    return "".join(text_of(item) for item in items if _media_type_of(item) is None)


def new_messages(messages: Sequence[ModelMessage], instructions: str) -> list[dict[str, str]]:
    """The messages since the last answer, after the instructions if there are any."""
    start = max((index + 1 for index, message in enumerate(messages) if isinstance(message, ModelResponse)), default=0)
    shown = [{"role": "system", "text": _cut(instructions, _MAX_SHOWN)}] if instructions else []
    for part in (part for message in messages[start:] for part in message.parts):
        if isinstance(part, ToolReturnPart):
            shown.append({"role": "tool", "text": f"[tool-result {part.tool_name}]"})
        elif not isinstance(part, SystemPromptPart):
            labels = (f"[file {kind}]" if (kind := _media_type_of(item)) else text_of(item) for item in _items_of(part))
            shown.append({"role": "user", "text": _cut("\n".join(labels), _MAX_MESSAGE)})
    return shown


def shown_answer(response: ModelResponse) -> dict[str, Any]:
    """In the form of the AI SDK."""
    content: list[dict[str, str]] = []
    for part in response.parts:
        if isinstance(part, ToolCallPart):
            call = {"toolCallId": part.tool_call_id, "toolName": part.tool_name}
            content.append({"type": "tool-call", **call, "input": _cut(part.args_as_json_str(), _MAX_SHOWN)})
        elif isinstance(part, TextPart | ThinkingPart):
            kind = "text" if isinstance(part, TextPart) else "reasoning"
            content.append({"type": kind, "text": _cut(part.content, _MAX_SHOWN)})
    return {"content": content}


def shown(value: Any) -> Any:
    """JSON that the API accepts unchanged, or the beginning of its text."""
    text = text_of(value)
    if len(text) > _MAX_SHOWN or isinstance(value, str):
        return _cut(text, _MAX_SHOWN)
    plain = json.loads(text)
    return plain if _is_portable(plain, _MAX_DEPTH) else _cut(text, _MAX_SHOWN)


def _is_portable(value: Any, depth: int) -> bool:
    if isinstance(value, dict):
        return "__proto__" not in value and _is_portable([*value, *value.values()], depth)
    if isinstance(value, list):
        return depth > 0 and all(_is_portable(item, depth - 1) for item in value)
    if isinstance(value, str):
        return value == _cut(value, len(value))
    return not isinstance(value, int | float) or (abs(value) < 2**53 and math.isfinite(value))


def _cut(text: str, limit: int) -> str:
    return text[:limit].encode(errors="replace").decode() + ("…" if len(text) > limit else "")
