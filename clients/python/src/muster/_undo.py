"""Runs the task that compensates for a failed or cancelled workflow. The API decides which steps, and in what order."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from ._json import present
from ._step_errors import recorded_failure
from ._steps import Json, Steps

_AWAIT = 10
"""How long the code may await something that is not a step."""


class Compensation(Steps):
    """Replays the code of the workflow, without starting any step, to find its `undo` functions."""

    async def undo(self, workflow: str, code: Callable[[str, Any], Awaitable[Any]]) -> Json:
        """`code` runs a version of the workflow with an input."""
        report: Json = {"workflow": workflow, "versions": self.versions, "outcomes": []}
        while "undone" not in (answer := await self.call("undo", report)):
            if replay := answer.get("replay"):
                await self._find_steps(code(replay["version"], replay["input"]), replay["completions"])
                found = [step.command for step in self.begun.values() if step.undo]
                report["steps"] = [present(name=each["name"], retry=each.get("retry")) for each in found]
            else:
                call = answer["call"]
                await asyncio.sleep(call["after_seconds"])
                report["outcomes"].append(
                    {"action": call["action"], "name": call["name"], "outcome": await self._call(call)}
                )
        return {"undone": answer["undone"]}

    async def _call(self, call: Json) -> Json:
        step = self.begun[call["name"]]
        try:
            code = step.undo(call.get("output")) if step.undo and call["action"] == "undo" else step.code
            assert code is not None
            return {"output": await code.run(self.attempt, call["idempotency_key"])}
        except Exception as error:
            self.attempt.check()
            return recorded_failure(error)

    async def _find_steps(self, code: Awaitable[Any], completions: Sequence[Json]) -> None:
        self.attempt.is_replaying = True
        replay = asyncio.create_task(self._own(code))
        try:
            await asyncio.sleep(0)
            await self._quiescent()
            for completion in completions:
                await self._await_step(replay)
                await self._deliver(completion)
            await self._await_step(replay)
        finally:
            replay.cancel()
            self.close()
        # The outcome of the code is already known: the workflow has failed or was cancelled.
        await asyncio.gather(replay, return_exceptions=True)

    async def _await_step(self, replay: "asyncio.Task[Any]") -> None:
        if not self._open:
            self._news.clear()
            await self._await_news(_AWAIT, replay)
            await self._quiescent()

    def _start(self) -> None:
        """No step starts."""
