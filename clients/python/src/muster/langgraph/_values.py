"""The stored form of a graph's values: the JSON of Muster's codec, in pieces that are named by their content.

A piece ends where its own last characters say so. A value that grows or changes in one place therefore keeps its other
pieces, and these are not sent again.
"""

import base64
import hashlib
import json
import zlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from langgraph.types import Send

from .._codec import decode, encode
from .._standard_types import Form, add_form
from ..errors import MusterError

Layout = str | list[str]
"""A short value itself, or else the names of its pieces."""

_MAX_INLINE = 64
_MIN_PIECE, _MAX_PIECE = 2048, 16_384
_WINDOW, _ODDS = 32, 32
_MAX_BYTES = 32 * 1024 * 1024

add_form(
    Form(Send, lambda send: [send.node, send.arg, send.timeout], lambda it: Send(it[0], it[1], timeout=it[2])),
)


class Values:
    """`near`: the types and functions that lead to classes which are not at the top of a module."""

    def __init__(self, near: Sequence[object] = ()) -> None:
        self._near = near

    def dumps(self, value: Any, what: str) -> str:
        text = json.dumps(encode(value, what, near=self._near), separators=(",", ":"))
        if len(text) > _MAX_BYTES:
            raise MusterError(
                f"{what} has {len(text)} bytes, and the limit is {_MAX_BYTES}. "
                "Next: store the data as an artifact or elsewhere, and keep a reference in the state.",
                code="PAYLOAD_TOO_LARGE",
            )
        return text

    def loads(self, text: str, what: str) -> Any:
        return decode(json.loads(text), what, near=self._near)


def split(text: str, pieces: dict[str, str]) -> Layout:
    """Adds the pieces of the text to `pieces`."""
    if len(text) <= _MAX_INLINE:
        return text
    names = []
    for piece in _pieces_of(text.encode("ascii")):
        names.append(base64.urlsafe_b64encode(hashlib.sha256(piece).digest()[:15]).decode())
        pieces[names[-1]] = piece.decode()
    return names


def join(layout: Layout, pieces: Mapping[str, str], what: str) -> str:
    if isinstance(layout, str):
        return layout
    if not all(name in pieces for name in layout):
        raise MusterError(
            f"{what} is incomplete, because its thread was deleted while the graph was running. "
            "Next: delete the thread, and start again.",
            code="INVALID_INPUT",
        )
    return "".join(pieces[name] for name in layout)


def _pieces_of(data: bytes) -> Iterator[bytes]:
    start = 0
    while start < len(data):
        limit = start + _MAX_PIECE
        end = data.find(b",", start + _MIN_PIECE, limit)
        while end >= 0 and zlib.crc32(data[end - _WINDOW : end]) % _ODDS:
            end = data.find(b",", end + 1, limit)
        end = limit if end < 0 else end
        yield data[start:end]
        start = end
