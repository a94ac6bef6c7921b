"""Runs each of a ToolNode's parallel calls as a task of the functional API, whose result LangGraph records.

When the node runs again, because one call has failed, asked or waited, the calls that have finished are not repeated.
"""

import asyncio
import copy
import dataclasses
import hashlib
import json
from collections.abc import Callable, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from typing import TYPE_CHECKING, Any

from langchain_core.runnables import RunnableConfig
from langgraph._internal._config import ensure_config
from langgraph._internal._constants import CONFIG_KEY_RUNTIME
from langgraph.channels import UntrackedValue
from langgraph.config import get_config
from langgraph.errors import GraphBubbleUp
from langgraph.prebuilt import ToolNode
from langgraph.pregel._call import call as start_task
from langgraph.types import Command

from .._step_code import idempotency_key
from ..errors import MusterError
from ._limits import is_from_release_0_2
from ._runs import TOOL_CALL
from ._unfinished import listed
from ._values import Values

if TYPE_CHECKING:
    from ._run import GraphRun


class ToolCalls:
    def __init__(self, values: Values) -> None:
        self._values = values
        self._checkpoints_of_0_2: set[str] = set()
        self._untracked: set[str] = set()

    def enter(self, loop: Any) -> None:
        self._untracked.update(name for name, spec in loop.specs.items() if isinstance(spec, UntrackedValue))
        if is_from_release_0_2(loop.checkpoint_metadata):
            self._checkpoints_of_0_2.add(loop.checkpoint["id"])

    def may_split(self, runtime: Any) -> bool:
        """The questions and subtasks that release 0.2 has stored for a step belong to the node itself."""
        return (
            runtime.execution_info is not None and runtime.execution_info.checkpoint_id not in self._checkpoints_of_0_2
        )

    def record_of(self, output: Any) -> list[Any]:
        """Empty if the result must not or cannot be stored. Such a call is repeated with its node."""
        commands = [each for each in listed(output) if isinstance(each, Command)]
        if any(name in self._untracked for command in commands for name, _ in command._update_as_tuples()):
            return []
        try:
            self._values.dumps(output, "The result of a tool")
        except MusterError:
            return []
        return [output]


class _Call:
    def __init__(self, run: GraphRun, node: ToolNode, call: Any, kind: Any, runtime: Any) -> None:
        self.arguments = (call, kind, runtime)
        self.outputs: list[Any] = []
        """The result, once it is known."""
        self._run = run
        self._node = node

    def start(self, *, is_async: bool) -> Any:
        node, (call, kind, runtime) = self._node, self.arguments
        metadata = {name: runtime.config["metadata"][name] for name in ("langgraph_node", "lc_tool_call_id")}

        def in_task() -> Any:
            config = get_config()
            return dataclasses.replace(runtime, config={**config, "metadata": {**config["metadata"], **metadata}})

        def in_thread(calls: object) -> list[Any]:
            return self._keep(node._run_one(call, kind, in_task()))

        async def on_loop(calls: object) -> list[Any]:
            return self._keep(await node._arun_one(call, kind, in_task()))

        # The name is part of the task's id, so a node that runs again with other calls gets no record.
        identity = json.dumps([call["id"], call["name"], call["args"]], default=repr)
        function: Callable[..., Any] = on_loop if is_async else in_thread
        function.__name__ = (
            f"{metadata['langgraph_node']}{TOOL_CALL}{hashlib.sha256(identity.encode()).hexdigest()[:16]}"
        )
        return start_task(function, [call])

    def _keep(self, output: Any) -> list[Any]:
        self.outputs = [output]
        return self._run.tool_calls.record_of(output)


def invoke(run: GraphRun, whole: Any, node: ToolNode, input: Any, config: Any = None, **options: Any) -> Any:
    full = ensure_config(config)
    if run.runs.blocks_loop or not _splits(run, node, input, full):
        return whole(node, input, config, **options)
    planned = _planner(node)._func(input, full, full["configurable"][CONFIG_KEY_RUNTIME])
    calls = [_Call(run, node, *each) for each in planned]
    futures: list[Future[Any]] = []
    for call in calls:
        if len(running := [each for each in futures if not each.done()]) >= (full.get("max_concurrency") or len(calls)):
            wait(running, return_when=FIRST_COMPLETED)
        if any(each.done() and each.exception() for each in futures):
            break
        futures.append(call.start(is_async=False))
    for call in _unrecorded(calls, [each.exception() or each.result() for each in futures]):
        call.outputs = [node._run_one(*call.arguments)]
    return _combined(node, calls)


async def ainvoke(run: GraphRun, whole: Any, node: ToolNode, input: Any, config: Any = None, **options: Any) -> Any:
    full = ensure_config(config)
    if asyncio.get_running_loop() is not run.attempt.loop or not _splits(run, node, input, full):
        return await whole(node, input, config, **options)
    planned = await _planner(node)._afunc(input, full, full["configurable"][CONFIG_KEY_RUNTIME])
    calls = [_Call(run, node, *each) for each in planned]
    outcomes = await asyncio.gather(*(call.start(is_async=True) for call in calls), return_exceptions=True)
    for call in _unrecorded(calls, outcomes):
        call.outputs = [await node._arun_one(*call.arguments)]
    return _combined(node, calls)


def _splits(run: GraphRun, node: ToolNode, input: Any, config: RunnableConfig) -> bool:
    runtime = config["configurable"].get(CONFIG_KEY_RUNTIME)
    is_standard = type(node)._func is ToolNode._func and type(node)._afunc is ToolNode._afunc
    # LangGraph numbers the tasks of a node, and the code of once() is not repeated with it.
    if run.saver is None or run.runs.current_node is None or idempotency_key.get() is not None or not is_standard:
        return False
    return runtime is not None and run.tool_calls.may_split(runtime) and len(node._parse_input(input)[0]) > 1


def _planner(node: ToolNode) -> Any:
    """A copy of the node that returns the arguments of its calls instead of making them."""

    async def arguments(*given: Any) -> Any:
        return given

    planner: Any = copy.copy(node)
    planner._run_one, planner._arun_one = lambda *given: given, arguments
    planner._combine_tool_outputs = lambda outputs, _: outputs
    return planner


def _unrecorded(calls: Sequence[_Call], outcomes: Sequence[Any]) -> list[_Call]:
    """Raises the first failure, or else the first interrupt."""
    if errors := [each for each in outcomes if isinstance(each, BaseException)]:
        raise min(errors, key=lambda error: isinstance(error, GraphBubbleUp))
    for call, recorded in zip(calls, outcomes, strict=True):
        call.outputs = call.outputs or [_restored(output) for output in recorded]
    return [call for call in calls if not call.outputs]


def _restored(output: Any) -> Any:
    """ToolNode compares the name of the parent graph by identity."""
    if isinstance(output, list):
        return [_restored(each) for each in output]
    is_for_parent = isinstance(output, Command) and output.graph == Command.PARENT
    return dataclasses.replace(output, graph=Command.PARENT) if is_for_parent else output


def _combined(node: ToolNode, calls: Sequence[_Call]) -> Any:
    return node._combine_tool_outputs([call.outputs[0] for call in calls], calls[0].arguments[1])
