"""Durable Pydantic AI agents: `Agent(model, capabilities=[MusterDurability()])`.

In a workflow or a handler, each model call and tool call of such an agent is a step. Elsewhere nothing changes.
"""

try:
    from pydantic_ai.durable_exec import DurableOperationBackend as _  # noqa: F401
except ImportError as error:
    raise ImportError(
        "muster.pydantic_ai needs Pydantic AI 2.85 or newer. Next: install Muster with its extra `pydantic-ai`, or "
        "run: pip install 'pydantic-ai-slim>=2.85'"
    ) from error

from . import _ambient, _models  # noqa: F401
from ._durability import MusterDurability, idempotency_key
from ._run import ApprovalTerms

__all__ = ["ApprovalTerms", "MusterDurability", "idempotency_key"]
