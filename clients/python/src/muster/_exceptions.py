"""Takes exceptions apart, and puts them together without running their constructors."""

import contextlib
import functools
from collections.abc import Callable, Iterator
from typing import Any

from ._classes import LOCAL, Classes, attributes_of, bare, imported, name_of, set_attributes
from ._failure import members_of, message_of
from .errors import UnrecordableResult

Parts = dict[str, Any]

_HTTP_CLIENTS = ("httpx", "httpx2")
_DROPPED_HEADERS = ("set-cookie", "content-encoding")


def class_names(error: BaseException) -> list[list[str]]:
    return [name_of(base).split(":", 1) for base in type(error).__mro__[:-1]]


def take_apart(error: BaseException, is_storable: Callable[[Any], bool]) -> Parts:
    """Omits what cannot be stored, since the failure must be recorded regardless."""
    kind, message = type(error), message_of(error)
    parts: Parts = {"classes": class_names(error)}
    attributes = attributes_of(error)
    if kind is imported("pydantic_core", "ValidationError"):
        parts["validation"] = _validation_of(error, is_storable)
    if isinstance(error, UnrecordableResult):
        attributes.pop("partial", None)
    if isinstance(error, AttributeError):
        attributes.pop("obj", None)
    if isinstance(error, BaseExceptionGroup):
        members = [member for member in members_of(error) if is_storable(member)]
        parts["group"] = [attributes.pop("message", message), members]
        attributes.pop("exceptions", None)
    else:
        parts["args"] = list(error.args) if is_storable(error.args) else [message]
    parts["attributes"] = {name: held for name, held in attributes.items() if is_storable(held)}
    if error.__cause__ is not None and is_storable(error.__cause__):
        parts["cause"] = error.__cause__
    return {"args": [message], **parts, "message": message}


def put_together(parts: Parts, classes: Classes) -> BaseException | None:
    """If the class is not loaded, or needs an omitted attribute, a subclass of the loaded classes stands in for it."""
    names = parts.get("classes", ())
    found = [_find(names[index:], classes) for index in range(len(names))]
    loaded: list[Any] = [kind for kind in found if isinstance(kind, type) and issubclass(kind, BaseException)]
    attempts: list[Callable[[], type]] = [lambda: loaded[0]] if loaded and loaded[0] is found[0] else []
    attempts += [functools.partial(_stand_in, *names[0], tuple(loaded[index:])) for index in range(len(loaded))]
    for attempt in attempts:
        with contextlib.suppress(Exception):
            error = _instance(attempt(), parts)
            str(error)
            return error
    return None


def _instance(kind: Any, parts: Parts) -> BaseException:
    error: BaseException
    if "validation" in parts and kind is imported("pydantic_core", "ValidationError"):
        error = _validation_error(kind, **parts["validation"])
    else:
        error = bare(kind, *parts.get("group", ()))
        set_attributes(error, parts["attributes"])
    BaseException.__setattr__(error, "args", tuple(parts.get("group") or parts["args"]))
    if issubclass(kind, _StandIn):
        vars(error)["_muster_message"] = parts.get("message") or BaseException.__str__(error)
    BaseException.__setattr__(error, "__cause__", parts.get("cause"))
    return error


class _StandIn:
    def __str__(self) -> str:
        return str(vars(self)["_muster_message"])


@functools.lru_cache(maxsize=256)
def _stand_in(module: str, name: str, bases: tuple[type, ...]) -> type:
    return type(name.rpartition(".")[2], (_StandIn, *bases), {"__module__": module, "__qualname__": name})


def _find(names: list[list[str]], classes: Classes) -> type | None:
    """`names`: the class, and those that follow it in the order of its bases."""
    module, name = names[0]
    if (found := classes.find(f"{module}:{name}")) is not None:
        # Unrelated exceptions often share a name, so one that has moved must have kept its bases too.
        has_bases = {base.__name__ for base in found.__mro__[:-1]} <= {each.rpartition(".")[2] for _, each in names}
        return found if has_bases or found is imported(module, name) else None
    if LOCAL not in name:
        return None
    matches = {kind for kind in _subclasses(BaseException) if name_of(kind) == f"{module}:{name}"}
    return matches.pop() if len(matches) == 1 else None


def _subclasses(kind: type) -> Iterator[type]:
    each: type
    for each in type.__subclasses__(kind):
        if not issubclass(each, _StandIn):
            yield each
            yield from _subclasses(each)


def _validation_of(error: Any, is_storable: Callable[[Any], bool]) -> Parts:
    hides_input = "input_value=" not in str(error)
    lines = []
    for line in error.errors(include_url=False):
        given = None if hides_input else line.pop("input")
        line["input"] = None
        if is_storable(line) or (line.pop("ctx", None) and is_storable(line)):
            lines.append({**line, "input": given if is_storable(given) else f"<{type(given).__name__}>"})
    return {"title": error.title, "lines": lines, "hides_input": hides_input}


def _validation_error(kind: Any, title: str, lines: list[Parts], hides_input: bool) -> BaseException:
    def details(line: Parts) -> Parts:
        # Pydantic words the errors of its own types, and adds their URLs.
        with contextlib.suppress(KeyError, TypeError):
            if kind.from_exception_data(title, [line], source).errors()[0]["msg"] == line["msg"]:
                return line
        custom = imported("pydantic_core", "PydanticCustomError")
        return {**line, "type": custom(line["type"], line["msg"], line.get("ctx"))}

    candidates = []
    for source in ("python", "json"):
        candidates.append((source, [details(line) for line in lines]))
    source, best = max(candidates, key=lambda each: sum(isinstance(line["type"], str) for line in each[1]))
    error: BaseException = kind.from_exception_data(title, best, source, hides_input)
    return error


def http_message(value: Any, is_storable: Callable[[Any], bool]) -> Parts | None:
    """A request or response of httpx in an exception. Omits what may hold credentials."""
    for client in _HTTP_CLIENTS:
        if type(value) is imported(client, "Request"):
            return {"client": client, "method": value.method, "url": str(value.url.copy_with(userinfo=b"", query=None))}
        if type(value) is imported(client, "Response"):
            headers = [list(each) for each in value.headers.multi_items() if each[0] not in _DROPPED_HEADERS]
            parts = {"client": client, "status": value.status_code, "headers": headers}
            with contextlib.suppress(RuntimeError):  # It has no request.
                parts["request"] = value.request
            with contextlib.suppress(RuntimeError):  # Its body has not been read.
                if is_storable(value.content):
                    parts["content"] = value.content
            return parts
    return None


def restored_http_message(parts: Parts) -> Any:
    """None if the client is not loaded, in which case the class of the exception is not either."""
    client = parts["client"]
    if client not in _HTTP_CLIENTS or imported(client, "Request") is None:
        return None
    if "method" in parts:
        return imported(client, "Request")(parts["method"], parts["url"])
    stream = imported(client, "ByteStream")(parts.get("content", b""))
    headers = [(name.encode(), value.encode()) for name, value in parts["headers"]]
    response = imported(client, "Response")(
        parts["status"], headers=headers, stream=stream, request=parts.get("request")
    )
    # Reading a body that was not stored then raises.
    response.read() if "content" in parts else response.close()
    return response
