"""What the nodes and tools of a graph can do for its task."""

import asyncio
from typing import Any, Unpack

from .._context import Context, SyncContext
from .._options import TaskOptions
from .._schema import schema_of
from .._step_code import not_supported
from ._run import GraphRun, current_graph


def task_context() -> Context:
    """In an async node or tool: the context of the graph's task, with progress(), emit(), once() and the rest."""
    return _graph().context


def sync_task_context() -> SyncContext:
    """Like task_context(), in a synchronous node or tool."""
    graph = _graph()
    if graph.runs.blocks_loop:
        raise not_supported("Synchronous code cannot wait for Muster within an async node", "await the async variant")
    return SyncContext(graph.context)


async def ask(capability: str, input: object = None, *, returns: Any = Any, **options: Unpack[TaskOptions]) -> Any:
    """Submits a task, and returns its result as the type `returns`. Raises TaskFailed or TaskCancelled.

    A node that runs again after a crash or an interrupt gets the same result for the same input, and a node that has
    failed asks again. When all running nodes are waiting, they stay in memory, and the task frees its slot.
    """
    graph = _graph()
    if graph.saver is None:
        output = await graph.context.client.call(capability, input, **options)
    elif (node := graph.runs.current_node) is None:
        raise not_supported("ask() was called outside a running node", "call it in a node or a tool")
    elif asyncio.get_running_loop() is not graph.attempt.loop:
        raise not_supported("ask() was called on another event loop than the agent's", "use ask_sync()")
    else:
        graph.before_effect(node, f"ask('{capability}')")
        output = await graph.asks.ask(node, capability, input, options)
    return schema_of(returns).parse(output, f"The result of '{capability}'")


def ask_sync(capability: str, input: object = None, *, returns: Any = Any, **options: Unpack[TaskOptions]) -> Any:
    """Like ask(), in a synchronous node or tool."""
    return sync_task_context()._until_ended(ask(capability, input, returns=returns, **options))


def _graph() -> GraphRun:
    if (graph := current_graph.get()) is None:
        raise not_supported("The calling code is not part of a graph's task", "offer the graph with graph_capability()")
    return graph
