"""A digest of the code that leads a node to its questions.

Only by running a node can Muster learn whether it still asks, and by then it may have done what a person has refused.
An equal digest shows beforehand that it will ask. The digest covers the program's bytecode up to the last interrupt().
If a branch can skip a question, it also covers the functions, constants and settings to which that code refers.
"""

import dataclasses
import dis
import functools
import hashlib
import inspect
import os
import sysconfig
from collections.abc import Iterable, Mapping, Sequence
from datetime import date, timedelta
from enum import Enum, IntEnum
from numbers import Number
from types import CodeType
from typing import Any, NamedTuple

from langchain_core.runnables import Runnable
from langchain_core.tools import BaseTool
from langgraph._internal._constants import CONFIG_KEY_RUNTIME
from langgraph.prebuilt import ToolNode
from langgraph.pregel import Pregel
from langgraph.types import PregelExecutableTask, interrupt
from pydantic import BaseModel

from ._runs import TOOL_CALL
from ._threaded import closure_of

_FRAMEWORKS = ("langgraph", "langchain", "langsmith", "deepagents", "muster")
_LIBRARIES = tuple(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib"))
_SCALARS = (str, bytes, Number, Enum, date, timedelta, slice, type(None))
_WRAPPED = ("func", "afunc", "coroutine", "bound", "runnable")
"""The attributes in which LangChain's runnables and tools keep their code."""
_MAX_DEPTH = 12
_UNKNOWN = object()


class _Asks(IntEnum):
    NEVER = 0
    ALWAYS = 1
    SOMETIMES = 2


class _Part(NamedTuple):
    text: str = ""
    asks: _Asks = _Asks.NEVER


def fingerprint(task: PregelExecutableTask) -> str:
    return _Reader(task).read(getattr(task.proc, "steps", [task.proc])[0], 0).text


def _joined(parts: Iterable[_Part]) -> _Part:
    kept = list(parts)
    digest = hashlib.sha256(repr([part.text for part in kept if part.text]).encode()).hexdigest()[:24]
    return _Part(digest, max((part.asks for part in kept), default=_Asks.NEVER))


class _Reader:
    def __init__(self, task: PregelExecutableTask) -> None:
        self._input = task.input[0][0] if TOOL_CALL in task.name else task.input
        self._arguments = {"config": task.config, "runtime": task.config["configurable"].get(CONFIG_KEY_RUNTIME)}
        self._packages: set[str] = set()
        """Those of the node's own functions, which may be installed like a library."""
        self._functions: dict[tuple[int, int], _Part] = {}

    def read(self, value: Any, depth: int, *, is_constant: bool = False) -> _Part:
        """`depth` counts the program's functions. Other containers than constants may change while a program runs."""
        if value is interrupt:
            return _Part("interrupt", _Asks.ALWAYS)
        if isinstance(value, _SCALARS):
            return _Part(repr(value))
        if isinstance(value, frozenset) or (is_constant and isinstance(value, set)):
            return _joined(sorted(self.read(each, depth) for each in value))
        if isinstance(value, frozendict) or (is_constant and isinstance(value, dict)):
            return _joined(self.read(each, depth) for each in value.items())
        if isinstance(value, tuple) or (is_constant and isinstance(value, list)):
            return _joined(self.read(each, depth) for each in value)
        if isinstance(value, Pregel):
            return _Part("graph", _Asks.SOMETIMES)
        if inspect.isfunction(value) or inspect.ismethod(value):
            return self._function(getattr(value, "__func__", value), getattr(value, "__self__", _UNKNOWN), depth)
        return _joined(self.read(each, depth) for each in self._parts_of(value))

    def _parts_of(self, value: Any) -> list[Any]:
        if isinstance(value, functools.partial):
            return [value.func, *value.args, *value.keywords.values()]
        if isinstance(value, ToolNode):
            return [value._wrap_tool_call, value._awrap_tool_call, *self._tools_of(value)]
        fields = inspect.getattr_static(value, "__dict__", None) and getattr(value, "__dict__", None)
        if isinstance(value, type) or not isinstance(fields, dict):
            return []
        if isinstance(value, Runnable) or "__wrapped__" in fields:
            methods = [value._run, value._arun] if isinstance(value, BaseTool) else []
            return [*(fields[name] for name in (*_WRAPPED, "__wrapped__") if name in fields), *methods]
        if callable(value):
            return [value.__call__] if inspect.ismethod(value.__call__) else []
        is_record = dataclasses.is_dataclass(value) or isinstance(value, BaseModel)
        return [each for each in fields.values() if is_record and isinstance(each, _SCALARS)]

    def _tools_of(self, node: ToolNode) -> list[Any]:
        try:
            names = {call["name"] for call in node._parse_input(self._input)[0]}
        except ValueError, LookupError:  # A function passes it another input.
            names = set(node.tools_by_name)
        return [node.tools_by_name.get(name) for name in sorted(names)]

    def _function(self, function: Any, owner: object, depth: int) -> _Part:
        key = (id(function), id(owner))
        if key in self._functions or depth > _MAX_DEPTH or not inspect.isfunction(function):
            return self._functions.get(key, _Part())
        self._functions[key] = _Part()
        package = str(function.__globals__.get("__name__")).partition(".")[0]
        closure = closure_of(function)
        if package.startswith(_FRAMEWORKS):
            part = _joined(
                self.read(each, depth) for each in closure.values() if callable(each) or type(each) is ToolNode
            )
        elif depth == 0 or package in self._packages or not function.__code__.co_filename.startswith(_LIBRARIES):
            self._packages.add(package)
            code = function.__code__
            bound = {code.co_varnames[0]: owner} if owner is not _UNKNOWN and code.co_argcount else {}
            defaults = dict(
                zip(code.co_varnames[: code.co_argcount][::-1], (function.__defaults__ or ())[::-1], strict=False)
            )
            local = {**defaults, **(function.__kwdefaults__ or {}), **self._arguments, **bound, **closure}
            part = self._code(code, function.__globals__, local, depth + 1)
        else:
            part = self.read(vars(function).get("__wrapped__"), depth)
        self._functions[key] = part
        return part

    def _code(self, code: CodeType, shared: Mapping[str, Any], local: Mapping[str, Any], depth: int) -> _Part:
        steps = list(dis.get_instructions(code))
        values = _loaded_by(steps, shared, local)
        parts = [
            self._code(value, shared, local, depth)
            if isinstance(value, CodeType)
            else self.read(value, depth, is_constant=str(step.argval).isupper())
            for step, value in zip(steps, values, strict=True)
        ]
        index = {step.offset: number for number, step in enumerate(steps)}
        jumps = {number: index[step.argval] for number, step in enumerate(steps) if step.opcode in dis.hasjrel}
        asking = [number for number, part in enumerate(parts) if part.asks]
        # It is unknown when a nested function is called, and which arguments make a function ask.
        is_located = bool(asking) and all(
            parts[number].asks is _Asks.ALWAYS and not isinstance(steps[number].argval, CodeType) for number in asking
        )
        end = asking[-1] + 1 if is_located else len(steps)
        for source, target in jumps.items():
            end = source + 1 if target < end <= source else end
        is_certain = (
            is_located
            and not any(step.opname.startswith("RETURN_") and "GEN" not in step.opname for step in steps[:end])
            and not any(source < number < target for source, target in jumps.items() for number in asking)
        )
        read = []
        for number, (step, part) in enumerate(zip(steps[:end], parts, strict=False)):
            operand = min(jumps[number], end) if number in jumps else step.argval
            if step.opname == "CONVERT_VALUE":
                operand = step.arg
            is_named = isinstance(operand, _SCALARS)
            is_needed = not is_certain or part.asks or values[number] is step.argval
            read.append(_Part(f"{step.opname} {is_named and operand!r} {is_needed and part.text}"))
        return _Part(_joined(read).text, _Asks.ALWAYS if is_certain else _Asks.SOMETIMES if asking else _Asks.NEVER)


def _loaded_by(steps: Sequence[dis.Instruction], shared: Mapping[str, Any], local: Mapping[str, Any]) -> list[Any]:
    """The value that each instruction loads, if it is known. Of `a.b["c"]`, only the last instruction has one."""
    assigned = {step.argval for step in steps if step.opname in ("STORE_GLOBAL", "STORE_DEREF", "STORE_ATTR")}
    values: list[Any] = []
    for number, step in enumerate(steps):
        kind, name, before = step.opname, step.argval, values[-1] if values else _UNKNOWN
        value = _UNKNOWN
        if kind in ("LOAD_CONST", "LOAD_COMMON_CONSTANT", "LOAD_SMALL_INT"):
            value = name
            if isinstance(name, str) and (isinstance(before, Mapping) or before is os.getenv):
                is_assigned = steps[number + 1].opname in ("COPY", "STORE_SUBSCR")
                entries: Any = os.environ if before is os.getenv else before
                values[-1], value = _UNKNOWN, _UNKNOWN if is_assigned else entries.get(name)
        elif kind == "BINARY_OP" and isinstance(before, Mapping):
            values[-1], value = _UNKNOWN, before
        elif not kind.startswith("LOAD_") or name in assigned:
            pass
        elif name == "interrupt":
            value = interrupt
        elif kind == "LOAD_ATTR":
            is_lookup = name == "get" and isinstance(before, Mapping)
            if not (is_lookup and str(steps[number - 1].argval).isupper()):
                values[-1] = _UNKNOWN
            value = before if is_lookup else _attribute(before, name)
        else:
            known = shared if kind == "LOAD_GLOBAL" else local
            value = known.get(name[-1] if isinstance(name, tuple) else name, _UNKNOWN)
        values.append(value)
    return values


def _attribute(owner: Any, name: str) -> Any:
    """Runs none of the program's code."""
    if owner is _UNKNOWN or isinstance(owner, Pregel):
        return owner
    value = inspect.getattr_static(owner, name, _UNKNOWN)
    if inspect.ismemberdescriptor(value) and not isinstance(owner, type):
        return getattr(owner, name, _UNKNOWN)
    function: Any = value.fget if isinstance(value, property) else getattr(value, "__func__", value)
    is_method = inspect.isfunction(function) and inspect.getattr_static(type(owner), name, None) is value
    if isinstance(owner, Runnable) and is_method:
        return owner
    return function.__get__(owner) if is_method and not isinstance(value, staticmethod) else function
