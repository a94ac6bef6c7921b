"""Runs the task that compensates for a failed or cancelled workflow. The API decides which steps, and in what order."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any

from ._json import present
from ._loop import unobserved
from ._outcomes import has_returned, outcome_of
from ._step_code import Code, Placeholder
from ._step_errors import recorded_failure
from ._steps import Json, Steps, current
from ._turns import is_refusal
from .errors import LeaseLost, MusterError

_AWAIT = 10
"""How long the code may await something that is not a step."""
_MAX_SKIPS = 100
_RETRY = ["steps", "retry"]


class Compensation(Steps):
    """Replays the code of the workflow, without starting any step, to find its `undo` functions."""

    _awaited: tuple[Json, Code] | None = None
    """The latest call whose outcome the API wants even if the attempt is lost."""

    @property
    def _is_lost(self) -> bool:
        return self.attempt.aborted.done() and isinstance(self.attempt.aborted.result(), LeaseLost)

    async def undo(self, workflow: str, code: Callable[[str, Any], Awaitable[Any]]) -> Json:
        """`code` runs a version of the workflow with an input."""
        current.set(self)
        report: Json = {"workflow": workflow, "versions": self.versions, "outcomes": []}
        try:
            return await self._follow(report, code)
        finally:
            if self._awaited is not None and self._is_lost:
                await asyncio.shield(self._report_late(report, *self._awaited))

    async def _follow(self, report: Json, code: Callable[[str, Any], Awaitable[Any]]) -> Json:
        while "undone" not in (answer := await self._report(report)):
            # The history now has the result of a step that has run again.
            report["outcomes"] = [each for each in report["outcomes"] if not _has_returned_again(each)]
            if replay := answer.get("replay"):
                self.changes.accept({}, replay)
                self.readings.accept({}, replay)
                completions = await self._all_completions(report, replay)
                await self._find_steps(code(replay["version"], replay["input"]), completions, replay["wanted"])
                found = [step.command for step in self.begun.values() if step.undo]
                report["steps"] = [present(name=each["name"], retry=each.get("retry")) for each in found]
            else:
                call = answer["call"]
                await asyncio.sleep(call["after_seconds"])
                outcome = await self._call(call)
                report["outcomes"].append({"action": call["action"], "name": call["name"], "outcome": outcome})
        return {"undone": answer["undone"]}

    async def _report(self, report: Json) -> Json:
        """Leaves out what the API refuses: an invalid retry policy, or a part of the last outcome."""
        while True:
            try:
                return await self.call("undo", {**report, "from": 0})
            except MusterError as error:
                if not is_refusal(error):
                    raise
                paths = [issue["path"] for issue in error.details.get("issues", ())]
                if [report["steps"][int(path[1])].pop("retry", None) for path in paths if path[::2][:2] == _RETRY]:
                    continue
                last = report["outcomes"][-1] if report["outcomes"] else None
                smaller = last and self._instead_of(last["name"], last["outcome"], error)
                if not (last and smaller):
                    raise
                last["outcome"] = smaller

    async def _report_late(self, report: Json, call: Json, code: Code) -> None:
        """After a loss of Redis, the next attempt waits for this report, and does not repeat the `undo`."""
        returned = [{"action": "undo", "name": call["name"], "outcome": {"output": None}}] if code.last.result else []
        with suppress(LeaseLost):  # The API records the outcome before it refuses the attempt.
            await self.attempt.call("undo", {**report, "outcomes": returned}, even_if_ended=True)

    async def _all_completions(self, report: Json, replay: Json) -> list[Json]:
        completions = list(replay["completions"])
        while replay.get("more"):
            replay = (await self.call("undo", {**report, "from": len(completions)})).get("replay", {})
            completions += replay.get("completions", ())
        return completions

    async def _call(self, call: Json) -> Json:
        step = self.begun[call["name"]]
        code = step.code
        try:
            if step.undo and call["action"] == "undo":
                code = step.undo(call.get("output"))
            assert code is not None
            return {"output": await self._run_call(call, code)}
        except Exception as error:
            self.attempt.check()
            return outcome_of(error, code) if code and call["action"] == "run" else recorded_failure(error)

    async def _run_call(self, call: Json, code: Code) -> Any:
        run = code.run(self.attempt, call["idempotency_key"])
        if "grace_seconds" not in call:
            return await run
        self._awaited = call, code
        running = asyncio.create_task(run)
        try:
            return await asyncio.shield(running)
        except asyncio.CancelledError:
            if self._is_lost:
                with unobserved():
                    await asyncio.wait([running], timeout=call["grace_seconds"])
            raise
        finally:
            running.cancel()
            await asyncio.gather(running, return_exceptions=True)

    async def _find_steps(self, code: Awaitable[Any], completions: Sequence[Json], wanted: Sequence[str]) -> None:
        self.attempt.is_replaying = True
        replay = asyncio.create_task(self._own(code))
        placeholder = Placeholder()
        try:
            await asyncio.sleep(0)
            await self.quiescent()
            unreached: dict[str, Json] = {}
            for completion in completions:
                await self._await_step(replay)
                if not await self._deliver(completion):
                    unreached[completion["name"]] = completion
            await self._await_step(replay)
            # The code may be waiting for a step that was added after the workflow had passed it.
            skips = 0
            while self._open and skips < _MAX_SKIPS and not self.begun.keys() >= set(wanted):
                if name := next((name for name in unreached if name in self._open), None):
                    await self._deliver(unreached.pop(name))
                else:
                    skips += 1
                    for name, step in list(self._open.items()):
                        await self._deliver({"name": name, "kind": step.command["kind"], "output": placeholder})
                await self._await_step(replay)
        finally:
            placeholder._is_revoked = True
            replay.cancel()
            self.close()
        # The outcome of the code is already known: the workflow has failed or was cancelled.
        await asyncio.gather(replay, return_exceptions=True)

    async def _await_step(self, replay: asyncio.Task[Any]) -> None:
        if not self._open:
            self._news.clear()
            await self._await_news(_AWAIT, replay)
            await self.quiescent()

    def _start(self) -> None:
        """No step starts."""


def _has_returned_again(call: Json) -> bool:
    return call["action"] == "run" and has_returned(call["outcome"])
