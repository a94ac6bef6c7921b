"""The runs of chains, tools and models that are in progress in a graph, and the node to which each belongs."""

import hashlib
import threading
from collections import Counter
from collections.abc import Collection, Mapping
from contextvars import Context
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

from langchain_core.runnables.config import var_child_runnable_config

from .._output import Run as OutputRun

TOOL_CALL = "#call-"
"""Follows the name of a ToolNode in the name of the task that makes one of its calls."""


@dataclass
class Node:
    """One run of a node, or of a task of the functional API."""

    namespace: str
    """Equal for the runs that repeat this one."""
    name: str
    output: OutputRun = field(init=False)
    model_calls: int = 0
    effects: Counter[str] = field(default_factory=Counter)
    """The tools, tasks and calls of once() and ask() that it has begun."""
    prompt_numbers: dict[str, dict[str, int]] = field(default_factory=dict)
    """By place and digest: those of its model calls that are running, or have asked for tools. See _call_ids.py."""
    asks: Counter[str] = field(default_factory=Counter)
    called: list[tuple[str, str]] = field(default_factory=list)
    """The capability and the step of each call of ask(), in order."""
    received: set[str] = field(default_factory=set)
    """The steps whose results or errors it has received."""

    def __post_init__(self) -> None:
        key = hashlib.sha256(self.namespace.encode(errors="replace")).hexdigest()[:32]
        self.output = {"kind": "node", "name": self.name[:100], "id": key}

    @property
    def task_id(self) -> str:
        return self.namespace.rpartition(":")[2]


@dataclass
class Run:
    parent: UUID | None
    node: Node | None
    is_node: bool
    blocks_loop: bool
    """The agent's event loop is waiting for this run."""
    is_graph: bool = False


class Runs:
    """Create it on the agent's event loop, and use it from any thread. `checkpointed`: namespaces of graphs."""

    def __init__(self, checkpointed: Collection[str]) -> None:
        self._loop_thread = threading.get_ident()
        self._checkpointed = checkpointed
        self._open: dict[UUID, Run] = {}

    def begin(self, id: UUID, parent_id: UUID | None, metadata: Mapping[str, Any] | None = None) -> Run:
        parent = self._open.get(parent_id) if parent_id else None
        outer = parent.node if parent else None
        node = self._node_for(metadata or {}, outer)
        blocks_loop = threading.get_ident() == self._loop_thread or (parent is not None and parent.blocks_loop)
        self._open[id] = Run(parent_id, node, node is not outer, blocks_loop)
        return self._open[id]

    def _node_for(self, metadata: Mapping[str, Any], outer: Node | None) -> Node | None:
        namespace = metadata.get("langgraph_checkpoint_ns")
        if not isinstance(namespace, str) or (outer is not None and namespace == outer.namespace):
            return outer
        graph = namespace.rpartition("|")[0]
        is_task = outer is not None and graph == outer.namespace and metadata.get("langgraph_path", [0])[-1] is True
        # The nodes of a subgraph without checkpoints run again with the node that contains them.
        if is_task or graph in self._checkpointed:
            return Node(namespace, str(metadata.get("langgraph_node")).partition(TOOL_CALL)[0])
        return outer

    def get(self, id: UUID) -> Run | None:
        return self._open.get(id)

    def node_of(self, id: UUID | None) -> Node | None:
        return run.node if id and (run := self._open.get(id)) else None

    def subgraphs_of(self, node: Node) -> set[UUID]:
        return {id for id, run in self._open.copy().items() if run.is_graph and run.node is node}

    def has_run_within(self, ids: Collection[UUID]) -> bool:
        return any(run.parent in ids for run in self._open.copy().values())

    def end(self, id: UUID) -> None:
        """Also forgets the runs within it, since a cancelled run may not report its end."""
        self._open.pop(id, None)
        for inner in [key for key, each in self._open.copy().items() if each.parent == id]:
            self.end(inner)

    @property
    def current_node(self) -> Node | None:
        """The node to which the calling code belongs."""
        return run.node if (run := self._current) else None

    @property
    def blocks_loop(self) -> bool:
        """Whether the agent's event loop is waiting for the calling code."""
        return threading.get_ident() == self._loop_thread or ((run := self._current) is not None and run.blocks_loop)

    @property
    def _current(self) -> Run | None:
        id = _run_id_of(var_child_runnable_config.get())
        return self._open.get(id) if id else None

    def are_all_in(self, waits: Collection[Context], stopped: Collection[str] = ()) -> bool:
        """Whether there are runs, and each waits for an inner run, has begun one of these waits, or is stopped."""
        runs = self._open.copy()
        waiting = {_run_id_of(variables.get(var_child_runnable_config)) for variables in waits}
        waiting |= {id for id, run in runs.items() if run.node and run.node.namespace in stopped}
        return bool(runs) and runs.keys() <= waiting | {run.parent for run in runs.values()}


def _run_id_of(config: Any) -> UUID | None:
    return getattr((config or {}).get("callbacks"), "parent_run_id", None)
