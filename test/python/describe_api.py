"""Prints the public API of the package as JSON, by qualified name. Private modules and base classes may be renamed.

With arguments, it describes these subpackages instead.
"""

import ast
import dataclasses
import functools
import importlib
import inspect
import json
import re
import sys
import textwrap
from typing import is_typeddict

import muster
import muster.errors

SUBPACKAGES = {name: importlib.import_module(f"muster.{name}") for name in sys.argv[1:]}
# Programs also construct exceptions and the exported dataclasses. They only receive instances of the other classes.
CONSTRUCTED = {"Agent", "Client", "AsyncClient", "MusterSaver", "MusterDurability", "Server", "World", "AsyncWorld"}
# Programs only construct these. Their members are hooks that a framework defines and calls.
PLUGINS = {"MusterSaver", "MusterDurability"}
CLASSES = {
    name: value
    for module in list(sys.modules.values())
    if module.__name__.startswith("muster.")
    for name, value in vars(module).items()
    if inspect.isclass(value) and value.__module__ == module.__name__
}
PROTOCOLS = re.compile("__(a?enter|a?exit|a?iter|await|bool|call|len|getitem)__")
api = {}


def is_own(cls):
    return cls.__module__.startswith("muster.")


def describe_function(name, function):
    signature = inspect.signature(function)
    parameters = {}
    for position, parameter in enumerate((each for each in signature.parameters.values() if each.name != "self"), 1):
        kind = parameter.kind
        if kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            parameters["*args" if kind == parameter.VAR_POSITIONAL else "**kwargs"] = {}
            continue
        facts = {} if parameter.default is parameter.empty else {"default": repr(parameter.default)}
        if kind != parameter.POSITIONAL_ONLY:
            parameters[parameter.name] = facts if kind == parameter.KEYWORD_ONLY else {**facts, "position": position}
        if kind != parameter.KEYWORD_ONLY:
            parameters[f"argument {position}"] = facts
    is_async = inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)
    api[name] = {"async": is_async, "parameters": parameters}
    describe_result(f"{name}()", function)


def describe_result(name, function):
    """Describes the classes that a function returns and that the package does not export."""
    for word in re.findall(r"\w+", str(function.__annotations__.get("return"))):
        if word in CLASSES and word not in exported:
            describe_members(name, CLASSES[word])


def attributes_of(cls):
    """The names that a class declares, or that its methods assign to `self`."""
    yield from vars(cls)
    yield from inspect.get_annotations(cls)
    for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(cls)))):
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value) == "self":
            yield node.attr


def describe_members(name, cls):
    for member in {member for base in filter(is_own, cls.__mro__) for member in attributes_of(base)}:
        if member.startswith("_") and not PROTOCOLS.fullmatch(member):
            continue
        value, path = inspect.getattr_static(cls, member, None), f"{name}.{member}"
        if inspect.isfunction(value):
            describe_function(path, value)
            continue
        api[path] = {"value": value} if isinstance(value, str | int) else {}
        if isinstance(value, functools.cached_property):
            value = property(value.func)
        if isinstance(value, property):
            describe_result(path, value.fget)


def describe_class(name, cls):
    bases = [base.__name__ for base in cls.__mro__[1:] if base.__name__ in exported or base.__module__ == "builtins"]
    api[name] = {"bases": dict.fromkeys(bases, True)}
    if cls.__name__ not in PLUGINS:
        describe_members(name, cls)
    if is_typeddict(cls):
        keys = {key: {"default": "absent"} if key in cls.__optional_keys__ else {} for key in cls.__annotations__}
        api[name]["parameters"] = keys
    is_constructed = cls.__name__ in CONSTRUCTED or issubclass(cls, BaseException) or dataclasses.is_dataclass(cls)
    if is_constructed and inspect.isfunction(cls.__init__):
        describe_function(f"{name}.__init__", cls.__init__)


errors = {name: cls for name, cls in inspect.getmembers(muster.errors, inspect.isclass) if is_own(cls)}
exported = {*muster.__all__, *errors, *(name for package in SUBPACKAGES.values() for name in package.__all__)}
if SUBPACKAGES:
    values = {f"{at}.{name}": getattr(package, name) for at, package in SUBPACKAGES.items() for name in package.__all__}
else:
    values = {name: getattr(muster, name) for name in muster.__all__}
    values |= {f"errors.{name}": cls for name, cls in errors.items()}
for name, value in values.items():
    api[name] = {}
    if inspect.isclass(value):
        describe_class(name, value)
    elif inspect.isfunction(value):
        describe_function(name, value)
print(json.dumps(api, sort_keys=True))
