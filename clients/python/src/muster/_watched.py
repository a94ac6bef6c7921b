"""Tells a check when the code reads a field that the recorded result of a step lacks, or copies the result.

src/integrations/changes/watched-result.ts does the same for TypeScript.
"""

import sys
from collections.abc import Callable
from pathlib import Path
from types import FrameType
from typing import Any

OnRead = Callable[[str | None], None]
"""Receives a missing path such as 'items[].usd', or None for a copy, whose reads are invisible."""

_OWN_CODE = str(Path(__file__).parent)


def watched(value: Any, on_read: OnRead, path: str = "") -> Any:
    if type(value) is list:
        return [watched(item, on_read, f"{path}[]") for item in value]
    return _Watched(value, on_read, f"{path}." if path else "") if type(value) is dict else value


def _copying(method: Any) -> Any:
    def call(self: _Watched, *args: Any) -> Any:
        frame: FrameType | None = sys._getframe(1)
        while frame and frame.f_globals.get("__name__", "").partition(".")[0] in sys.stdlib_module_names:
            frame = frame.f_back
        # Muster copies inputs and states, which are compared or recorded.
        if not (frame and frame.f_code.co_filename.startswith(_OWN_CODE)):
            self.on_read(None)
        return method(self, *args)

    return call


class _Watched(dict[Any, Any]):
    def __init__(self, fields: dict[Any, Any], on_read: OnRead, prefix: str) -> None:
        super().__init__({name: watched(each, on_read, f"{prefix}{name}") for name, each in fields.items()})
        self.on_read = on_read
        self._prefix = prefix

    def get(self, name: Any, default: Any = None) -> Any:
        if name not in self:
            self.on_read(f"{self._prefix}{name}"[:1000])
        return super().get(name, default)

    # Without an __iter__ of its own, `**` would not call keys().
    __iter__ = _copying(dict.__iter__)
    keys = _copying(dict.keys)
    items = _copying(dict.items)
    __reduce_ex__ = _copying(lambda self, _: (dict, (dict(dict.items(self)),)))
