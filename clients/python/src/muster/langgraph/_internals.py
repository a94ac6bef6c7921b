"""The private parts of LangGraph that this package uses, because LangGraph has no public hook for them.

A version that lacks one is refused when a graph is offered. Otherwise it could fail between an effect and its record.
"""

import inspect
from annotationlib import Format, get_annotations
from collections.abc import Iterator
from importlib.metadata import version
from typing import Any

from langchain_core.language_models import BaseChatModel
from langgraph.prebuilt import ToolNode
from langgraph.pregel import _runner
from langgraph.pregel._executor import AsyncBackgroundExecutor, BackgroundExecutor
from langgraph.pregel._loop import PregelLoop
from langgraph.pregel._runner import PregelRunner
from langgraph.types import Command

from .._hints import signature_of
from .._step_code import not_supported
from ..errors import MusterError

_TESTED = "1.3.7"

_FUNCTIONS: dict[Any, dict[str, str]] = {
    PregelLoop: {"accept_push": "self task write_idx call", "_first": "self", "_put_checkpoint": "self metadata"},
    PregelRunner: {"_should_route_to_error_handler": "self task"},
    _runner: {"run_with_retry": "task", "arun_with_retry": "task"},
    ToolNode: {
        "_func": "self input config runtime",
        "_afunc": "self input config runtime",
        "_run_one": "self call input_type tool_runtime",
        "_arun_one": "self call input_type tool_runtime",
        "_parse_input": "self input",
        "_combine_tool_outputs": "self outputs input_type",
    },
    BaseChatModel: {
        **dict.fromkeys(["_generate_with_cache", "_agenerate_with_cache"], "self messages"),
        **dict.fromkeys(["_iter_v2_events", "_aiter_v2_events"], "self messages run_manager stream"),
    },
    Command: {"_update_as_tuples": "self"},
}
"""With their first parameters."""

_FIELDS: dict[Any, str] = {
    PregelLoop: "channels checkpoint checkpoint_metadata checkpoint_ns checkpoint_pending_writes checkpointer config "
    "manager nodes specs stop stream_keys _delta_channel_names _delta_channels_forced_snapshot",
    PregelRunner: "submit",
    AsyncBackgroundExecutor: "loop semaphore",
    BackgroundExecutor: "executor",
    ToolNode: "_awrap_tool_call _messages_key _wrap_tool_call",
}


def require_internals() -> None:
    if changed := ", ".join(_changed()):
        raise unsupported_version(f"it has changed {changed}")


def unsupported_version(reason: str) -> MusterError:
    return not_supported(
        f"Muster cannot run the graphs of LangGraph {version('langgraph')} durably, because {reason}",
        f"upgrade Muster, or install langgraph=={_TESTED}",
    )


def _changed() -> Iterator[str]:
    for owner, functions in _FUNCTIONS.items():
        for name, expected in functions.items():
            function = getattr(owner, name, None)
            if function is None or not _begins_with(function, expected.split()):
                yield f"{owner.__name__}.{name}"
    for owner, fields in _FIELDS.items():
        annotated = get_annotations(owner, format=Format.FORWARDREF)
        declared = {*annotated, *inspect.unwrap(owner.__init__).__code__.co_names}
        yield from (f"{owner.__name__}.{name}" for name in fields.split() if name not in declared)


def _begins_with(function: Any, parameters: list[str]) -> bool:
    return list(signature_of(function).parameters)[: len(parameters)] == parameters
