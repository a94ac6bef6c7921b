"""The mark of work that came from outside the fleet. See docs/guides/untrusted.md."""

import base64
import json
from collections.abc import Mapping
from typing import Any, Literal

from ._transport import request_chain

Guard = Literal["ask", "refuse"]
Mark = Mapping[str, Any]

_MAX_VIA = 8


def passed_on(task: str, mark: Mark) -> Mark:
    """The mark that a task passes on to the readers of its result."""
    via = [*mark.get("via", ()), task]
    if len(via) <= _MAX_VIA:
        return {**mark, "via": via}
    return {**mark, "via": [via[0], *via[2:]], "omitted": mark.get("omitted", 0) + 1}


def chain_header(mark: Mark) -> dict[str, str]:
    """The header that marks a call."""
    counts = (request_chain.get() or "0.0").split(".")[:2]
    return {"muster-chain": ".".join([*counts, base64.urlsafe_b64encode(json.dumps(mark).encode()).decode()])}
