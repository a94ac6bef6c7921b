"""Offers a graph as a capability of an agent."""

import base64
import dataclasses
import functools
import inspect
import json
from collections.abc import Callable, Sequence
from typing import Any

from langchain_core.runnables import RunnableConfig, RunnableWithFallbacks
from langgraph.channels import UntrackedValue
from langgraph.channels.transcript import TranscriptChannel
from langgraph.checkpoint.base import BaseCheckpointSaver
from langgraph.graph import StateGraph
from langgraph.pregel import Pregel

from .._agent import Agent
from .._classes import fields_of
from .._context import Context
from .._hints import signature_of
from .._json import plain
from .._model_calls import Prices
from .._schema import schema_of
from .._step_code import not_supported
from .._time import Duration
from .._waits import optional_seconds
from ..errors import InvalidInput
from ._hooks import install
from ._run import GraphRun, Spec
from ._separate_tenants import separate_tenants
from ._values import Values


def graph_capability(
    agent: Agent,
    name: str,
    graph: Pregel[Any, Any, Any, Any] | StateGraph[Any, Any, Any, Any],
    *,
    input: Any = Any,
    output: Any = Any,
    version: str = "1",
    thread: Callable[[Any], str] | None = None,
    config: RunnableConfig | Callable[[Any], RunnableConfig] | None = None,
    context: Any = None,
    stream: bool = False,
    approval_timeout: Duration | None = None,
    prices: Prices | None = None,
    description: str | None = None,
    tags: Sequence[str] = (),
    **options: Any,
) -> None:
    """Offers a graph, compiled or not, or an entrypoint. Each task has its own thread, and resumes after a crash.

    The task's input, as the type `input`, is the graph's. The result is what invoke() returns, as JSON, or the fields
    that the type `output` names. interrupt() waits for a person without holding a slot, for at most `approval_timeout`.
    With `stream`, the text of models goes to the task's stream. `config` and `context` are those of invoke(), or
    functions of the input. Change `version` if the graph cannot resume from older checkpoints. `thread` takes the
    input, and names a conversation that the task continues. Other options are those of Agent.capability().
    """
    compiled = (graph.compile() if isinstance(graph, StateGraph) else graph).with_config(
        None if callable(config) else config
    )
    if compiled.interrupt_before_nodes or compiled.interrupt_after_nodes:
        raise not_supported(
            f"Graph '{name}' has interrupt_before or interrupt_after, but a task would continue without an approval",
            "call interrupt() in a node instead",
        )
    if any(isinstance(channel, TranscriptChannel) for channel in compiled.channels.values()):
        raise not_supported(f"Graph '{name}' has a TranscriptChannel", "use add_messages")
    _require_no_thread(name, compiled)
    if isinstance(compiled.checkpointer, BaseCheckpointSaver):
        raise not_supported(
            f"Graph '{name}' has its own checkpointer, which a task neither reads nor writes",
            "compile it without one, and name a conversation with `thread=lambda input: ...`",
        )
    separate_tenants(compiled)
    values = Values([input, output, *_roots_of(compiled)])
    timeout = optional_seconds(approval_timeout)
    spec = Spec(
        name, version, compiled, values, _output_keys(compiled, output), context, stream, prices, timeout, thread
    )
    install()

    async def handle(given: Any, /, context: Context) -> Any:
        return _result_of(spec, await GraphRun.run(_spec_for(given, spec, config), context, given), output)

    handle.__annotations__ = {"given": input, "context": Context, "return": output}
    agent.capability(name, description=description, tags=[*tags, "langgraph"], **options)(handle)


def _spec_for(input: Any, spec: Spec, config: object) -> Spec:
    graph = spec.graph.with_config(config(input)) if callable(config) else spec.graph
    _require_no_thread(spec.name, graph)
    context = spec.context(input) if _is_function_of_input(spec.context) else spec.context
    return dataclasses.replace(spec, graph=graph, context=context)


def _is_function_of_input(context: Any) -> bool:
    """Other callable objects, such as a model or a function without parameters, are the context themselves."""
    if not (inspect.isroutine(context) or isinstance(context, functools.partial)):
        return False
    try:
        # A decorator may supply some arguments of the function that it wraps.
        signature_of(context, follow_wrapped=False).bind(None)
    except TypeError:
        return False
    except ValueError:
        # Some built-in functions have no signature.
        return True
    return True


def _require_no_thread(name: str, graph: Pregel[Any, Any, Any, Any]) -> None:
    if "thread_id" in (graph.config or {}).get("configurable", {}):
        raise not_supported(
            f"Graph '{name}' has a thread_id in its config, but each task has its own thread",
            "remove it, and name a conversation with `thread=lambda input: ...`",
        )


def _fields_of(output: Any) -> set[str]:
    return {*schema_of(output).json.get("properties", ()), *((isinstance(output, type) and fields_of(output)) or ())}


def _output_keys(graph: Pregel[Any, Any, Any, Any], output: Any) -> str | Sequence[str]:
    """Those of invoke(), unless `output` names other fields of the state."""
    keys, state = graph.output_channels, graph.stream_channels_asis
    if isinstance(keys, str) or isinstance(state, str):
        return keys
    return [*keys, *(key for key in state if key in _fields_of(output) and key not in keys)]


def _result_of(spec: Spec, state: Any, output: Any) -> Any:
    """Fields that are not part of the result need not be JSON."""
    schema, what = schema_of(output), f"The result of '{spec.name}'"
    named = _fields_of(output)
    # invoke() returns None if no node has written a field of the output.
    if state is None and output is not Any and not isinstance(spec.output_keys, str):
        state = {}
    if isinstance(state, dict):
        tracked = (key for key in state if not isinstance(spec.graph.channels.get(key), UntrackedValue))
        kept = named or set(tracked)
        state = {key: value for key, value in state.items() if key in kept}
    if output is not Any:
        return schema.convert(state, what)
    try:
        return json.loads(json.dumps(state, default=_json_form), parse_constant=str)
    except (TypeError, ValueError) as error:
        advice = "select its fields with `output`, and replay the task, which runs no node again"
        raise InvalidInput(f"{what} is not JSON: {error}. Next: {advice}.") from error


def _json_form(value: Any) -> Any:
    """The graph has had its effects, so binary data in its state must not fail the task."""
    if isinstance(value, bytes | bytearray):
        return base64.b64encode(value).decode()
    try:
        return plain(value)
    except TypeError, ValueError:
        if hasattr(value, "model_dump"):
            return value.model_dump(by_alias=True)
        if hasattr(value, "tolist"):
            return value.tolist()
        if dataclasses.is_dataclass(value):
            return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        raise


def _roots_of(graph: Pregel[Any, Any, Any, Any]) -> list[object]:
    """The state types and the functions of a graph, which lead to the classes that were defined inside a function."""
    graphs = [graph, *(inner for _, inner in graph.get_subgraphs(recurse=True) if isinstance(inner, Pregel))]
    schemas = [schema for each in graphs for schema in getattr(getattr(each, "builder", None), "schemas", ())]
    nodes = [node.bound for each in graphs for node in each.nodes.values()]
    return [*schemas, *filter(None, map(_function_of, nodes))]


def _function_of(node: object) -> object:
    # It would evaluate the annotations of the function that it forwards, which fails for a ToolNode.
    while isinstance(node, RunnableWithFallbacks):
        node = node.runnable
    return getattr(node, "func", None) or getattr(node, "afunc", None)
