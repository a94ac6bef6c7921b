"""Bridges between synchronous code and the one asynchronous implementation."""

import asyncio
import contextvars
import functools
import os
import queue
import threading
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, Concatenate

from ._unknown_options import refuse_unknown_keywords

Jobs = queue.SimpleQueue[Callable[[], None]]


class Blocking[Inner]:
    """The synchronous face of an object that lives on the event loop of another thread."""

    _aborted: asyncio.Future[BaseException] | None = None
    """If set, calls raise its result as soon as it has one."""

    def __init__(self, inner: Inner, loop: asyncio.AbstractEventLoop) -> None:
        self._inner = inner
        self._loop = loop
        self._pid = os.getpid()

    def _wait[R](self, call: Coroutine[Any, Any, R]) -> R:
        # The loop's thread does not exist in a forked process, so the call would wait forever.
        if os.getpid() != self._pid:
            call.close()
            raise RuntimeError(
                f"This {type(self).__name__} belongs to a parent process. Next: create a Client after the fork."
            )
        return wait_on(self._loop, call if self._aborted is None else _unless(self._aborted, call))

    def _iterate[R](self, items: AsyncGenerator[R]) -> Iterator[R]:
        async def step() -> list[R]:
            async for item in items:
                return [item]
            return []

        try:
            while found := self._wait(step()):
                yield found[0]
        finally:
            if self._loop.is_running():
                asyncio.run_coroutine_threadsafe(items.aclose(), self._loop)


async def _unless[R](aborted: asyncio.Future[BaseException], call: Coroutine[Any, Any, R]) -> R:
    task = asyncio.create_task(call)
    try:
        waits: list[asyncio.Future[Any]] = [task, aborted]
        await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        if not task.done():
            raise aborted.result()
        return task.result()
    finally:
        await cancel(task)


def blocking[Inner, **P, R](
    method: Callable[Concatenate[Inner, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[Blocking[Inner], P], R]:
    """Turns an async method into a method of its Blocking class, with the same signature and docstring."""

    def call(self: Blocking[Inner], /, *args: P.args, **kwargs: P.kwargs) -> R:
        try:
            coroutine = method(self._inner, *args, **kwargs)
        except TypeError:
            refuse_unknown_keywords(method, kwargs)
            raise
        return self._wait(coroutine)

    functools.update_wrapper(call, method)
    return call


def wait_on[R](loop: asyncio.AbstractEventLoop, call: Coroutine[Any, Any, R], jobs: Jobs | None = None) -> R:
    """Runs a coroutine on the loop of another thread. An interrupt, such as Ctrl-C, cancels it.

    Meanwhile, this thread runs the functions that the coroutine passes to in_thread() with `jobs`.
    """
    future = asyncio.run_coroutine_threadsafe(call, loop)
    try:
        if jobs is not None:
            future.add_done_callback(lambda _: jobs.put(lambda: None))
            while not future.done():
                jobs.get()()
        return future.result()
    finally:
        future.cancel()


class LoopThread:
    """An event loop in a daemon thread."""

    def __init__(self, name: str) -> None:
        self.loop = asyncio.new_event_loop()
        self._thread = threading.Thread(
            target=self.loop.run_forever, name=name, daemon=True, context=contextvars.Context()
        )
        self._thread.start()

    def close(self) -> None:
        """Cancels what still runs on the loop, and ends the thread."""
        wait_on(self.loop, self._cancel_all())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self._thread.join()
        self.loop.close()

    async def _cancel_all(self) -> None:
        await cancel(*(asyncio.all_tasks() - {asyncio.current_task()}))
        await self.loop.shutdown_asyncgens()


async def cancel(*tasks: asyncio.Task[Any], within: float = 1) -> None:
    """Cancels tasks and waits for them, but not indefinitely: user code may ignore the cancellation."""
    for task in tasks:
        task.cancel()
    if tasks:
        await asyncio.wait(tasks, timeout=within)


_jobs = Jobs()
_idle_threads = threading.Semaphore(0)


async def in_thread[R](function: Callable[[], R], jobs: Jobs | None = None) -> R:
    """Runs a function in a thread, with the caller's context variables.

    A thread cannot be interrupted, so a cancellation takes effect when the function returns. Unlike those of
    asyncio.to_thread(), the threads are unlimited and do not prevent the process from exiting.
    """
    outcome: Future[R] = Future()
    context = contextvars.copy_context()

    def job() -> None:
        try:
            outcome.set_result(context.run(function))
        except StopIteration as error:  # An asyncio future rejects it, and would never complete.
            outcome.set_exception(RuntimeError(f"The function raised {error!r}"))
        except BaseException as error:
            outcome.set_exception(error)

    (jobs or _jobs).put(job)
    if jobs is None and not _idle_threads.acquire(blocking=False):
        threading.Thread(target=_work, name="muster-handler", daemon=True, context=contextvars.Context()).start()
    finished = asyncio.wrap_future(outcome)
    try:
        return await asyncio.shield(finished)
    except asyncio.CancelledError:
        with suppress(BaseException):  # The caller no longer wants the outcome.
            await asyncio.shield(finished)
        raise


def _work() -> None:
    while True:
        _jobs.get()()
        _idle_threads.release()


def _forget_threads() -> None:
    """A forked process has none of its parent's threads."""
    global _jobs, _idle_threads
    _jobs, _idle_threads = Jobs(), threading.Semaphore(0)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_threads)
