"""A step that the code has begun in this attempt."""

import asyncio
import contextvars
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from ._listing import Json
from ._step_code import Code


@dataclass
class Step:
    command: Json
    completion: asyncio.Future[Json]
    code: Code | None
    undo: Callable[[Any], Code] | None
    received_before: int
    variables: contextvars.Context = field(default_factory=contextvars.copy_context)
    running: asyncio.Task[None] | None = None
    raised: BaseException | None = None
