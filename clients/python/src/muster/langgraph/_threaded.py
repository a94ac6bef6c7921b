"""Runs the nodes that have only synchronous code in threads, since a task invokes its graph asynchronously."""

import inspect
import weakref
from contextlib import suppress
from typing import Any

from langchain_core.runnables import Runnable, RunnableConfig
from langgraph._internal._runnable import RunnableCallable
from langgraph.prebuilt import ToolNode
from langgraph.pregel._read import PregelNode

_MISSING = ("AgentMiddleware.awrap_model_call", "AgentMiddleware.awrap_tool_call")
"""These raise NotImplementedError for a middleware that has only the synchronous method."""

_replacements: weakref.WeakKeyDictionary[PregelNode, PregelNode | None] = weakref.WeakKeyDictionary()


class Threaded(Runnable[Any, Any]):
    """The inherited ainvoke() calls invoke() in a thread."""

    def __init__(self, bound: Runnable[Any, Any]) -> None:
        self.bound = bound

    def invoke(self, input: Any, config: RunnableConfig | None = None, **options: Any) -> Any:
        return self.bound.invoke(input, config, **options)


def threaded(node: PregelNode) -> PregelNode:
    if node not in _replacements:
        _replacements[node] = node.copy({"bound": Threaded(node.bound)}) if _is_synchronous(node.bound) else None
    return _replacements[node] or node


def _is_synchronous(bound: Runnable[Any, Any]) -> bool:
    if isinstance(bound, ToolNode):
        wrapper = bound._awrap_tool_call
        return bound._wrap_tool_call is not None if wrapper is None else _lacks_method(wrapper)
    return isinstance(bound, RunnableCallable) and (bound.afunc is None or _lacks_method(bound.afunc))


def _lacks_method(function: object) -> bool:
    """create_agent() keeps the methods of its middleware only in closures."""
    found = [function]
    for each in found:
        if inspect.ismethod(each) and each.__qualname__ in _MISSING:
            return True
        if inspect.isfunction(each) and str(each.__globals__.get("__name__")).startswith(("langchain", "langsmith")):
            inner = filter(inspect.isroutine, closure_of(each).values())
            found.extend(one for one in inner if not any(one is known for known in found))
    return False


def closure_of(function: Any) -> dict[str, Any]:
    values = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # The variable is not assigned.
            values[name] = cell.cell_contents
    return values
