"""How the application has started a run. Pydantic AI does not tell its capabilities."""

from collections.abc import Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from pydantic_ai import Agent

_WRITTEN_BY_RUN = ("usage", "conversation", "workspace")


@dataclass(frozen=True)
class Call:
    output_type: object = None
    validators: list[object] = field(default_factory=list)
    wants_only_result: bool = False
    """False if the caller iterates over the run, or has passed an object that the run updates."""

    @classmethod
    def of(cls, agent: Agent[Any, Any], options: Mapping[str, Any], *, is_iterated: bool) -> Call:
        return cls(
            options.get("output_type") or agent.output_type,
            [each.function for each in agent._output_validators],
            not is_iterated and all(options.get(name) is None for name in _WRITTEN_BY_RUN),
        )


current_call: ContextVar[Call] = ContextVar("muster.pydantic_ai.call")
