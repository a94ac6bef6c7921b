"""Names the writes of `context.client`, which the API then performs once per task.

A name consists of the enclosing step, the request, and the number of equal requests before it in this run of the code.
In a workflow, outside steps, a request with other arguments may be an earlier one whose arguments vary. It therefore
also has a place among the requests to its target, and the API refuses it if an earlier attempt has filled that place.
"""

import functools
import hashlib
import heapq
import json
import time
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any
from urllib.parse import urlencode

import httpx

from ._loop import pause
from ._step_code import CallScope, call_scope
from ._steps import Steps
from ._untrusted import Send
from .errors import MusterError, Suspended

_MAX_DOUBT = 5
"""How long a new request waits for other branches of the code to repeat the recorded ones."""
_POLL = 0.05
_TIMES = ("not_before", "deadline_at", "delay_ms", "deadline_ms", "expiration_ms", "timeout_seconds")
"""Code often computes these from its clock."""
_TARGETS = ("capability", "type", "target", "action", "thread", "inbox", "event")


class Numbers:
    """Counts from 1. A number that was given back is taken again first."""

    def __init__(self) -> None:
        self._highest = 0
        self._free: list[int] = []

    def take(self) -> int:
        if self._free:
            return heapq.heappop(self._free)
        self._highest += 1
        return self._highest

    @contextmanager
    def kept_on_success(self) -> Iterator[int]:
        number = self.take()
        try:
            yield number
        except BaseException:
            heapq.heappush(self._free, number)
            raise


class RecordedCalls:
    """Those of one attempt."""

    def __init__(self, steps: Steps) -> None:
        self._steps = steps
        self._root = CallScope("")
        self._occurrences: defaultdict[tuple[CallScope, str], Numbers] = defaultdict(Numbers)
        self._tries: Counter[str] = Counter()
        self._places: defaultdict[str, Numbers] = defaultdict(Numbers)

    async def perform(self, request: str, content: str | None, key: str | None, send: Send) -> httpx.Response:
        """`request`: the method and path. `key`: the caller's idempotency key. `send` gets further headers."""
        scope = call_scope.get() or self._root
        body = json.loads(content or "{}")
        # Compensation replays the code in another task.
        if body.get("parent") == self._steps.attempt.id:
            del body["parent"]
        digest = _digest(scope.key, request, _without_times(body), key)
        # The next attempt may succeed with its first try, so a failed try does not count as an occurrence.
        with self._occurrences[scope, digest].kept_on_success() as occurrence, self._steps.working():
            self._steps.failures.on_effect()
            self._steps.races.on_work()
            await self._steps.failures.save()
            await self._steps.races.save()
            name = f"{digest}:{occurrence}"
            self._tries[name] += 1
            fields = {"name": name, "try": self._tries[name]}
            if scope is not self._root or key or self._steps.versions is None:
                return await self._send(fields, send)
            return await self._send_in_series(request, body, fields, send)

    async def _send_in_series(self, request: str, body: Any, fields: dict[str, Any], send: Send) -> httpx.Response:
        series = _digest(self._task_digest, request, [body.get(name) for name in _TARGETS])
        give_up_at = time.monotonic() + _MAX_DOUBT
        while True:
            try:
                with self._places[series].kept_on_success() as place:
                    return await self._send({**fields, "place": f"{series}:{place}"}, send)
            except MusterError as error:
                if error.code != "CALL_NOT_REPEATABLE":
                    raise
            if time.monotonic() >= give_up_at:
                self._steps.attempt.fail(_not_repeatable(request))
                self._steps.attempt.check()
            await pause(_POLL)

    async def _send(self, fields: Mapping[str, Any], send: Send) -> httpx.Response:
        attempt = self._steps.attempt
        try:
            return await send({"muster-call": urlencode({"task": attempt.id, "token": attempt.token, **fields})})
        except Suspended as reason:
            attempt.abort(reason)
            raise

    @functools.cached_property
    def _task_digest(self) -> str:
        """After a handoff or an edit of the input, other arguments are intended."""
        task = self._steps.attempt.task
        return _digest(task["capability"], task["parameters"])


def _digest(*parts: object) -> str:
    return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()[:32]


def _without_times(body: Mapping[str, Any]) -> Mapping[str, Any]:
    rest = {name: value for name, value in body.items() if name not in _TIMES}
    return {**rest, "tasks": [_without_times(task) for task in body["tasks"]]} if "tasks" in body else rest


def _not_repeatable(request: str) -> MusterError:
    return MusterError(
        f"The workflow has sent '{request}' with other arguments than in an earlier run, so Muster cannot tell a "
        "repeated effect from a new one. Next: make the call inside a step, or pass "
        "an `idempotency_key`, with one name for each intended effect.",
        code="CALL_NOT_REPEATABLE",
    )
