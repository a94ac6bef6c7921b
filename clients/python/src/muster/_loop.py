"""Inspects the event loop, which asyncio has no public way to do. Other loops, such as uvloop, reveal nothing."""

import asyncio
from collections.abc import Callable
from contextvars import Context

Owns = Callable[[Context], bool]
"""Whether a callback with these context variables belongs to the code in question."""

_MAX_SPINS = 1000
_BLIND_SPINS = 50
_TIMER_MODULES = ("asyncio.futures", "asyncio.tasks", "asyncio.timeouts")


async def quiescent(owns: Owns) -> None:
    """Returns once the code cannot continue."""
    ready = getattr(asyncio.get_running_loop(), "_ready", None)
    for _ in range(_BLIND_SPINS if ready is None else _MAX_SPINS):
        if ready is not None and not any(not handle.cancelled() and owns(handle._context) for handle in ready.copy()):
            return
        await asyncio.sleep(0)


def has_timer(owns: Owns) -> bool:
    """Whether the code is in asyncio.sleep(), or under a time limit of asyncio."""
    return any(
        not timer.cancelled() and owns(timer._context) and getattr(timer._callback, "__module__", "") in _TIMER_MODULES
        for timer in getattr(asyncio.get_running_loop(), "_scheduled", ())
    )


async def pause(seconds: float) -> None:
    """Like asyncio.sleep(), but has_timer() ignores it. For code of this package that a workflow calls."""
    is_over = asyncio.Event()
    timer = asyncio.get_running_loop().call_later(seconds, is_over.set)
    try:
        await is_over.wait()
    finally:
        timer.cancel()
