"""Renews the agent's lease, and aborts the attempts that it has lost.

This runs in its own thread with its own connection, so a handler that blocks the event loop does not cost the lease.
"""

import asyncio
import math
from collections.abc import Callable

from ._attempt import Attempt
from ._blocking import LoopThread
from ._session import Session, survive
from ._transport import Transport
from .errors import AgentNotFound, AgentReplaced, MusterError

_WAIT = 10
_PAUSE = 0.25


async def keep_alive(session: Session, held: Callable[[], list[Attempt]]) -> None:
    """Runs until it is cancelled. `held` is called from the thread. Raises AgentReplaced, or an error of access."""
    thread = LoopThread("muster-heartbeat")
    beating = asyncio.run_coroutine_threadsafe(_beat(session, held, asyncio.get_running_loop()), thread.loop)
    try:
        await asyncio.wrap_future(beating)
    finally:
        thread.close()


async def _beat(session: Session, held: Callable[[], list[Attempt]], main: asyncio.AbstractEventLoop) -> None:
    transport = Transport(session.transport.endpoint, math.inf)
    try:
        while True:
            instance, listed = session.instance, held()
            ids = {attempt.id for attempt in listed}
            body = {"instance": instance, "holding": list(ids), "wait_seconds": _WAIT}
            try:
                lost = set((await transport.call("POST", f"{session.path}/heartbeat", body, wait=_WAIT))["lost"])
            except (AgentNotFound, AgentReplaced) as error:
                for attempt in held():
                    if attempt.instance == instance:
                        attempt.lose()
                # This process may itself be the replacement.
                check = session.register(instance) if isinstance(error, AgentNotFound) else session.settled()
                await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(check, main))
                if session.instance == instance:
                    raise
            except MusterError as error:
                await survive(error)
            else:
                # A listed task may have ended and been claimed again since. Its new attempt is not lost.
                for attempt in listed + [attempt for attempt in held() if attempt.id not in ids]:
                    if attempt.id in lost:
                        attempt.lose()
            await asyncio.sleep(_PAUSE)
    finally:
        await transport.close()
