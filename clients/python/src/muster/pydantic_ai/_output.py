"""Records the output of a run, so that generated defaults, validators and output functions decide only once.

They run as workflow code, because an output function may hand over to another durable agent. Their outcome is then
recorded: as 'check output …' if they began no step, which lets a replay skip them, and otherwise as 'check result …'.
"""

import json
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from pydantic import ValidationError
from pydantic_ai.exceptions import ModelRetry, ToolRetryError
from pydantic_ai.output import OutputContext

from .._codec import decode, encode, encode_refusal
from .._steps import Json, Steps
from ..errors import InvalidInput, UnrecordableResult
from ._changed_deps import ChangedDeps
from ._history import BOOKKEEPING, History

_REJECTIONS = (ModelRetry, ToolRetryError, ValidationError)

_within: ContextVar[tuple[object, ...]] = ContextVar("muster.outputs", default=())
"""The outputs whose code is running."""


@dataclass(eq=False)
class Output:
    """One output that the model has proposed."""

    steps: Steps
    history: History
    deps: ChangedDeps
    place: str
    context: OutputContext
    record: Callable[[str, Json], Awaitable[Json | None]]
    """Stores a result as a bookkeeping step, unless the history has that step. Returns the stored one."""

    async def settle(self, proposed: Any, process: Callable[[Any], Awaitable[Any]]) -> Any:
        alone, with_steps = (f"{BOOKKEEPING}{kind} {self.place}" for kind in ("output", "result"))
        may_skip = self.steps.attempt.has_default("records_whole_runs")
        if may_skip and self._has(alone) and (stored := await self._store(alone, {})):
            self.deps.repeat(stored.get("deps"))
            return self._restored(stored)

        token = _within.set((*_within.get(), self))
        result, rejection = None, None
        try:
            with self.deps.watching(alone, is_repeated=not may_skip) as changed:
                try:
                    result = await process(proposed)
                except _REJECTIONS as error:
                    rejection = error
        finally:
            _within.reset(token)

        recorded = next(filter(self._has, (alone, with_steps)), None)
        if recorded is not None:
            # Changed classes may no longer fit the record.
            with suppress(InvalidInput):
                if stored := await self._store(recorded, {}):
                    return self._restored(stored)
        elif outcome := self._written(proposed, result, rejection):
            stored = await self._store(with_steps if self._has_begun_steps() else alone, {**outcome, **changed})
            if stored:
                self.deps.require_recorded(stored.get("deps"))
                if "is_refused" in stored:
                    return self._restored(stored)
        if rejection is not None:
            raise rejection
        return result

    def _has(self, step: str) -> bool:
        return bool(self.history.steps.get(step, {}).get("has_ended"))

    def _has_begun_steps(self) -> bool:
        return any(self in step.variables.get(_within, ()) for step in self.steps.begun.values())

    async def _store(self, step: str, outcome: Json) -> Json | None:
        try:
            return await self.record(step, outcome)
        except UnrecordableResult:
            if self._must_be_stored:
                raise
            return None

    @property
    def _must_be_stored(self) -> bool:
        """Otherwise a replay computes the output again."""
        return self.context.has_function and self.steps.attempt.has_default("records_whole_runs")

    def _written(self, proposed: Any, result: Any, rejection: Exception | None) -> Json | None:
        if rejection is not None:
            cause = rejection.__cause__ if isinstance(rejection, ToolRetryError) else None
            return {"rejection": json.dumps(str(cause or rejection))}
        # The model's step has the text.
        if result is proposed and isinstance(result, str | None) and not self.context.has_function:
            return None
        try:
            return {"value": json.dumps(encode(result, "The output of the run", near=[self.context.output_type]))}
        except UnrecordableResult as error:
            return {"value": json.dumps(encode_refusal(error)), "is_refused": True} if self._must_be_stored else None

    def _restored(self, stored: Json) -> Any:
        if "rejection" in stored:
            raise ModelRetry(json.loads(stored["rejection"]))
        return decode(json.loads(stored["value"]), "The output of the run", near=[self.context.output_type])
