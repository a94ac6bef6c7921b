"""The usage that a tool adds to its run, by passing `ctx.usage` to another agent. It decides when a limit is reached.

The totals are recorded, since the additions of parallel tools cannot be told apart.
"""

import dataclasses
from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from pydantic_ai.usage import RunUsage


def usage_of(usage: RunUsage) -> dict[str, Any]:
    totals = {name: total for name, total in dataclasses.asdict(usage).items() if total}
    return {name: str(total) if isinstance(total, Decimal) else total for name, total in totals.items()}


def catch_up(usage: RunUsage, recorded: Mapping[str, Any]) -> None:
    """Raises each total to the recorded one."""
    for name, total in recorded.items():
        if name == "details":
            usage.details.update({key: max(count, usage.details.get(key, 0)) for key, count in total.items()})
        else:
            setattr(usage, name, max(getattr(usage, name, 0) or 0, Decimal(total) if name == "cost" else total))
