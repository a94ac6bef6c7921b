"""Delays the failure of a node until the nodes that run beside it have finished and are recorded.

LangGraph would discard their results, and the next attempt would repeat their effects.
"""

import copy
import threading
import weakref
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from typing import Any

from langgraph.errors import GraphBubbleUp, GraphInterrupt, is_invalid_resume
from langgraph.pregel._executor import AsyncBackgroundExecutor
from langgraph.types import PregelExecutableTask

from ._runs import TOOL_CALL


class Siblings:
    def __init__(self) -> None:
        self._groups: list[weakref.ref[_Group]] = []

    def attach(self, runner: Any) -> None:
        group = _Group(runner)
        runner.submit = lambda: group.submit
        self._groups.append(weakref.ref(group, self._groups.remove))

    def stop_waiting(self) -> bool:
        """For when the other nodes only wait, which may take days. Returns whether one failed."""
        return sum(group.report_failure() for each in self._groups.copy() if (group := each())) > 0


class _Group:
    """The parallel nodes of one graph. LangGraph's runner gets a second future for each, which may end later."""

    def __init__(self, runner: Any) -> None:
        self._runner = weakref.proxy(runner)
        self._submit = runner.submit
        self._lock = threading.RLock()
        self._running = 0
        self._errors: list[BaseException] = []
        self._failed: list[Any] = []

    def submit(self, run: Any, task: PregelExecutableTask, *args: Any, **options: Any) -> Any:
        def in_thread(*args: Any, **options: Any) -> Any:
            with self._watching(task):
                return run(*args, **options)

        async def on_loop(*args: Any, **options: Any) -> Any:
            with self._watching(task):
                return await run(*args, **options)

        executor = self._submit().__self__
        is_async = isinstance(executor, AsyncBackgroundExecutor)
        options["__reraise_on_exit__"] = False
        with self._lock:
            self._running += 1
        with _unlimited(executor) if TOOL_CALL in task.name else nullcontext(executor) as chosen:
            inner = chosen.submit(on_loop if is_async else in_thread, task, *args, **options)
        outer: Any = executor.loop.create_future() if is_async else Future()
        if is_async:
            outer.add_done_callback(lambda _: inner.cancel())
        else:
            outer.set_running_or_notify_cancel()
        inner.add_done_callback(lambda _: self._end(inner, outer))
        return outer

    @contextmanager
    def _watching(self, task: PregelExecutableTask) -> Iterator[None]:
        # The caller of a task of the functional API waits for it, and may catch its error.
        if task.path[-1] is True:
            yield
            return
        # A node that max_concurrency has delayed does not begin. LangGraph stores nothing for an empty interrupt.
        if self._errors:
            raise GraphInterrupt(())
        try:
            yield
        except Exception as error:
            is_handled = self._runner._should_route_to_error_handler(task)
            if not (is_handled or isinstance(error, GraphBubbleUp) or is_invalid_resume(error)):
                self._errors.append(error)
            raise

    def _end(self, inner: Any, outer: Any) -> None:
        with self._lock:
            self._running -= 1
            if inner.cancelled() or outer.done():
                outer.cancel()
            elif (error := inner.exception()) is None:
                outer.set_result(inner.result())
            elif any(error is each for each in self._errors):
                self._failed.append(outer)
            else:
                outer.set_exception(error)
            if self._running == 0:
                self.report_failure()

    def report_failure(self) -> bool:
        with self._lock:
            failed, self._failed = [outer for outer in self._failed if not outer.done()], []
            for outer in failed:
                outer.set_exception(self._errors[0])
            return bool(failed)


@contextmanager
def _unlimited(executor: Any) -> Iterator[Any]:
    """A tool call must not wait for a slot of max_concurrency, because its node holds one."""
    twin = copy.copy(executor)
    twin.semaphore, twin.executor = None, ThreadPoolExecutor(1, "muster-tool")
    yield twin
    twin.executor.shutdown(wait=False)
