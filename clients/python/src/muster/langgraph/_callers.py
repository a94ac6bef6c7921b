"""Gives each task and subgraph of a node the number that it had when the graph asked a question.

LangGraph numbers them in the order of their calls, and finds their results and answers by that number. Concurrent code
may call them in another order when its node runs again, and one customer's branch would receive another's approval.
"""

import asyncio
import dataclasses
import hashlib
import itertools
import json
import threading
from typing import TYPE_CHECKING, Any

from langgraph._internal._constants import CONFIG_KEY_SCRATCHPAD, CONFIG_KEY_TASK_ID

from .._json import plain

if TYPE_CHECKING:
    from ._run import GraphRun
    from ._task_saver import TaskSaver

_NOTE = "callers"

_Inputs = dict[str, str | None]
"""By number: the digest of a call's input."""


class Callers:
    """Those of one run of a graph."""

    def __init__(self, saver: TaskSaver) -> None:
        self._saver = saver
        self._earlier: dict[str, _Inputs] = saver.notes.get(_NOTE, {})
        self._current: dict[str, _Inputs] = {}
        """By node and kind of call."""
        self._lock = threading.Lock()

    def number(self, counter: str, drawn: int, input: Any) -> int:
        """A call with an unknown input keeps the number that it has drawn, since its input may vary between runs."""
        digest = _digest_of(input)
        earlier = self._earlier.get(counter, {})
        with self._lock:
            # A retry policy starts the node again.
            used = self._current[counter] = self._current.get(counter, {}) if drawn else {}
            own = [int(number) for number, each in earlier.items() if digest and each == digest]
            fresh = (number for number in itertools.count() if str(number) not in earlier)
            candidates = itertools.chain([drawn] if drawn in own else own, own, [drawn], fresh)
            number = next(each for each in candidates if str(each) not in used)
            used[str(number)] = digest
        return number

    async def store(self) -> None:
        """Call it before a question is shown."""
        with self._lock:
            merged = {
                counter: {**self._earlier.get(counter, {}), **self._current.get(counter, {})}
                for counter in {*self._earlier, *self._current}
            }
        if merged := {counter: inputs for counter, inputs in merged.items() if len(inputs) > 1}:
            await asyncio.wrap_future(self._saver.note(_NOTE, merged))


def accept_push(run: GraphRun, accept: Any, loop: Any, task: Any, write_idx: int, call: Any = None) -> Any:
    if run.callers is not None and call is not None:
        write_idx = run.callers.number(f"{task.id} task", write_idx, [getattr(call.func, "__name__", ""), call.input])
    return accept(loop, task, write_idx, call)


def create_loop(run: GraphRun, create: Any, loop: Any, input: Any, *, config: Any, **options: Any) -> None:
    given = config["configurable"]
    if run.callers is not None and (scratchpad := given.get(CONFIG_KEY_SCRATCHPAD)) is not None:
        counter = f"{given.get(CONFIG_KEY_TASK_ID)} subgraph"
        number = run.callers.number(counter, scratchpad.subgraph_counter(), [list(options["nodes"]), input])
        numbered = dataclasses.replace(scratchpad, subgraph_counter=lambda: number)
        config = {**config, "configurable": {**given, CONFIG_KEY_SCRATCHPAD: numbered}}
    create(loop, input, config=config, **options)


def _digest_of(input: Any) -> str | None:
    try:
        return hashlib.sha256(json.dumps(plain(input)).encode()).hexdigest()[:16]
    except TypeError, ValueError, RecursionError:
        return None
