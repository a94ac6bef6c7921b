"""The world of one test: its agents and fakes, its time, and its crashes."""

import asyncio
import functools
import inspect
import math
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from datetime import datetime
from typing import Any, Self, overload

from .. import _replays, _settings, _time
from .._agent import Agent
from .._attempt import current_attempt
from .._blocking import Blocking, LoopThread, blocking, in_thread, wait_on
from .._client import AsyncClient, Client
from .._json import present
from .._operating import Approval
from .._time import Duration, milliseconds, seconds
from ..errors import InvalidInput, Suspended, WaitTimeout
from ._server import Server

_PATIENCE = 5
_TIMEOUT = 30
_STUCK_AFTER = 2
"""A world without work or timers can still be changed by another thread or process."""
_POLL = 0.005
_SUSPENSION_POLL = 0.05
_FAKE_CONCURRENCY = 100
_GIVEN = "test-dependency"
_STILL_FALSE = "The condition is still false"


class AsyncWorld:
    """A World for async tests.

    Time passes as usual, and the methods that wait also skip it. They skip only while no handler has work to do, and
    stop at every sleep, retry, schedule and expiry, so that things happen in the same order as in real time.
    """

    def __init__(self, server: Server, cleanup: ExitStack) -> None:
        self.client = AsyncClient()
        self.patience: Duration = _PATIENCE
        """A handler that has run this long in real time counts as blocked, and time is skipped despite it."""
        self._server = server
        self._cleanup = cleanup
        self._fakes: dict[str, Callable[[Any], Awaitable[Any]]] = {}

    def now(self) -> datetime:
        """The time of the world, including what was skipped."""
        return _time.now()

    async def start(self, *agents: Agent) -> None:
        """Runs agents in background threads until the test ends."""
        for agent in agents:
            await in_thread(functools.partial(self._cleanup.enter_context, _running(agent)))

    async def fake(self, capability: str, result: object = None) -> list[Any]:
        """Replaces a capability, and returns a list that collects the inputs of its calls.

        `result` is a value, an exception to raise, or a function of the input. Agents that start later do not offer the
        capability. A second fake replaces the first.
        """
        inputs: list[Any] = []

        async def respond(input: Any) -> Any:
            inputs.append(input)
            returned = await in_thread(lambda: result(input)) if callable(result) else result
            returned = await returned if inspect.isawaitable(returned) else returned
            if isinstance(returned, BaseException):
                raise returned
            return returned

        if capability not in self._fakes:
            agent = Agent(f"fake-{len(self._fakes) + 1}", concurrency=_FAKE_CONCURRENCY)

            @agent.capability(capability, breaker=False)
            async def handle(input: Any, /) -> Any:
                return await self._fakes[capability](input)

            await self._control("fake", capability=capability, agent=agent.id)
            self._fakes[capability] = respond
            await self.start(agent)
        self._fakes[capability] = respond
        return inputs

    async def submit(
        self, capability: str, input: object = None, *, dependencies: Mapping[str, object] | None = None
    ) -> str:
        """Submits a task whose dependencies have these results, by key, and returns its id."""
        await self.fake(_GIVEN, lambda given: given["result"])
        results = dependencies or {}
        tasks = [{"key": key, "capability": _GIVEN, "parameters": {"result": results[key]}} for key in results]
        own = present(key="under-test", capability=capability, parameters=input, after=list(results))
        return (await self.client.submit_run([*tasks, own]))["under-test"]

    async def advance(self, by: Duration) -> None:
        """Skips this much time, and returns once the agents have done what became due."""
        left = milliseconds(by)
        if left < 0:
            raise InvalidInput("Time cannot go backwards. Next: pass a positive duration.")
        give_up_at = time.monotonic() + _TIMEOUT
        while True:
            activity = await self._settle()
            if activity["is_idle"]:
                if left == 0:
                    return
                step = min(left, activity.get("next_ms", left))
                await self._skip(step)
                left -= step
                give_up_at = time.monotonic() + _TIMEOUT
            elif time.monotonic() > give_up_at + seconds(self.patience):
                raise WaitTimeout(f"Time cannot be skipped, because the agents stay busy: {_work_of(activity)}.")

    @overload
    async def until[T](self, condition: Callable[[], Awaitable[T]], *, timeout: Duration = ...) -> T: ...
    @overload
    async def until[T](self, condition: Callable[[], T], *, timeout: Duration = ...) -> T: ...
    async def until(self, condition: Callable[[], Any], *, timeout: Duration = _TIMEOUT) -> Any:
        """Skips time until the function returns a true value, and returns it. `timeout` is in real time."""

        async def check() -> Any:
            found = condition()
            return await found if inspect.isawaitable(found) else found

        return await self._until(check, _STILL_FALSE, timeout)

    @overload
    async def result[T](self, task: str, returns: type[T], *, timeout: Duration = ...) -> T: ...
    @overload
    async def result(self, task: str, returns: Any = ..., *, timeout: Duration = ...) -> Any: ...
    async def result(self, task: str, returns: Any = Any, *, timeout: Duration = _TIMEOUT) -> Any:
        """Skips time until the task has ended, and is otherwise like Client.result()."""

        async def has_ended() -> bool:
            return (await self.client.task(task))["status"] in ("completed", "dead", "cancelled")

        await self._until(has_ended, "The task has not ended", timeout, task)
        return await self.client.result(task, returns)

    async def approval(self, task: str | None = None, *, timeout: Duration = _TIMEOUT) -> Approval:
        """Skips time until this task, or any task, is suspended for a decision, so that its code then runs again."""

        async def find() -> list[Approval]:
            return [each for each in await self.client.approvals() if task in (None, each.task)]

        approval = (await self._until(find, "No approval was requested", timeout, task))[0]
        # Another branch of the task may be blocked, and prevent the suspension.
        give_up_at = time.monotonic() + seconds(self.patience)
        while (await self.client.task(approval.task))["status"] == "running" and time.monotonic() < give_up_at:
            await asyncio.sleep(_SUSPENSION_POLL)
        return approval

    async def crash(self, task: str | None = None) -> None:
        """Takes its tasks from the agent that runs this one, as if it had been killed and restarted.

        Without `task`, call it in a handler or a step, which then does not continue.
        """
        if task is not None:
            await self._control("crash", task=task)
            return
        if (attempt := current_attempt.get()) is None:
            raise InvalidInput("No handler is running here. Next: pass the id of a running task.")
        await self._control("crash", task=attempt.id)
        attempt.lose()
        raise Suspended(f"The attempt at task '{attempt.id}' has crashed.")

    async def crash_after(self, step: str) -> None:
        """Crashes the next workflow that completes this step. The test fails if none does."""
        await self._control("crash_after", step=step)

    async def _until[T](
        self, check: Callable[[], Awaitable[T]], problem: str, timeout: Duration, task: str | None = None
    ) -> T:
        give_up_at = time.monotonic() + seconds(timeout)
        stuck_at = math.inf
        while True:
            # The condition is checked between settling and skipping, so that no state is passed over.
            activity = await self._settle()
            if found := await check():
                return found
            now = time.monotonic()
            is_stuck = activity["is_idle"] and not activity["work"] and "next_ms" not in activity
            stuck_at = min(stuck_at, now + _STUCK_AFTER) if is_stuck else math.inf
            if now >= min(stuck_at, give_up_at):
                state = "nothing is running or scheduled" if is_stuck else f"{seconds(timeout):g} s have passed"
                why = _work_of(activity) if task is None else (await self.client.why(task)).sentence
                raise WaitTimeout(f"{problem}, and {state}. {why}".strip())
            if activity["is_idle"] and "next_ms" in activity:
                await self._skip(activity["next_ms"])
            else:
                await asyncio.sleep(_POLL)

    async def _settle(self) -> Any:
        return await self._control("settle", patience_ms=milliseconds(self.patience))

    async def _skip(self, ms: int) -> None:
        _time.skipped += ms / 1000
        await self._control("skip", ms=ms)

    async def _control(self, do: str, **fields: object) -> Any:
        return await in_thread(lambda: self._server._call(do, **fields))


def _work_of(activity: Any) -> str:
    return ", ".join(activity["work"][:10])


@contextmanager
def _running(agent: Agent) -> Iterator[None]:
    """Unlike `with agent`, this does not wait for handlers that the test has left blocked."""

    async def stop() -> None:
        agent._hurry.set()
        await agent.stop()

    thread = LoopThread(f"muster-{agent.id}")
    try:
        wait_on(thread.loop, agent.start())
        try:
            yield
        finally:
            wait_on(thread.loop, stop())
    finally:
        thread.close()


@contextmanager
def _opened(server: Server) -> Iterator[str]:
    """Opens a world, and makes it the API of this process and of those that it starts."""
    if _settings.test_endpoint is not None:
        raise RuntimeError("Another World is open. Next: close it first.")
    url: str = server._call("open")
    _replays.forced = _replays.ForcedReplays()
    try:
        with _settings.redirected(_settings.Endpoint(url, None)):
            yield url
    finally:
        _time.skipped = 0
        _replays.forced = None
        missed = server._call("close")
    if missed:
        raise AssertionError(f"No workflow completed the step '{missed[0]}', so crash_after() had no effect.")


class World(Blocking[AsyncWorld]):
    """An empty Muster in memory. Until close(), every Agent and Client connects to it, whatever its settings."""

    def __init__(self, server: Server) -> None:
        with ExitStack() as cleanup:
            self.url = cleanup.enter_context(_opened(server))
            """The address of the API and the dashboard."""
            self.client = cleanup.enter_context(Client())
            self._cleanup = cleanup.pop_all()
        super().__init__(AsyncWorld(server, self._cleanup), self.client._loop)

    def as_async(self) -> AsyncWorld:
        return self._inner

    def close(self) -> None:
        self._cleanup.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def patience(self) -> Duration:
        """See AsyncWorld.patience."""
        return self._inner.patience

    @patience.setter
    def patience(self, duration: Duration) -> None:
        self._inner.patience = duration

    def now(self) -> datetime:
        """See AsyncWorld.now()."""
        return self._inner.now()

    start = blocking(AsyncWorld.start)
    fake = blocking(AsyncWorld.fake)
    submit = blocking(AsyncWorld.submit)
    advance = blocking(AsyncWorld.advance)
    approval = blocking(AsyncWorld.approval)
    crash = blocking(AsyncWorld.crash)
    crash_after = blocking(AsyncWorld.crash_after)

    def until[T](self, condition: Callable[[], T], *, timeout: Duration = _TIMEOUT) -> T:
        """See AsyncWorld.until()."""
        # The condition may call the client, which shares this event loop.
        return self._wait(self._inner._until(lambda: in_thread(condition), _STILL_FALSE, timeout))

    @overload
    def result[T](self, task: str, returns: type[T], *, timeout: Duration = ...) -> T: ...
    @overload
    def result(self, task: str, returns: Any = ..., *, timeout: Duration = ...) -> Any: ...
    def result(self, task: str, returns: Any = Any, *, timeout: Duration = _TIMEOUT) -> Any:
        """See AsyncWorld.result()."""
        return self._wait(self._inner.result(task, returns, timeout=timeout))
