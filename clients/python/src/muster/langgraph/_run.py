"""Runs a graph for one attempt: resumes it from its checkpoint, and delivers answers until it has finished."""

import asyncio
import uuid
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from langgraph.errors import GraphDrained, GraphRecursionError, is_invalid_resume
from langgraph.pregel import Pregel
from langgraph.runtime import RunControl
from langgraph.types import Command, Interrupt

from .._attempt import Stopping
from .._context import Context
from .._model_calls import Prices, graph_halt, node_name
from .._session import Session
from .._step_code import before_effect, not_supported
from .._steps import current
from ..errors import NonRetryable
from ._asks import Asks
from ._callers import Callers
from ._conversation import TurnSaver
from ._delivery import CODE, Delivery
from ._halt import Halt
from ._internals import unsupported_version
from ._limits import Limits
from ._link import widen_executor
from ._meter import Meter, current_meter
from ._observer import Observer
from ._output import GraphOutput
from ._questions import Questions
from ._runs import Node, Runs
from ._siblings import Siblings
from ._task_saver import TaskSaver
from ._tool_calls import ToolCalls
from ._values import Values

_EXHAUSTED = "exhausted"
"""A note: how often the step limit has stopped the graph here."""

_HOOKS_BEFORE_NODE = {"_first", "arun_with_retry"}

current_graph: ContextVar[GraphRun | None] = ContextVar("muster.graph", default=None)


@dataclass(frozen=True)
class Spec:
    name: str
    version: str
    graph: Pregel[Any, Any, Any, Any]
    values: Values
    output_keys: str | Sequence[str]
    context: Any
    stream: bool
    prices: Prices | None
    approval_timeout: float | None
    thread: Callable[[Any], str] | None
    deployment: str = field(default_factory=lambda: uuid.uuid4().hex)


class _Draining(RunControl):
    """Stops the graph between two steps while the agent is stopping."""

    def __init__(self, session: Session) -> None:
        super().__init__()
        self._session = session

    @property
    def drain_requested(self) -> bool:
        return self._session.grace is not None or super().drain_requested


class GraphRun:
    """A request has no `saver`: its graph runs once, without checkpoints."""

    def __init__(self, spec: Spec, context: Context, saver: TaskSaver | None, emitted: Iterable[str]) -> None:
        self.spec = spec
        self.context = context
        self.attempt = context._attempt
        self.saver = saver
        self.runs = Runs(saver.namespaces if saver else {""})
        self.output = GraphOutput(self.attempt, emitted)
        self.asks = Asks(context._steps, saver)
        self.siblings = Siblings()
        self.unshown: deque[Interrupt] = deque()
        """The questions that nodes have asked in this invocation, which LangGraph reports only when all have ended."""
        self.tool_calls = ToolCalls(spec.values)
        self.limits = Limits()
        self.callers: Callers | None = None
        self.halt = Halt(context._steps, self.runs, saver)
        self.called_hooks: set[str] = set()
        self.separates_call_ids = False
        """Not in a step that a version before 0.4 has begun: its effects may have the provider's ids in their keys."""

    def require_hooks(self) -> None:
        """Another version of LangGraph may keep a method, but no longer call it."""
        if self.saver is not None and (bypassed := _HOOKS_BEFORE_NODE - self.called_hooks):
            raise self.saver.stop(unsupported_version(f"it does not call {', '.join(sorted(bypassed))}"))

    def before_effect(self, node: Node | None, effect: str) -> None:
        """Raises if the node must not begin it."""
        self.halt.require_running(node)
        if node and self.saver and self.saver.delivery:
            self.saver.delivery.before_effect(node, effect)

    @classmethod
    async def run(cls, spec: Spec, context: Context, input: Any) -> Any:
        widen_executor()
        if context.requester is None:
            saver = (
                TurnSaver(context, spec.values, spec.graph, spec.thread(input))
                if spec.thread
                else TaskSaver(context._attempt, spec.values)
            )
            emitted = await saver.open(spec.name, spec.version)
            context._steps.skip_replay(lambda: False, lambda: False)
            async with saver.turn() as has_begun:
                return await cls(spec, context, saver, emitted)._run_task(saver, None if has_begun else input)
        if spec.thread:
            raise not_supported(f"Graph '{spec.name}' continues a thread, which a request cannot do", "submit a task")
        state, asked = await cls(spec, context, None, ())._invoke(input)
        if asked:
            raise not_supported(f"Graph '{spec.name}' asked a question, and a request cannot wait", "submit a task")
        return state

    async def _run_task(self, saver: TaskSaver, input: Any) -> Any:
        steps = self.context._steps
        questions = Questions(self.context, saver, self.spec.approval_timeout)

        def show_questions() -> bool:
            """A node may wait in ask() for days, and a person can answer the others meanwhile."""
            asked = [self.unshown.popleft() for _ in range(len(self.unshown))]
            later = saver.delivery.foreign | saver.delivery.changed if saver.delivery else set()
            return questions.show([each for each in asked if each.id not in later])

        def is_working() -> bool:
            """A suspension frees the slot, so all running nodes must be waiting."""
            waits = [step.variables for step in steps.open_steps]
            if saver.is_busy or not (questions.is_waiting or self.runs.are_all_in(waits)):
                return True
            return self.siblings.stop_waiting() or show_questions()

        steps.skip_replay(is_working, lambda: not questions.is_waiting)
        self.attempt.output.find_run = lambda: node.output if (node := self.runs.current_node) else None
        await questions.reopen(self._deaths)
        while True:
            answers = await questions.answers()
            refused = {id for id, answer in answers.items() if answer is False}
            delivery = Delivery(self.spec.graph, self.spec.deployment, saver, self.runs, questions.seen, refused)
            saver.delivery = delivery
            self.callers = Callers(saver)
            exhausted = saver.notes.get(_EXHAUSTED, 0)
            self.limits = Limits(f"{sorted(answers)} {exhausted}" if answers or exhausted else "")
            try:
                state, asked = await self._invoke(Command(resume=answers) if answers else input, delivery)
            except GraphDrained:
                self.attempt.abort(Stopping(f"Agent '{self.context.agent}' is stopping, and has released the task."))
                raise
            except Exception as error:
                if is_invalid_resume(error):
                    await questions.reject(error)
                    continue
                if not self.attempt.aborted.done():
                    if isinstance(error.__cause__, GraphRecursionError):
                        await asyncio.wrap_future(saver.note(_EXHAUSTED, exhausted + 1))
                    await questions.on_failure(error, delivery.failed, self._deaths)
                    await self.asks.on_attempt_failed()
                raise
            finally:
                input = None
                self.unshown.clear()
            if not (asked := [each for each in asked if each.id not in delivery.foreign]):
                return state
            if delivery.code:
                await asyncio.wrap_future(saver.note(CODE, {**saver.notes.get(CODE, {}), **delivery.code}))
            await self.callers.store()
            await questions.ask(asked, delivery.changed)

    async def _deaths(self) -> int:
        return int((await self.context.client.task(self.attempt.id)).get("deaths", 0))

    async def _invoke(self, input: Any, *guards: Delivery) -> tuple[Any, Sequence[Interrupt]]:
        """The state is partial if there are questions."""
        spec, observer = self.spec, Observer(self)
        current_graph.set(self)
        current_meter.set(Meter(self.attempt, self))
        node_name.set(lambda: node.name if (node := self.runs.current_node) else None)
        graph_halt.set(self.halt)
        before_effect.set(lambda effect: self.before_effect(self.runs.current_node, effect))
        # Steps that are numbered in the order of their calls would get the results of nodes that do not run again.
        current.set(None)
        # A copy, because the same graph may run for several tasks concurrently.
        thread = self.attempt.id if self.saver is None else self.saver.thread
        graph = spec.graph.with_config(callbacks=[*guards, observer], configurable={"thread_id": thread})
        graph.checkpointer = self.saver
        control = None if self.saver is None else _Draining(self.attempt.session)
        state = None
        try:
            # The mode 'messages' makes models stream. The observer receives their tokens.
            modes: Any = ["values", "messages"] if spec.stream else ["values"]
            options: Any = {"output_keys": spec.output_keys, "context": spec.context, "control": control}
            async for mode, chunk in graph.astream(input, stream_mode=modes, **options):
                state = chunk if mode == "values" else state
        except GraphRecursionError as error:
            raise NonRetryable(str(error), code=type(error).__name__) from error
        except Exception:
            # Retrying the error of a parallel node would resume the graph past the breakpoint.
            if not observer.has_hit_breakpoint:
                raise
        if observer.has_hit_breakpoint:
            raise not_supported(
                f"Graph '{spec.name}' stopped at an interrupt_before or interrupt_after, which asks no question",
                "call interrupt() in a node instead. Replaying this task continues past the breakpoint",
            )
        if any(each.id == Interrupt(None).id for each in observer.interrupts):
            raise not_supported(
                f"A node of graph '{spec.name}' raised NodeInterrupt, which cannot receive an answer",
                "call interrupt() in the node instead",
            )
        return state, observer.interrupts
