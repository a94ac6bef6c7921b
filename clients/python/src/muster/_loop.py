"""Observes what the code of one attempt asks of the event loop.

Five public methods of the loop are wrapped, once per loop. They behave as before for all other code. A separate loop
would see the same, but its code could not share connections or locks with steps and the rest of the program.
"""

import asyncio
import contextvars
import inspect
import weakref
from collections.abc import Callable, Coroutine, Generator, Iterator
from contextlib import contextmanager
from typing import Any

_MAX_SPINS = 1000

Callback = Callable[..., object]
SetTimer = Callable[[float, Callback, tuple[Any, ...], contextvars.Context], Any]
IsReported = Callable[[BaseException], bool]
"""Whether an error is already the outcome of the code, so that asyncio need not log it if no code reads it."""


class Observer:
    """Counts the callbacks of some code, and takes the place of the loop for its timers."""

    def __init__(self, loop: asyncio.AbstractEventLoop, set_timer: SetTimer, is_reported: IsReported) -> None:
        self.loop = loop
        self.set_timer = set_timer
        self.is_reported = is_reported
        self.scheduled = 0
        self.has_tasks = False
        """Whether the code has created an asyncio task."""
        self.time_ahead = 0.0
        """How far the code's loop.time() is ahead, because a replay has skipped its waits."""
        self._began = 0.0
        if loop not in _wrapped:
            _wrapped.add(loop)
            _wrap(loop)

    def start(self) -> None:
        """Call this when the code starts."""
        with unobserved():
            self._began = self.loop.time()

    def advance_to(self, elapsed: float) -> None:
        """Advances the code's clock to the end of a step, so that a replay computes the same deadlines."""
        self.time_ahead = max(self.time_ahead, self._began + elapsed - self.loop.time())

    async def quiescent(self) -> None:
        """Returns once the code cannot continue. The caller must not be observed."""
        for _ in range(_MAX_SPINS):
            before = self.scheduled
            # Callbacks run in order, so the earlier ones have run when this returns.
            await asyncio.sleep(0)
            if self.scheduled == before:
                return


observer: contextvars.ContextVar[Observer | None] = contextvars.ContextVar("muster.observer", default=None)
"""Marks the observed code, and the tasks and callbacks that it creates."""

unordered_branch: contextvars.ContextVar[object | None] = contextvars.ContextVar("muster.branch", default=None)
"""Identifies a task of a workflow that asyncio has started from a set, whose order differs between runs."""


@contextmanager
def unobserved() -> Iterator[None]:
    """For the work of this package, whose timers are not those of the workflow that calls it."""
    token = observer.set(None)
    try:
        yield
    finally:
        observer.reset(token)


async def pause(seconds: float) -> None:
    """Like asyncio.sleep(), but never a step."""
    with unobserved():
        await asyncio.sleep(seconds)


class ObservedTask(asyncio.Task[Any]):
    _is_read = False
    is_reported: IsReported | None = None
    parent: ObservedTask | None = None
    """The task that has created it, unless that is the handler's."""
    was_raced = False
    """Whether asyncio.wait() or shield() has stopped waiting for it. The caller may ignore it deliberately."""

    def __del__(self) -> None:
        error = getattr(self, "_exception", None)
        if error is not None and self.is_reported is not None and self.is_reported(error):
            super().exception()
        super().__del__()

    @property
    def has_unread_error(self) -> bool:
        return self.done() and not self._is_read and not self.cancelled() and super().exception() is not None

    def remove_done_callback(self, fn: Callback, /) -> int:
        self.was_raced = True
        return super().remove_done_callback(fn)

    def result(self) -> Any:
        self._is_read = True
        return super().result()

    def exception(self) -> BaseException | None:
        self._is_read = True
        return super().exception()

    def __await__(self) -> Generator[Any, None, Any]:
        self._is_read = True
        return super().__await__()


_wrapped: weakref.WeakSet[asyncio.AbstractEventLoop] = weakref.WeakSet()


def _wrap(loop: Any) -> None:
    soon, later, at, now, create = loop.call_soon, loop.call_later, loop.call_at, loop.time, loop.create_task

    def observer_of(context: contextvars.Context | None) -> Observer | None:
        owner = observer.get() if context is None else context.get(observer)
        # Context variables follow a call to the loop of another thread.
        return owner if owner and owner.loop is loop else None

    def call_soon(callback: Callback, *args: Any, context: contextvars.Context | None = None) -> Any:
        if owner := observer_of(context):
            owner.scheduled += 1
        return soon(callback, *args, context=context)

    def intercepted(schedule: Callback, start: Callable[[], float]) -> Callback:
        def call(offset: float, callback: Callback, *args: Any, context: contextvars.Context | None = None) -> Any:
            owner = observer_of(context)
            if owner:
                variables = contextvars.copy_context() if context is None else context
                return owner.set_timer(start() + offset, callback, args, variables)
            return schedule(offset, callback, *args, context=context)

        return call

    def time() -> float:
        owner = observer_of(None)
        return float(now() + owner.time_ahead if owner else now())

    def create_task(coro: Coroutine[Any, Any, Any], **options: Any) -> Any:
        owner = observer_of(options.get("context"))
        if owner:
            owner.has_tasks = True
        token = unordered_branch.set(object()) if owner and _is_started_from_set() else None
        try:
            if owner and loop.get_task_factory() is None:
                task, parent = ObservedTask(coro, loop=loop, **options), asyncio.current_task(loop)
                task.is_reported = owner.is_reported
                task.parent = parent if isinstance(parent, ObservedTask) else None
                return task
            return create(coro, **options)
        finally:
            if token is not None:
                unordered_branch.reset(token)

    loop.call_soon, loop.time, loop.create_task = call_soon, time, create_task
    loop.call_later, loop.call_at = intercepted(later, time), intercepted(at, lambda: 0)


def _is_started_from_set() -> bool:
    """Whether asyncio.as_completed() is creating a task."""
    frame = inspect.currentframe()
    while frame is not None and frame.f_globals.get("__name__") in (__name__, "asyncio.tasks"):
        if frame.f_code.co_name == "as_completed":
            return True
        frame = frame.f_back
    return False
