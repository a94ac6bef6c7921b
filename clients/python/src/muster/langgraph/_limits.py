"""Keeps a graph's step limit and its counts of calls when a task resumes it.

LangGraph starts them again in every invocation. Invariant: they start again only where a program would invoke the graph
without Muster too, which is with an input, with an answer, and after the step limit has stopped it.
"""

from typing import Any

_KEY = "muster_limits"
"""In the metadata of each checkpoint."""
_COUNTS = ("run_model_call_count", "run_tool_call_count")
"""The untracked channels of ModelCallLimitMiddleware and ToolCallLimitMiddleware."""


class Limits:
    """For one run of the root graph. `restart` names the answers or the replay that start the limits again, if any."""

    def __init__(self, restart: str = "") -> None:
        self._restart = restart
        self._entered: set[str] = set()

    def store(self, loop: Any, metadata: dict[str, Any]) -> None:
        channels = {name: loop.channels[name] for name in _COUNTS if name in loop.channels}
        metadata[_KEY] = {
            "restart": self._restart,
            "origin": loop.stop - loop.config["recursion_limit"],
            "counts": {name: channel.get() for name, channel in channels.items() if channel.is_available()},
        }

    def restore(self, loop: Any) -> None:
        # A RetryPolicy invokes a subgraph again without Muster too.
        namespace = "|".join(loop.checkpoint_ns)
        is_first = namespace not in self._entered
        self._entered.add(namespace)
        stored = loop.checkpoint_metadata.get(_KEY)
        if is_first and stored is not None and self._restart in ("", stored["restart"]):
            loop.stop = stored["origin"] + loop.config["recursion_limit"]
            for name in stored["counts"].keys() & loop.channels.keys():
                loop.channels[name].update([stored["counts"][name]])


def is_from_release_0_2(metadata: dict[str, Any]) -> bool:
    return _KEY not in metadata
