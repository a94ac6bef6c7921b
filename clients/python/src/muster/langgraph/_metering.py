"""Describes LangChain's model calls in the terms in which Muster prices them."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

from langchain_core.messages import BaseMessage
from langchain_core.outputs import LLMResult

from .._model_calls import Model, Prompt, Usage

_PROVIDERS = {"google_genai": "google", "google_vertexai": "google", "amazon_bedrock": "amazon-bedrock"}
_URLS = ("openai_api_base", "azure_endpoint", "anthropic_api_url", "api_base", "base_url")
_FILES = {"image": "image/*", "audio": "audio/*", "video": "video/*", "file": "application/pdf"}
_LIMITS = ("max_tokens", "max_completion_tokens", "max_output_tokens")
_ENDINGS = ("finish_reason", "stop_reason", "stopReason", "done_reason")
_CUT_OFF = ("length", "model_length", "max_tokens", "max_output_tokens", "model_context_window_exceeded")


def model_of(serialized: Mapping[str, Any], metadata: Mapping[str, Any], parameters: Mapping[str, Any]) -> Model:
    provider = str(metadata.get("ls_provider") or parameters.get("_type") or "unknown")
    name = metadata.get("ls_model_name") or parameters.get("model") or parameters.get("model_name") or provider
    urls = (serialized.get("kwargs", {}).get(field) for field in _URLS)
    return Model(_PROVIDERS.get(provider, provider), str(name), next((u for u in urls if u and type(u) is str), None))


def prompt_of(messages: Sequence[BaseMessage], metadata: Mapping[str, Any], parameters: Mapping[str, Any]) -> Prompt:
    blocks: list[Mapping[str, Any]] = [block for message in messages for block in message.content_blocks]
    tools = parameters.get("tools") or []
    texts = [block.get("text") or _json(block) for block in blocks if block["type"] not in _FILES]
    texts += [_json(part) for part in (tools, parameters.get("response_format")) if part]
    kinds = [tool.get("type", "function") for tool in tools if isinstance(tool, Mapping)]
    limits = [metadata.get("ls_max_tokens"), *(parameters.get(name) for name in _LIMITS)]
    # The limit applies to each answer.
    answers = n if type(n := parameters.get("n")) is int and n > 0 else 1
    return Prompt(
        text="\n".join(texts),
        messages=len(messages),
        files=[block.get("mime_type") or _FILES[block["type"]] for block in blocks if block["type"] in _FILES],
        has_tools=bool(tools),
        provider_tools=[kind for kind in kinds if kind not in ("function", "custom")],
        has_stored_context=bool(parameters.get("previous_response_id")),
        tier=parameters.get("service_tier"),
        speed=parameters.get("speed"),
        region=parameters.get("inference_geo"),
        max_output_tokens=next((limit * answers for limit in limits if type(limit) is int and limit > 0), None),
    )


def usage_of(result: LLMResult) -> Usage | None:
    """None for an answer that has cost nothing."""
    message = getattr(next(iter(result.generations[0]), None), "message", None)
    about = {**(result.llm_output or {}), **getattr(message, "response_metadata", {})}
    served = about["usage"] if isinstance(about.get("usage"), Mapping) else {}
    labels = {
        "model": about.get("model_name") or about.get("model"),
        "tier": about.get("service_tier"),
        "speed": served.get("speed"),
        "region": served.get("inference_geo"),
    }
    if not (used := getattr(message, "usage_metadata", None)):
        counts = about.get("token_usage") or {}
        return Usage(counts.get("prompt_tokens"), counts.get("completion_tokens"), **labels)
    # LangChain marks an answer from its cache in this way.
    if used.get("total_cost") == 0:
        return None
    read, written = used.get("input_token_details") or {}, used.get("output_token_details") or {}
    hour = read.get("ephemeral_1h_input_tokens")
    return Usage(
        input=used.get("input_tokens"),
        output=used.get("output_tokens"),
        cache_read=_detail(read, "cache_read"),
        cache_write=read.get("cache_creation") or (hour or 0) + (read.get("ephemeral_5m_input_tokens") or 0) or None,
        cache_write_hour=hour,
        reasoning=_detail(written, "reasoning"),
        input_audio=read.get("audio"),
        output_audio=written.get("audio"),
        **labels,
    )


def is_cut_off(result: LLMResult) -> bool:
    """Whether an answer has ended at a limit of its length. The chunks of a stream may repeat the reason."""
    for answer in (each for answers in result.generations for each in answers):
        about = {**(answer.generation_info or {}), **getattr(getattr(answer, "message", None), "response_metadata", {})}
        reasons = [*map(about.get, _ENDINGS), (about.get("incomplete_details") or {}).get("reason")]
        if any(str(reason).lower().startswith(_CUT_OFF) for reason in reasons):
            return True
    return False


def usage_in(error: Any, result: LLMResult | None, limit: int | None) -> Usage | None:
    """The usage of an answer that OpenAI's client could not parse. `result` is what LangChain reports with `error`."""
    if hasattr(getattr(error, "completion", None), "model_dump"):
        body = error.completion.model_dump(warnings=False)
    else:
        messages = [getattr(each, "message", None) for part in (result.generations if result else ()) for each in part]
        body = next(filter(None, (each.response_metadata.get("body") for each in messages if each)), None)
    used = body.get("usage") if isinstance(body, dict) else None
    if not isinstance(used, dict):
        # The client stops reading a stream before its usage arrives.
        return Usage(output=limit) if type(error).__name__ == "LengthFinishReasonError" else None
    read = used.get("prompt_tokens_details") or used.get("input_tokens_details") or {}
    written = used.get("completion_tokens_details") or used.get("output_tokens_details") or {}
    return Usage(
        input=used.get("prompt_tokens", used.get("input_tokens")),
        output=used.get("completion_tokens", used.get("output_tokens")),
        cache_read=read.get("cached_tokens"),
        reasoning=written.get("reasoning_tokens"),
        input_audio=read.get("audio_tokens"),
        output_audio=written.get("audio_tokens"),
        model=body.get("model"),
        tier=body.get("service_tier"),
    )


def _detail(counts: Mapping[str, int], name: str) -> int | None:
    """langchain-openai puts the service tier before the name."""
    return next((count for key, count in counts.items() if key.endswith(name)), None)


def _json(value: object) -> str:
    return json.dumps(value, default=str, ensure_ascii=False)
