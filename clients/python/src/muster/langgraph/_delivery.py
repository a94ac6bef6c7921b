"""Watches one run of a graph, and checks that each decision reaches the question that the person saw.

LangGraph matches answers by their position in a node, and ignores those that the node does not read. So each answer is
stored with its question, and is compared with the code's question at the moment that interrupt() reads it.
A node receives a refusal only if the code that leads to its question is unchanged. Data may still make it skip
the question, so until it has read the refusal, it may begin only the effects that it had begun before it asked.
"""

import inspect
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple, Protocol
from uuid import UUID

from langgraph._internal._constants import CONFIG_KEY_RUNTIME
from langgraph.callbacks import GraphCallbackHandler, GraphInterruptEvent, GraphResumeEvent
from langgraph.checkpoint.base import CheckpointTuple, PendingWrite
from langgraph.checkpoint.serde.types import INTERRUPT, RESUME, TASKS
from langgraph.errors import GraphBubbleUp, GraphInterrupt, ParentCommand
from langgraph.pregel import Pregel
from langgraph.pregel._algo import task_path_str
from langgraph.types import Interrupt, PregelExecutableTask, Send, interrupt
from pydantic import TypeAdapter

from .._step_code import not_supported
from ..errors import NonRetryable
from ._answers import is_about_tools, text_of
from ._fingerprint import fingerprint
from ._internals import unsupported_version
from ._runs import TOOL_CALL, Node, Runs

CODE = "code"
"""A note. By task id: the deployment in which a node has last asked, the fingerprint of its code, and its effects."""


class Seen(NamedTuple):
    """The question that a person has decided."""

    id: str
    text: str
    is_consent: bool
    """The answer only lets the graph continue."""
    is_about_tools: bool


class _Answers(list[Any]):
    """The answers of one node. interrupt() has no hook, and tells its question to nobody if it has an answer."""

    def __init__(self, delivery: Delivery, task: str, stored: Sequence[Any], open: Sequence[Seen]) -> None:
        super().__init__(answer for answer, *_ in stored)
        self.seen = [Seen(*seen) for _, *seen in stored]
        self.open = open
        """The decisions for the questions at which this node, or a node within it, has stopped."""
        self.read = 0
        self.first: Interrupt | None = None
        """The first question whose answer the node has read."""
        self.has_changed = False
        self._delivery = delivery
        self._task = task

    @property
    def unread_refusal(self) -> Seen | None:
        unread = zip(self.seen[self.read :], self[self.read :], strict=True)
        return next((seen for seen, answer in unread if answer is False), None)

    def append(self, answer: Any) -> None:
        if self.open:
            super().append(answer)
            self.seen.append(self.open[0])
            self._delivery.nodes[self._task] = self

    def __getitem__(self, index: Any) -> Any:
        caller = (frame := inspect.currentframe()) and frame.f_back
        if isinstance(index, int) and caller and caller.f_code is interrupt.__code__:
            self._delivery.nodes[self._task] = self
            self._check(index, caller.f_locals["value"], caller.f_locals["response_schema"])
        return super().__getitem__(index)

    def _check(self, index: int, value: Any, schema: Any) -> None:
        if text_of(Interrupt(value)) == self.seen[index].text:
            self.read = max(self.read, index + 1)
            if index == 0:
                stated = schema if schema is None or isinstance(schema, dict) else TypeAdapter(schema).json_schema()
                self.first = Interrupt(value, id=self.seen[0].id, response_schema=stated)
            self._delivery.settle(self.seen[index])
            return
        # A new question about some of the calls would let the others run.
        self._delivery.require_tools_read(self.seen[index:])
        self._delivery.changed.add(self.seen[index].id)
        del self[index:], self.seen[index:]
        self.has_changed = True
        interrupt(value, response_schema=schema)


class FailedNode(NamedTuple):
    """A node that has failed after reading answers."""

    error: Exception
    task: str
    namespace: str
    checkpoint: str
    first: Interrupt
    questions: list[str]


class _Saver(Protocol):
    """What a delivery needs from the saver of its task."""

    notes: dict[str, Any]
    returned: set[tuple[str, str]]

    def note_now(self, key: str, value: Any) -> None: ...

    def stop(self, error: Exception) -> Exception: ...


class Delivery(GraphCallbackHandler):
    """It must precede the handler that updates `runs`. `refused`: the ids of those of `given` that were refused."""

    raise_error = True
    run_inline = True

    def __init__(
        self,
        graph: Pregel[Any, Any, Any, Any],
        deployment: str,
        saver: _Saver,
        runs: Runs,
        given: Mapping[str, Seen],
        refused: Collection[str],
    ) -> None:
        self.code: dict[str, list[Any]] = {}
        """The additions to the note CODE."""
        self.failed: list[FailedNode] = []
        self.nodes: dict[str, _Answers] = {}
        """By task id."""
        self.changed: set[str] = set()
        """The ids of the answered questions that the code now asks differently."""
        self.foreign: set[str] = set()
        """The ids of the questions of graphs that have their own threads."""
        self._graph = graph
        self._saver = saver
        self._runs = runs
        self._given = given
        self._refused = refused
        self._deployment = deployment
        self._has_other_code = False
        self._places: dict[str, tuple[str, str]] = {}
        self._effects: dict[str, Counter[str]] = {}
        """By task id: those of the latest run of each running node."""
        self._unresumed: set[str] = set()

    def load(self, namespace: str, found: CheckpointTuple) -> list[PendingWrite]:
        """The pending writes for LangGraph."""
        self._require_nodes(namespace, found)
        writes = found.pending_writes or []
        stored = {task: value for task, channel, value in writes if channel == RESUME}
        asked = {task: value for task, channel, value in writes if channel == INTERRUPT}
        loaded = [write for write in writes if write[1] != RESUME]
        for task in {**stored, **asked}:
            open = [seen for each in asked.get(task, ()) if (seen := self._given.get(each.id))]
            answers = _Answers(self, task, stored.get(task, ()), open)
            self.nodes.setdefault(task, answers)
            self._places[task] = (namespace, found.checkpoint["id"])
            loaded.append((task, RESUME, answers))
        return loaded

    def store(self, task: str, writes: Sequence[tuple[str, Any]]) -> list[tuple[str, Any]]:
        """The writes of a node for the store."""
        used = [value for channel, value in writes if channel == RESUME]
        answers = self.nodes.get(task)
        if not used and not (answers is not None and answers.has_changed):
            return list(writes)
        values = used[-1] if used else []
        if answers is None or len(values) > answers.read:
            raise unsupported_version("its questions cannot be checked")
        rest = [write for write in writes if write[0] != RESUME]
        return [*rest, (RESUME, [[value, *seen] for value, seen in zip(values, answers.seen, strict=False)])]

    @contextmanager
    def running(self, task: PregelExecutableTask) -> Iterator[None]:
        """Surrounds a node with all its retries."""
        if skipped := self._saver.notes.get(f"skipped {task.id}"):
            raise self._skipped(skipped)
        self._require_same_code(task)
        try:
            yield
        except GraphInterrupt as stop:
            if not all(map(is_about_tools, stop.args[0])):
                self.code[task.id] = [self._deployment, fingerprint(task), dict(self._effects.get(task.id, {}))]
            raise
        except GraphBubbleUp:
            raise
        except Exception as error:
            answers = self.nodes.get(task.id)
            if answers and answers.first and not all(seen.is_about_tools and seen.is_consent for seen in answers.seen):
                questions = [seen.id for seen in answers.seen]
                self.failed.append(FailedNode(error, task.id, *self._places[task.id], answers.first, questions))
            raise
        finally:
            self._effects.pop(task.id, None)

    def before_effect(self, node: Node, effect: str) -> None:
        node.effects[effect] += 1
        self._effects[node.task_id] = node.effects
        answers = self.nodes.get(node.task_id)
        asked = self._saver.notes.get(CODE, {}).get(node.task_id)
        if answers and asked and (refusal := answers.unread_refusal) and node.effects[effect] > asked[2].get(effect, 0):
            what = f"node '{node.name}' was about to begin {effect} without asking that"
            raise self._stop(f"A person has refused '{refusal.text[:200]}', but {what}")

    def _require_same_code(self, task: PregelExecutableTask) -> None:
        answers, asked = self.nodes.get(task.id), self._saver.notes.get(CODE, {}).get(task.id)
        if self._has_other_code and TOOL_CALL not in task.name:
            checkpoint = task.config["configurable"][CONFIG_KEY_RUNTIME].execution_info.checkpoint_id
            # LangGraph finds the result of a task by its position, so it would run the displaced task again.
            if (checkpoint, task_path_str(task.path)) in self._saver.returned:
                raise self._stop(f"The code now calls '{task.name}' where another task has already finished")
        if answers is None or asked is None or asked[0] == self._deployment or fingerprint(task) == asked[1]:
            return
        self._has_other_code = True
        refused = [seen for seen, answer in zip(answers.seen, answers, strict=True) if answer is False]
        refused += [seen for seen in answers.open if seen.id in self._refused]
        if refused:
            raise self._stop(
                f"A person has refused '{refused[0].text[:200]}', but the code that leads to this question has changed "
                "and might no longer ask, so the node was not run"
            )

    def settle(self, seen: Seen) -> None:
        """After a crash, the node that has read the answer may have finished, and the node around it may not."""
        if f"read {seen.id}" not in self._saver.notes:
            self._saver.note_now(f"read {seen.id}", True)

    def require_tools_read(self, unread: Sequence[Seen]) -> None:
        for seen in unread:
            if seen.is_about_tools and not seen.is_consent:
                raise self._lost(seen)

    def on_tool_start(self, serialized: Any, input_str: str, *, parent_run_id: UUID | None = None, **_: Any) -> None:
        run = self._runs.get(parent_run_id) if parent_run_id else None
        if run and run.node and (answers := self.nodes.get(run.node.task_id)) is not None:
            self.require_tools_read(answers.seen[answers.read :])

    def on_interrupt(self, event: GraphInterruptEvent) -> None:
        if event.interrupts and (task := self._task_around(event.run_id)):
            self.foreign.update(each.id for each in event.interrupts)
            self._unresumed.add(task)

    def on_resume(self, event: GraphResumeEvent) -> None:
        self._unresumed.discard(self._task_around(event.run_id))

    def _task_around(self, id: UUID | None) -> str:
        run = self._runs.get(id) if id else None
        return run.node.task_id if run and run.node else ""

    def on_chain_error(self, error: BaseException, *, run_id: UUID, **_: Any) -> None:
        if isinstance(error, ParentCommand):
            self.on_chain_end(None, run_id=run_id)

    def on_chain_end(self, outputs: Any, *, run_id: UUID, **_: Any) -> None:
        run = self._runs.get(run_id)
        if run is None or run.node is None or not run.is_node:
            return
        if run.node.task_id in self._unresumed:
            what = f"Node '{run.node.name}' ran a graph with its own thread_id, whose question cannot receive an answer"
            raise self._saver.stop(not_supported(what, "invoke that graph without a thread_id"))
        if (answers := self.nodes.get(run.node.task_id)) is None:
            return
        if refusal := answers.unread_refusal:
            self._saver.note_now(f"skipped {run.node.task_id}", refusal.text)
            raise self._skipped(refusal.text)
        # Code that retries within its node asks again, and may then succeed with the first answer.
        read = {seen.text for seen in answers.seen[: answers.read]}
        for seen in answers.seen[answers.read :]:
            if not seen.is_consent and seen.text not in read:
                raise self._lost(seen)
            self.settle(seen)
        for seen in answers.open:
            if f"read {seen.id}" not in self._saver.notes and seen.id not in self.changed:
                raise self._lost(seen)

    def _require_nodes(self, namespace: str, found: CheckpointTuple) -> None:
        """LangGraph skips a node that no longer exists, and all that would follow it."""
        graph: object = self._graph
        for part in filter(None, namespace.split("|")):
            node = graph.nodes.get(part.partition(":")[0]) if isinstance(graph, Pregel) else None
            graph = node and node.bound
        if not isinstance(graph, Pregel):
            return
        written = [(channel, value) for _, channel, value in found.pending_writes or ()]
        for channel, value in [*found.checkpoint["channel_values"].items(), *written]:
            names = []
            if channel == TASKS:
                sends = value if isinstance(value, list | tuple) else [value]
                names = [send.node for send in sends if isinstance(send, Send) and send.node not in graph.nodes]
            elif channel not in graph.channels:
                arrived = value[0] if isinstance(value, tuple) and value else value
                if channel.startswith("branch:to:") or (channel.startswith("join:") and arrived):
                    names = [channel.rpartition(":")[2]]
            if names:
                raise self._stop(f"Node '{names[0]}' has yet to run, but the graph no longer leads to it")

    def _skipped(self, question: str) -> Exception:
        """A replay could repeat whatever the node has done."""
        what = f"A person has refused '{question[:200]}', but its node has run to its end without asking that"
        advice = "check what it has done, decide in an earlier node whether to ask, and submit a new task"
        return self._saver.stop(NonRetryable(f"{what}. Next: {advice}.", code="GRAPH_CHANGED"))

    def _lost(self, seen: Seen) -> Exception:
        return self._stop(f"A person has decided '{seen.text[:200]}', but the graph no longer asks that")

    def _stop(self, what: str) -> Exception:
        advice = "The state was kept. Next: replay the task with the earlier graph. A new task would repeat its work."
        return self._saver.stop(NonRetryable(f"{what}. {advice}", code="GRAPH_CHANGED"))
