"""The objects of the standard library whose state is not in attributes, and how to read and restore it as a string."""

import io
import itertools
import json
import random
from collections.abc import Callable
from typing import Any, NamedTuple

_MAX_COUNT = 1_000_000


class State(NamedTuple):
    read: Callable[[Any], str]
    restore: Callable[[Any, str], None]


def _advance(counter: itertools.count[Any], state: str) -> None:
    for _ in range(_MAX_COUNT):
        if repr(counter) == state:
            return
        next(counter)
    raise LookupError(state)


def _reseed(generator: random.Random, state: str) -> None:
    version, words, gauss = json.loads(state)
    generator.setstate((version, tuple(words), gauss))


def _contents_of(buffer: io.StringIO | io.BytesIO) -> str:
    if buffer.closed:
        return ""
    contents = buffer.getvalue()
    return f"{buffer.tell()} {contents if isinstance(contents, str) else contents.hex()}"


def _refill(buffer: Any, state: str) -> None:
    if not state:
        buffer.close()
        return
    position, _, contents = state.partition(" ")
    buffer.seek(0)
    buffer.truncate()
    buffer.write(contents if isinstance(buffer, io.StringIO) else bytes.fromhex(contents))
    buffer.seek(int(position))


STATES: dict[type, State] = {
    itertools.count: State(repr, _advance),
    random.Random: State(lambda generator: json.dumps(generator.getstate()), _reseed),
    io.StringIO: State(_contents_of, _refill),
    io.BytesIO: State(_contents_of, _refill),
}
