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
from .._steps import Json
from ..errors import InvalidInput, UnrecordableResult
from ._changed_deps import record_in
from ._containers import Parts, containers_in, parts_of
from ._conversations import Conversations
from ._history import BOOKKEEPING, prompt_changed

_REJECTIONS = (ModelRetry, ToolRetryError, ValidationError)

_within: ContextVar[tuple[object, ...]] = ContextVar("muster.outputs", default=())
"""The outputs whose code is running."""


@dataclass(eq=False)
class Output:
    """One output that the model has proposed."""

    conversations: Conversations
    state: Parts
    """The objects that its code may change. An output that refers to `deps` joins them, which keeps the references."""
    near: list[object]
    place: str
    context: OutputContext
    record: Callable[..., Awaitable[Json]]
    """Stores a result as a bookkeeping step, unless the history has that step. Returns the stored one."""

    async def settle(self, proposed: Any, process: Callable[[Any], Awaitable[Any]]) -> Any:
        alone, with_steps = (f"{BOOKKEEPING}{kind} {self.place}" for kind in ("output", "result"))
        deps = self.conversations.deps
        self.state.pop("output", None)
        if self._has(alone) and (stored := await self._store(alone, {})):
            deps.require_recorded(alone, stored)
            deps.expect(alone, self.state)
            deps.repeat(alone)
            try:
                return self.state.get("output", self._restored(stored))
            except InvalidInput as error:
                if self.context.has_function:
                    raise prompt_changed(alone, str(error)) from error
                return await process(proposed)

        token = _within.set((*_within.get(), self))
        result, rejection = None, None
        try:
            with deps.watching(alone, self.state, is_tool=False) as changed:
                try:
                    result = await process(proposed)
                    if self._refers_to_deps(result):
                        self.state["output"] = result
                except _REJECTIONS as error:
                    rejection = error
        finally:
            _within.reset(token)

        if self._has(with_steps):
            self.state.pop("output", None)
            # Changed classes may no longer fit the record.
            with suppress(InvalidInput):
                if stored := await self._store(with_steps, {}):
                    return self._restored(stored)
        elif not self._has(alone) and (outcome := self._written(proposed, result, rejection)):
            is_repeated = self._has_begun_steps()
            if "lost" in record_in(changed) and self.conversations.steps.attempt.began_at_0_2:
                # report() lets such work continue, so each replay must make these changes by running the code.
                deps.require_recorded(alone, changed)
                is_repeated = True
            stored = await (self._store(with_steps, outcome) if is_repeated else self._store(alone, outcome | changed))
            if stored:
                deps.require_recorded(alone, stored)
                if "is_refused" in stored:
                    return self._restored(stored)
        if rejection is not None:
            raise rejection
        return result

    def _refers_to_deps(self, result: object) -> bool:
        own = self.conversations.deps.read({"deps": self.state["deps"]})
        return any(
            key in own and type(each.value) is not tuple for key, each in containers_in(result, parts_of).items()
        )

    def _has(self, step: str) -> bool:
        return self.conversations.history.has_ended(step)

    def _has_begun_steps(self) -> bool:
        return any(self in step.variables.get(_within, ()) for step in self.conversations.steps.begun.values())

    async def _store(self, step: str, outcome: Json) -> Json | None:
        try:
            return await self.record(step, **outcome)
        except UnrecordableResult:
            if self._must_be_stored:
                raise
            return None

    @property
    def _must_be_stored(self) -> bool:
        """Otherwise a replay computes the output again. A history of defaults 0.2 may lack that of a function."""
        return self.context.has_function and not self.conversations.steps.attempt.began_at_0_2

    def _written(self, proposed: Any, result: Any, rejection: Exception | None) -> Json | None:
        if rejection is not None:
            cause = rejection.__cause__ if isinstance(rejection, ToolRetryError) else None
            return {"rejection": json.dumps(str(cause or rejection))}
        # The model's step has the text.
        if (
            result is proposed
            and isinstance(result, str | None)
            and not (self.context.has_function or self.state["validators"])
        ):
            return None
        try:
            return {"value": json.dumps(encode(result, "The output of the run", near=self.near))}
        except UnrecordableResult as error:
            return {"value": json.dumps(encode_refusal(error)), "is_refused": True} if self._must_be_stored else None

    def _restored(self, stored: Json) -> Any:
        if "rejection" in stored:
            raise ModelRetry(json.loads(stored["rejection"]))
        return decode(json.loads(stored["value"]), "The output of the run", near=self.near)
