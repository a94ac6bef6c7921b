"""Records the calls of ask() as steps in the history of the graph's task.

A node that runs again after a crash, a suspension or an interrupt gets the recorded results. A node that has failed may
have failed because of a result, so its calls get new steps. Results that a node had when it asked a person are final:
LangGraph keeps the answer, which must not apply to other results.
"""

import asyncio
import hashlib
from collections import Counter
from typing import Any

from .._json import dumps
from .._options import TaskOptions
from .._step_code import idempotency_key
from .._steps import Steps
from .._waits import task_command
from ._link import result_of
from ._runs import Node
from ._task_saver import TaskSaver

_FAILURES = "failures"


class Asks:
    def __init__(self, steps: Steps, saver: TaskSaver | None) -> None:
        self._steps = steps
        self._saver = saver
        self._failures: Counter[str] = Counter(saver.notes.get(_FAILURES) if saver else None)
        """By call: how often its node has failed after receiving its result."""

    async def ask(self, node: Node, capability: str, input: object, options: TaskOptions) -> Any:
        within = idempotency_key.get()
        given = dumps([capability, input, within], f"The input of '{capability}'")
        digest = hashlib.sha256(given.encode()).hexdigest()[:24]
        node.asks[digest] += 1
        call = f"#graph ask:{node.task_id}/{digest}/{node.asks[digest]}"
        name = f"{call}/{self._failures[call]}"
        # A call within once() is not made again, so it has no position among those of the node.
        if within is None:
            name = self._final_step(node, capability, call) or name
            node.called.append((capability, name))
        completion = await self._steps.begin(task_command(name, node.name[:64], capability, input, options))
        node.received.add(name)
        return self._steps.output_of(completion)

    def _final_step(self, node: Node, capability: str, call: str) -> str | None:
        """The call's own step, or else the one at its position: an input may vary between runs, as a timestamp does."""
        final = self._final(node)
        own = [step for step in final if _call_of(step[1]) == call]
        candidates = [step for step in own or final[len(node.called) :][:1] if step not in node.called]
        return next((name for asked, name in candidates if asked == capability), None)

    def _final(self, node: Node) -> list[tuple[str, str]]:
        return list(self._saver.notes.get(f"final {node.task_id}", ())) if self._saver else []

    def on_question(self, node: Node) -> None:
        """Blocks."""
        final = [step for step in node.called if step[1] in node.received]
        if self._saver is not None and len(final) > len(self._final(node)):
            result_of(self._saver.note(f"final {node.task_id}", final), self._steps.attempt)

    def on_failure(self, node: Node) -> None:
        self._failures.update(map(_call_of, node.received - {name for _, name in self._final(node)}))

    async def on_attempt_failed(self) -> None:
        """Until now, a suspended graph repeats its failures from their results, and so counts its retries again."""
        if self._saver is not None and self._failures:
            await asyncio.wrap_future(self._saver.note(_FAILURES, dict(self._failures)))


def _call_of(step: str) -> str:
    return step.rpartition("/")[0]
