"""The one place that wraps methods of LangGraph, which has no callbacks for them.

A wrapper acts only within a graph that graph_capability() runs, and there it reaches every subgraph, however that is
invoked. Elsewhere, LangGraph's own method runs.
"""

import functools
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from typing import Any

from langchain_core.language_models import BaseChatModel
from langgraph.prebuilt import ToolNode
from langgraph.pregel import _runner
from langgraph.pregel._loop import PregelLoop
from langgraph.pregel._runner import PregelRunner

from .._step_code import CallScope, call_scope
from . import _call_ids, _callers, _tool_calls, _turn_tools
from ._conversation import TurnSaver
from ._internals import require_internals
from ._run import GraphRun, current_graph
from ._threaded import threaded


def _create_loop(run: GraphRun, create: Any, loop: Any, input: Any, **options: Any) -> None:
    _callers.create_loop(run, create, loop, input, **options)
    if loop.manager and (chain := run.runs.get(loop.manager.run_id)):
        chain.is_graph = True


def _enter(run: GraphRun, first: Any, loop: Any, **options: Any) -> Any:
    """A graph has loaded its checkpoint, and is about to apply its input or to resume."""
    loop.nodes = {name: threaded(node) for name, node in loop.nodes.items()}
    if run.saver is None or loop.checkpointer is not run.saver:
        return first(loop, **options)
    run.tool_calls.enter(loop)
    if not loop.checkpoint_ns:
        run.separates_call_ids = _call_ids.MARK in loop.checkpoint_metadata
    if isinstance(run.saver, TurnSaver):
        run.saver.enter(loop)
    updated = first(loop, **options)
    run.limits.restore(loop)
    return updated


def _checkpoint(run: GraphRun, put: Any, loop: Any, metadata: Any) -> Any:
    if run.saver is not None and loop.checkpointer is run.saver:
        run.limits.store(loop, metadata)
        metadata[_call_ids.MARK] = True
        run.separates_call_ids |= not loop.checkpoint_ns
        if isinstance(run.saver, TurnSaver):
            run.saver.before_checkpoint(loop)
    return put(loop, metadata)


def _create_runner(run: GraphRun, create: Any, runner: Any, **options: Any) -> None:
    create(runner, **options)
    if run.saver is not None:
        run.siblings.attach(runner)


def _run_node(run: GraphRun, retrying: Any, task: Any, *args: Any, **options: Any) -> Any:
    with _running(run, task):
        return retrying(task, *args, **options)


async def _arun_node(run: GraphRun, retrying: Any, task: Any, *args: Any, **options: Any) -> Any:
    with _running(run, task):
        return await retrying(task, *args, **options)


@contextmanager
def _running(run: GraphRun, task: Any) -> Iterator[None]:
    delivery = run.saver and run.saver.delivery
    token = _turn_tools.running_task.set(task)
    scope_token = call_scope.set(CallScope(f"node {task.id}"))
    try:
        with delivery.running(task) if delivery else nullcontext():
            yield
    finally:
        call_scope.reset(scope_token)
        _turn_tools.running_task.reset(token)


_WRAPPERS: list[tuple[Any, str, Callable[..., Any]]] = [
    (PregelLoop, "__init__", _create_loop),
    (PregelLoop, "accept_push", _callers.accept_push),
    (PregelLoop, "_first", _enter),
    (PregelLoop, "_put_checkpoint", _checkpoint),
    (PregelRunner, "__init__", _create_runner),
    (_runner, "run_with_retry", _run_node),
    (_runner, "arun_with_retry", _arun_node),
    (ToolNode, "invoke", _tool_calls.invoke),
    (ToolNode, "ainvoke", _tool_calls.ainvoke),
    (ToolNode, "_run_one", _turn_tools.run_one),
    (ToolNode, "_arun_one", _turn_tools.arun_one),
    (BaseChatModel, "_generate_with_cache", _call_ids.generate),
    (BaseChatModel, "_agenerate_with_cache", _call_ids.agenerate),
    (BaseChatModel, "stream", _call_ids.stream),
    (BaseChatModel, "astream", _call_ids.astream),
    (BaseChatModel, "_iter_v2_events", _call_ids.events),
    (BaseChatModel, "_aiter_v2_events", _call_ids.aevents),
]


@functools.cache
def install() -> None:
    require_internals()
    for owner, name, wrapper in _WRAPPERS:
        setattr(owner, name, _within_graphs(name, getattr(owner, name), wrapper))


def _within_graphs(name: str, original: Callable[..., Any], wrapper: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(original)
    def call(*args: Any, **options: Any) -> Any:
        if (run := current_graph.get()) is None:
            return original(*args, **options)
        run.called_hooks.add(name)
        return wrapper(run, original, *args, **options)

    return call
