"""Stops the node whose model call a budget has refused, and ends the attempt once the other nodes are recorded.

Invariant: a stopped node begins nothing new, and LangGraph never learns its outcome. So neither a handler of its error
nor a retry policy can turn a spent budget into an answer.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable

from .._attempt import Failed, Stopping
from .._model_calls import MAX_DRAIN
from .._steps import Steps
from ..errors import Suspended
from ._link import LinkedAttempt, start
from ._runs import Node, Run, Runs
from ._task_saver import TaskSaver

_POLL = 0.02


class Halt:
    def __init__(self, steps: Steps, runs: Runs, saver: TaskSaver | None) -> None:
        self.steps = steps
        self._attempt = LinkedAttempt(steps.attempt)
        self._runs = runs
        self._saver = saver
        self._errors: dict[str, BaseException] = {}
        """By the namespace of a stopped node."""
        self._draining: list[str] = []
        """The namespaces of the nodes that are about to suspend the task."""

    def fail(self, error: Exception) -> None:
        """The calling node continues to its end, and so releases the locks that other nodes may need."""
        if node := self._runs.current_node:
            self._errors[node.namespace] = error
        if node is None or self._is_idle():
            self._abort(Failed(error))
        else:
            start(self._until_idle()).add_done_callback(lambda _: self._abort(Failed(error)))

    async def drain(self) -> None:
        if (node := self._runs.current_node) is None:
            return
        self._draining.append(node.namespace)
        try:
            await self._until_idle()
        finally:
            self._draining.remove(node.namespace)

    def defer(self, suspend: Callable[[], Awaitable[None]]) -> BaseException:
        """Like drain(), for a node that blocks the loop. It must raise the result, so that the others can finish."""
        stop = Suspended(f"Task '{self._attempt.id}' waits for its budget.")
        if node := self._runs.current_node:
            self._errors[node.namespace] = stop
        start(self._suspend_when_idle(suspend))
        return stop

    async def _suspend_when_idle(self, suspend: Callable[[], Awaitable[None]]) -> None:
        await self._until_idle()
        try:
            await suspend()
            self._abort(Stopping(f"The budget of task '{self._attempt.id}' was raised, so its node runs again."))
        except Suspended as reason:
            self._abort(reason)
        except Exception as error:
            self._abort(Failed(error))

    def require_running(self, node: Node | None) -> None:
        if node and (error := self._errors.get(node.namespace)):
            raise error

    def on_node_end(self, run: Run, node: Node) -> None:
        """Blocks a stopped node until the attempt has ended. If that would block the loop, it stops the outer node."""
        if (error := self._errors.get(node.namespace)) is None:
            return
        if not run.blocks_loop:
            self._attempt.stopped.wait()
        elif outer := self._runs.node_of(run.parent):
            self._errors[outer.namespace] = error
        raise error

    def _abort(self, reason: BaseException) -> None:
        self._attempt.abort(reason)
        self._attempt.stopped.set()

    async def _until_idle(self) -> None:
        deadline = time.monotonic() + MAX_DRAIN
        while not (self._is_idle() or self._attempt.stopped.is_set()) and time.monotonic() < deadline:
            await asyncio.sleep(_POLL)

    def _is_idle(self) -> bool:
        if self._saver is None:
            return True
        waits = [step.variables for step in self.steps.open_steps]
        return self._runs.are_all_in(waits, {*self._errors, *self._draining}) and not self._saver.unsaved
