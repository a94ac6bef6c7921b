"""Names classes in the history, and finds them again among those that the process has loaded. Never imports."""

import dataclasses
import functools
import inspect
import sys
import types
from collections.abc import Iterable, Iterator
from typing import Any, get_args, get_origin

from ._hints import closure_of, field_hints, hints_of, is_typed_dict, options_of

LOCAL = "<locals>."
_MAIN = ("__main__", "__mp_main__")


def imported(module: str, name: str) -> Any:
    """None if it is not loaded. Avoids getattr(), which makes lazy modules import."""
    found: Any = sys.modules.get(module)
    for part in name.split("."):
        found = vars(found).get(part) if issubclass(type(found), types.ModuleType | type) else None
    return found


def name_of(kind: type) -> str:
    """'module:Name'. The name of a class that its module does not have contains LOCAL."""
    name = kind.__qualname__
    is_dynamic = LOCAL not in name and imported(kind.__module__, name) is not kind
    return f"{kind.__module__}:{LOCAL if is_dynamic else ''}{name}"


def is_model(kind: type) -> bool:
    base = imported("pydantic.main", "BaseModel")
    return base is not None and issubclass(kind, base)


def fields_of(kind: type) -> list[str] | None:
    """None unless the class is a Pydantic model, a dataclass or a named tuple."""
    if is_model(kind):
        return list(kind.model_fields)  # type: ignore[attr-defined]
    if dataclasses.is_dataclass(kind):
        return [field.name for field in dataclasses.fields(kind)]
    return list(kind._fields) if issubclass(kind, tuple) and hasattr(kind, "_fields") else None


def bare(kind: Any, *args: Any) -> Any:
    """An instance that is created without the constructor, validators or other Python code of its class."""
    if hasattr(kind, "__del__"):
        raise TypeError(f"{kind.__name__} has a finalizer")
    creators = (vars(base).get("__new__") for base in kind.__mro__)
    return next(each for each in creators if isinstance(each, types.BuiltinFunctionType))(kind, *args)


def attributes_of(value: Any) -> dict[str, Any]:
    """The contents of __dict__ and of the slots."""
    found = dict(getattr(value, "__dict__", {}))
    found.pop("__orig_class__", None)
    for name, slot in _slots(value.__class__).items():
        try:
            held = slot.__get__(value)
        except AttributeError:
            continue
        # A built-in class reads an empty slot as None, but treats a None that was assigned as a value.
        if held is not None or slot.__objclass__.__module__ != "builtins":
            found[name] = held
    return found


def set_attributes(value: Any, attributes: dict[str, Any]) -> None:
    """Bypasses __setattr__ and properties."""
    slots = _slots(value.__class__)
    for name, held in attributes.items():
        if name in slots:
            slots[name].__set__(value, held)
        else:
            vars(value)[name] = held


@functools.lru_cache(maxsize=1024)
def _slots(kind: type) -> dict[str, Any]:
    members = (member for base in reversed(kind.__mro__) for member in vars(base).items())
    return {name: slot for name, slot in members if isinstance(slot, types.MemberDescriptorType) and name[:2] != "__"}


class Classes:
    """Finds a class in its module, or else among the classes that `roots` refer to.

    The roots are the annotation, the function and the arguments of a step. They lead to the classes that a run of the
    workflow has defined for itself, and to those that a deployment has moved.
    """

    def __init__(self, *roots: object) -> None:
        self._roots = list(roots)
        self._near: dict[type, None] | None = None

    def find(self, name: str, fields: Iterable[str] = ()) -> type | None:
        """A class that has moved must still have the `fields`."""
        module, _, qualified = name.partition(":")
        if isinstance(found := imported(module, qualified), type):
            return found
        if self._near is None:
            self._near = dict.fromkeys(classes_in(self._roots))
        matches = [kind for kind in self._near if name_of(kind) == name]
        if not matches:
            candidates = [*self._near, *self._run_as_script(module, qualified)]
            short = qualified.rpartition(".")[2]
            matches = [
                kind for kind in candidates if kind.__name__ == short and set(fields) <= set(fields_of(kind) or ())
            ]
        return matches[0] if len(set(matches)) == 1 else None

    def include(self, kind: type) -> None:
        """The annotations of a class lead to the classes of its fields."""
        if not any(root is kind for root in self._roots):
            self._roots.append(kind)
            self._near = None

    def _run_as_script(self, module: str, name: str) -> list[type]:
        """One process may run a file as a script, and another import it."""
        homes = {root.__module__ for root in self._roots if inspect.isroutine(root)}
        found = [imported(home, name) for home in homes if module in _MAIN]
        script = getattr(sys.modules.get("__main__"), "__file__", None) or ""
        if inspect.getmodulename(script) == module.rpartition(".")[2]:
            found.append(imported("__main__", name))
        return [kind for kind in found if isinstance(kind, type)]


def classes_in(roots: list[object], *, is_shallow: bool = False) -> Iterator[type]:
    """The classes that annotations, functions and values refer to, and unless `is_shallow`, those of their fields."""
    pending: list[Any] = list(roots)
    homes = {root.__module__ for root in roots if inspect.isroutine(root)}
    seen: dict[int, object] = {}
    while pending:
        if id(each := pending.pop()) in seen:
            continue
        seen[id(each)] = each
        if isinstance(each, functools.partial):
            homes.add(getattr(each.func, "__module__", ""))
            pending += [each.func, *each.args, *each.keywords.values()]
        elif isinstance(each, types.MethodType):
            pending += [each.__func__, each.__self__]
        elif isinstance(each, types.FunctionType):
            pending += [*hints_of(each).values(), *closure_of(each).values(), *(each.__defaults__ or ())]
            if each.__module__ in homes:
                pending += [each.__globals__.get(name) for name in _names_in(each.__code__)]
        elif get_origin(each) is not None or type(each).__name__ in ("TypeAliasType", "NewType"):
            pending += [part for option in options_of(each) for part in (option, get_origin(option), *get_args(option))]
        elif isinstance(each, type):
            yield each
            if is_shallow:
                continue
            generic = getattr(each, "__pydantic_generic_metadata__", {})
            pending += [generic.get("origin"), *generic.get("args", ())]
            if fields_of(each) is not None or is_typed_dict(each):
                pending += field_hints(each).values()
            if LOCAL in each.__qualname__:
                pending += [*type.__subclasses__(each), *vars(each).values()]
        else:
            pending.append(type(each))


def _names_in(code: types.CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _names_in(constant)
