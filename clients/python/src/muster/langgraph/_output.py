"""Assigns what a graph emits to the run of a node or of a model, so that readers keep only the runs that counted.

A graph resumes after its finished nodes, so their chunks outlast the attempt. A node that runs again replaces its own.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any

from .._attempt import Attempt
from .._json import dumps
from .._output import Run as OutputRun
from .._output import current_run
from ._link import result_of
from ._runs import Node

_DELAY = 0.05
_MAX_CHUNK = 4000


class GraphOutput:
    """May be used from any thread. `emitted`: the runs of nodes that have chunks from earlier attempts."""

    def __init__(self, attempt: Attempt, emitted: Iterable[str]) -> None:
        self._attempt = attempt
        self._emitted = set(emitted)

    def soon(self, call: Callable[..., object], *args: Any) -> None:
        if not self._attempt.stopped.is_set():
            self._attempt.loop.call_soon_threadsafe(call, *args)

    def begin(self, node: Node) -> None:
        if node.output["id"] in self._emitted:
            self.soon(self._discard, node)

    def end(self, node: Node, *, counts: bool, may_wait: bool) -> None:
        """Waits until the chunks are stored, since the node does not run again once its output is."""
        if "run" not in node.output and node.model_calls == 0:
            return
        self._emitted.add(node.output["id"])
        if not counts:
            self.soon(self._discard, node)
            return
        self.soon(self._attempt.output.end, node.output, "done")
        if may_wait and not self._attempt.stopped.is_set():
            result_of(asyncio.run_coroutine_threadsafe(self._attempt.output.flush(), self._attempt.loop), self._attempt)

    def _discard(self, node: Node) -> None:
        earlier = dict(node.output)
        self._attempt.output.append(earlier, "")
        self._attempt.output.end(earlier, "failed")

    def text_of(self, node: Node, call: str) -> ModelText:
        """Each call is a run of its own, since a node may retry a failed call or fall back to another model."""
        node.model_calls += 1
        # A call within once() is not repeated with its node, so its chunks must outlast the node's.
        within = current_run.get()
        own = {"kind": "node", "name": node.output["name"], "id": f"{node.output['id']}/{call}"}
        return ModelText(self, self._attempt, within or own, is_own=within is None)


class ModelText:
    """The text of one model call. It is collected, because every change between parallel calls costs a request."""

    def __init__(self, owner: GraphOutput, attempt: Attempt, run: OutputRun, *, is_own: bool) -> None:
        self._owner = owner
        self._attempt = attempt
        self._run = run
        self._is_own = is_own
        self._texts: deque[str] = deque()
        self._is_due = False

    def add(self, text: str) -> None:
        for start in range(0, len(text), _MAX_CHUNK):
            self._texts.append(text[start : start + _MAX_CHUNK])
        if self._texts and not self._is_due:
            self._is_due = True
            self._owner.soon(self._attempt.loop.call_later, _DELAY, self._pass_on)

    def end(self, state: str) -> None:
        self._owner.soon(self._pass_on)
        if self._is_own:
            self._owner.soon(self._attempt.output.end, self._run, state)

    def _pass_on(self) -> None:
        self._is_due = False
        while self._texts:
            self._attempt.output.append(self._run, dumps(self._texts.popleft()))
