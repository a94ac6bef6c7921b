"""The program of a child process; see _processes.py."""

import asyncio
import functools
import importlib
import json
import logging
import math
import os
import socket
import sys
import traceback
import types
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from . import _processes
from ._attempt import Attempt
from ._context import Context, SyncContext, call_handler
from ._logs import TaskLogHandler, log_to_stderr
from ._redact import redact
from ._responder import RequestAttempt
from ._session import Session
from ._settings import Endpoint
from ._signature import Signature
from ._transport import Transport, request_chain
from ._worker import Offer, conclude, handle

_RETURN_WITHIN = 1
"""A handler that still runs this long after its attempt has ended costs the child its life."""

_Send = Callable[[Mapping[str, Any]], None]
_resumptions: asyncio.Queue[int] = asyncio.Queue()
"""The numbers of the attempts in which the waiting handler continues."""


def main(channel: int, lifeline: int) -> None:
    _start_guard(channel, lifeline)
    _processes.is_child = True
    os.set_inheritable(channel, False)
    connection = socket.socket(fileno=channel)
    with connection.makefile("rb") as lines:
        setup = json.loads(lines.readline())
    sys.argv = setup["argv"]
    offers = {}
    for name, address in setup["handlers"].items():
        try:
            signature = Signature(_find(setup["main"], *address), name, Context, SyncContext)
        except BaseException as error:
            sys.stderr.write(redact(traceback.format_exc()))
            problem = (
                f"A child process could not import the handler of '{name}': {error!r}. Next: define the handler at the "
                """top level of its module, and start the agent under `if __name__ == "__main__":`."""
            )
            connection.sendall(json.dumps({"problem": problem}).encode() + b"\n")
            return
        offers[name] = Offer({"name": name}, functools.partial(call_handler, signature))
    asyncio.run(_serve(connection, setup, offers))


def _start_guard(channel: int, lifeline: int) -> None:
    """Kills this process and its descendants when the agent dies. A thread could not while a handler holds the GIL."""
    leader = os.getpid()
    if os.fork() == 0:
        try:
            os.close(channel)
            os.read(lifeline, 1)
            _processes.kill_tree(leader)
        finally:
            os._exit(1)
    os.close(lifeline)


def _find(script: list[Any], module: str, qualname: str, wrappers: int) -> Any:
    if module in _processes.MAIN and not hasattr(sys.modules["__main__"], "__file__"):
        # Under the name that multiprocessing uses, so that code under `if __name__ == "__main__"` does not run.
        main = sys.modules["__main__"] = sys.modules["__mp_main__"] = types.ModuleType("__mp_main__")
        main.__file__, main.__package__ = script
        exec(compile(Path(script[0]).read_bytes(), script[0], "exec"), vars(main))
    return functools.reduce(getattr, qualname.split(".") + ["__wrapped__"] * wrappers, importlib.import_module(module))


async def _serve(connection: socket.socket, setup: Mapping[str, Any], offers: Mapping[str, Offer]) -> None:
    reader, writer = await asyncio.open_connection(sock=connection, limit=_processes.MAX_LINE)

    def send(message: Mapping[str, Any]) -> None:
        writer.write(json.dumps(message).encode() + b"\n")

    session = Session(Transport(Endpoint(**setup["endpoint"]), math.inf, setup["agent"]), {"agent_id": setup["agent"]})
    log_to_stderr(setup["log_level"])
    logging.root.addHandler(TaskLogHandler(session))
    send({})
    async for line in reader:
        message = json.loads(line)
        if "grace" in message:
            session.grace = (asyncio.get_running_loop().time(), message["grace"])
            continue
        if "resumed" in message:
            _resumptions.put_nowait(message["resumed"])
            continue
        while not _resumptions.empty():
            _resumptions.get_nowait()
        session.instance = message["instance"]
        running = asyncio.create_task(_run(session, offers, message, send))
        running.add_done_callback(_exit_after_error)


def _exit_after_error(running: asyncio.Task[None]) -> None:
    """The agent would otherwise wait for a reply."""
    if not running.cancelled() and (error := running.exception()) is not None:
        print(redact("".join(traceback.format_exception(error))), end="", file=sys.stderr, flush=True)
        os._exit(1)


class _ChildAttempt(Attempt):
    """The agent enforces its time limit."""

    def __init__(self, session: Session, task: Mapping[str, Any], send: _Send) -> None:
        super().__init__(session, task)
        self._send = send
        self.reside = lambda _, wake: self._reside(wake)

    async def _reside(self, wake: asyncio.Event) -> None:
        """The agent frees the slot and resumes the task. If the attempt ends instead, it kills this process."""

        async def report_wake() -> None:
            await wake.wait()
            self._send({"wake": True})

        self._send({"reside": True})
        waking = asyncio.create_task(report_wake())
        try:
            self.resumed(await _resumptions.get())
        finally:
            waking.cancel()

    def limit(self, seconds: float) -> None:
        pass

    def extend_limit(self, seconds: float) -> None:
        self._send({"extend": seconds})


async def _run(session: Session, offers: Mapping[str, Offer], job: Mapping[str, Any], send: _Send) -> None:
    attempt: Attempt
    if "request" in job:
        attempt = RequestAttempt(session, *job["request"])
        request_chain.set(attempt.claimed["chain"])
    else:
        attempt = _ChildAttempt(session, job["task"], send)
    handler = asyncio.create_task(handle(attempt, offers))
    end = await conclude(attempt, handler)
    attempt.output.close()
    await asyncio.wait([handler], timeout=_RETURN_WITHIN)
    send({"end": end, "untrusted": attempt.untrusted, "has_returned": handler.done()})
