"""Renews the agent's lease, aborts the attempts that it has lost, and learns which suspended code can resume.

This runs in its own thread with its own connection, so a handler that blocks the event loop does not cost the lease.
The connection stays open, because the API takes its end as a sign that the process has died.
"""

import asyncio
import random
import time

import httpx

from ._blocking import LoopThread
from ._json import dumps, present
from ._session import Session, is_fatal
from ._transport import Transport, log
from ._worker import Worker
from .errors import AgentNotFound, AgentReplaced, MusterError

_WAIT = 10
_MAX_WAITING = 900
_PAUSE = 0.25
_MAX_BACKOFF = 1
_RESPONSE_TIME = 3
"""Leaves time for another heartbeat within the lease, if a connection has silently died."""
_REASSURE_FOR = 2
"""After a failure, heartbeats do not wait for this long. The API process that saw the connection close needs them."""


async def keep_alive(session: Session, worker: Worker) -> None:
    """Runs until it is cancelled. Raises AgentReplaced, or an error of access."""
    thread = LoopThread("muster-heartbeat")
    beating = asyncio.run_coroutine_threadsafe(_beat(session, worker, asyncio.get_running_loop()), thread.loop)
    try:
        await asyncio.wrap_future(beating)
    finally:
        thread.close()


async def _beat(session: Session, worker: Worker, main: asyncio.AbstractEventLoop) -> None:
    transport = Transport(session.transport.endpoint, 0, is_dedicated=True)
    port: int | None = None
    wait, failures, failed_at = 0.0, 0, -float(_REASSURE_FOR)
    transport.timeout = _RESPONSE_TIME
    try:
        while True:
            instance = session.instance
            offers = {attempt: attempt.cache_offers for attempt in worker.held()}
            waiting = worker.residents.waiting()
            listed = [attempt for attempt in offers.keys() - waiting if attempt not in worker.cache]
            ids = {attempt.id for attempt in listed}
            # The API repeats a recall every five seconds, so a sample is enough.
            sample = waiting if len(waiting) <= _MAX_WAITING else random.sample(waiting, _MAX_WAITING)
            cached = [attempt.id for attempt in worker.cache.suspended() + sample] or None
            wait = 0 if time.monotonic() - failed_at < _REASSURE_FOR else wait
            more = present(stuck=worker.stuck, port=port, cached=cached)
            body = dumps({"instance": instance, "holding": list(ids), "wait_seconds": wait, **more})
            try:
                response = await transport.send("POST", f"{session.path}/heartbeat", body, wait=wait)
            except AgentNotFound, AgentReplaced:
                for attempt in worker.held():
                    if attempt.instance == instance:
                        attempt.lose()
                await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(session.register(instance), main))
                wait = 0
            except MusterError as error:
                if is_fatal(error):
                    raise
                if failures == 0:
                    log.warning("Retrying the heartbeat: %s", error)
                await asyncio.sleep(min(failures * _PAUSE, _MAX_BACKOFF))
                failures, failed_at = failures + 1, time.monotonic()
            else:
                answer = response.json()
                main.call_soon_threadsafe(session.confirm, instance, answer["agent_id"])
                main.call_soon_threadsafe(worker.recall, answer.get("recalled", ()))
                # A listed task may have been cached, or have ended and been claimed again since. It is then not lost.
                listed = [attempt for attempt in listed if attempt.cache_offers == offers[attempt]]
                for attempt in listed + [attempt for attempt in worker.held() if attempt.id not in ids]:
                    if attempt.id in answer["lost"]:
                        attempt.lose()
                is_first = port is None
                port, wait, failures = _local_port(response), min(_WAIT, answer["next_within_ms"] / 1000), 0
                await asyncio.sleep(0 if is_first else _PAUSE)
    finally:
        await transport.close()


def _local_port(response: httpx.Response) -> int:
    """0 if it is unknown."""
    try:
        return int(response.extensions["network_stream"].get_extra_info("client_addr")[1])
    except KeyError, OSError, TypeError:
        return 0
