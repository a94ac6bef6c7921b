"""Stores the result of each tool call in the thread, for the next turn if this one does not finish its step."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

from langgraph.prebuilt import ToolNode
from langgraph.types import Command, PregelExecutableTask

from ..errors import LeaseLost, TaskNotFound
from ._conversation import TurnSaver, outermost_call
from ._link import start
from ._unfinished import described, listed

if TYPE_CHECKING:
    from ._run import GraphRun

running_task: ContextVar[PregelExecutableTask] = ContextVar("muster.running_task")


def run_one(run: GraphRun, call_tool: Any, node: ToolNode, call: Any, kind: Any, runtime: Any) -> Any:
    if not isinstance(run.saver, TurnSaver):
        return call_tool(node, call, kind, runtime)
    with _calling(run.saver, call) as announced:
        announced.result()
        output = call_tool(node, call, kind, runtime)
        start(_keep(run, run.saver, node, call, runtime, output)).result()
        return output


async def arun_one(run: GraphRun, call_tool: Any, node: ToolNode, call: Any, kind: Any, runtime: Any) -> Any:
    if not isinstance(saver := run.saver, TurnSaver):
        return await call_tool(node, call, kind, runtime)

    async def finish() -> Any:
        with _calling(saver, call) as announced:
            await asyncio.shield(asyncio.wrap_future(announced))
            output = await call_tool(node, call, kind, runtime)
            await asyncio.shield(asyncio.wrap_future(start(_keep(run, saver, node, call, runtime, output))))
            return output

    running = asyncio.ensure_future(finish())
    try:
        return await asyncio.shield(running)
    except asyncio.CancelledError:
        # A tool in a thread cannot be stopped, and nobody has asked to stop that of a lost task.
        is_in_thread = getattr(node.tools_by_name.get(call["name"]), "coroutine", False) is None
        if not is_in_thread:
            _cancel_unless_lost(run, running)
        raise


def _cancel_unless_lost(run: GraphRun, tool: asyncio.Future[Any]) -> None:
    def decide(lookup: asyncio.Future[Any]) -> None:
        if lookup.cancelled() or not isinstance(lookup.exception(), TaskNotFound):
            tool.cancel()

    if run.attempt.aborted.done() and isinstance(run.attempt.aborted.result(), LeaseLost):
        asyncio.ensure_future(run.context.client.task(run.attempt.id)).add_done_callback(decide)
    else:
        tool.cancel()


@contextmanager
def _calling(saver: TurnSaver, call: Any) -> Iterator[Future[None]]:
    token = outermost_call.set(outermost_call.get() or call)
    try:
        with saver.running_tool() as announced:
            yield announced
    finally:
        outermost_call.reset(token)


async def _keep(run: GraphRun, saver: TurnSaver, node: ToolNode, call: Any, runtime: Any, output: Any) -> None:
    if runtime.execution_info is None or not run.tool_calls.record_of(output):
        return
    # A tool may also write to the state directly, as the file system of deepagents does.
    writes = list(running_task.get().writes)
    for each in listed(output):
        writes += each._update_as_tuples() if isinstance(each, Command) else [(node._messages_key, [each])]
    if (outermost := outermost_call.get()) is not call:
        await saver.keep_inner(outermost["id"], described(call, writes))
    for namespace, checkpoint in runtime.config["configurable"].get("checkpoint_map", {}).items():
        if checkpoint == runtime.execution_info.checkpoint_id:
            await saver.keep(namespace, checkpoint, writes)
