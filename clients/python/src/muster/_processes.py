"""Runs handlers in child processes, which can be killed. The child's side is in _child.py.

A child runs one attempt at a time and calls the API itself, so its context is the usual one. The agent keeps the lease,
enforces the time limit and reports the end. The two exchange lines of JSON.
"""

import asyncio
import inspect
import json
import logging
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

from ._attempt import Attempt
from ._blocking import in_thread
from ._responder import RequestAttempt
from ._settings import Endpoint
from ._tracing import trace_fields
from ._worker import FailedElsewhere
from .errors import InvalidConfig, MusterError, Suspended

MAX_LINE = 2**40
MAIN = ("__main__", "__mp_main__")
_BOOT = "import sys; sys.path[:] = sys.argv[3:]; from muster._child import main; main(*map(int, sys.argv[1:3]))"

is_child = False


class Processes:
    """The handlers of an agent that have executor="process", and the children that run them."""

    def __init__(self) -> None:
        self._functions: dict[str, Callable[..., Any]] = {}
        self._setup: dict[str, Any] = {}
        self._children: set[_Child] = set()
        self._idle: list[_Child] = []

    def add(self, name: str, function: Callable[..., Any]) -> None:
        """Raises TypeError if a child could not import the function."""
        if not hasattr(os, "fork"):
            raise TypeError(f"""'{name}' has executor="process", which needs Linux or macOS.""")
        if not inspect.isfunction(function) or "<" in function.__qualname__:
            raise _unreachable(name, "is a lambda, a nested function, a method or a partial")
        if function.__module__ in MAIN and not os.path.isfile(getattr(sys.modules["__main__"], "__file__", "")):
            raise _unreachable(name, "is not defined in a file")
        self._functions[name] = function

    async def start(self, endpoint: Endpoint, agent: str) -> None:
        """Starts the first child. Raises TypeError or InvalidConfig if it cannot load the handlers."""
        self._children, self._idle = set(), []
        if not self._functions:
            return
        main = sys.modules["__main__"]
        self._setup = {
            "endpoint": asdict(endpoint),
            "agent": agent,
            "argv": sys.argv,
            "main": [os.path.abspath(getattr(main, "__file__", "")), main.__package__],
            "log_level": logging.root.level,
            "handlers": {name: _address(name, function) for name, function in self._functions.items()},
        }
        self._idle.append(await self._take())

    async def invoke(self, attempt: Attempt) -> Any:
        """The `invoke` of an Offer. A cancellation kills the child."""
        attempt.output.close()
        with attempt.limit_paused():
            child = await self._take()
        task = {**attempt.task, **trace_fields()}
        job: dict[str, Any] = {"instance": attempt.instance, "task": task}
        if isinstance(attempt, RequestAttempt):
            job["request"] = [attempt.claimed, attempt.is_guarded]
        is_reusable = False
        try:
            child.send(job)
            reply = await _follow(child, attempt)
            is_reusable = reply["has_returned"]
        finally:
            if is_reusable:
                self._idle.append(child)
            else:
                await child.kill()
        attempt.untrusted = reply["untrusted"]
        if (end := reply["end"]) is None:
            raise Suspended(f"The attempt at task '{attempt.id}' has ended.")
        if end["end"] == "skip":
            attempt.skip_reason = end["reason"]
            return None
        if end["end"] != "complete":
            raise FailedElsewhere(end)
        return end["output"]

    def drain(self, seconds: float) -> None:
        """Tells the children that the agent is stopping; see Session.grace."""
        for child in self._children:
            if child.is_ready:
                child.send({"grace": seconds})

    async def close(self) -> None:
        await asyncio.gather(*(child.kill() for child in self._children))

    async def _take(self) -> _Child:
        while self._idle:
            if not (child := self._idle.pop()).ended.done():
                return child
        child = _Child()
        self._children.add(child)
        child.ended.add_done_callback(lambda _: self._children.discard(child))
        loading = asyncio.create_task(child.load(self._setup))
        try:
            await asyncio.shield(loading)
        except asyncio.CancelledError:
            # If imports take longer than a task may, the next task still finds a child.
            loading.add_done_callback(lambda _: self._keep_if_loaded(child, loading))
            raise
        return child

    def _keep_if_loaded(self, child: _Child, loading: asyncio.Task[None]) -> None:
        if not loading.cancelled() and loading.exception() is None:
            self._idle.append(child)


async def _follow(child: _Child, attempt: Attempt) -> dict[str, Any]:
    """Acts for the attempt in a child, and returns the reply that ends it."""
    wake = asyncio.Event()
    residing: asyncio.Task[None] | None = None

    async def reside(wake: asyncio.Event) -> None:
        assert attempt.reside is not None
        try:
            await attempt.reside(attempt, wake)
        except (MusterError, Suspended) as error:
            attempt.abort(error)
        else:
            child.send({"resumed": attempt.task["attempt"]})

    try:
        while "end" not in (reply := await child.receive(f"ran '{attempt.task['capability']}'")):
            if "extend" in reply:
                attempt.extend_limit(reply["extend"])
            elif "reside" in reply:
                residing = asyncio.create_task(reside(wake := asyncio.Event()))
            else:
                wake.set()
        return reply
    finally:
        if residing is not None:
            residing.cancel()


class _Child:
    def __init__(self) -> None:
        self.is_ready = False
        self._socket, theirs = socket.socketpair()
        watched, lifeline = os.pipe()
        self._lifeline = open(lifeline, "wb")  # noqa: SIM115
        """Never written. The child's guard sees it close when this process dies."""
        with theirs, open(watched, "rb"):
            fds = [theirs.fileno(), watched]
            self._process = subprocess.Popen(
                [sys.executable, "-u", "-X", "faulthandler", "-c", _BOOT, *map(str, fds + sys.path)],
                stdin=subprocess.DEVNULL,
                pass_fds=fds,
                start_new_session=True,
            )
        self._writer: asyncio.StreamWriter | None = None
        self.ended = asyncio.create_task(self._wait())
        """Completes with the exit status, once the child's descendants have been killed too."""

    async def load(self, setup: Mapping[str, Any]) -> None:
        self._reader, self._writer = await asyncio.open_connection(sock=self._socket, limit=MAX_LINE)
        self.send(setup)
        if problem := (await self.receive("imported the handlers")).get("problem"):
            await self.kill()
            raise InvalidConfig(problem, retryable=True)
        self.is_ready = True

    def send(self, message: Mapping[str, Any]) -> None:
        if self._writer is not None and not self._writer.is_closing():
            self._writer.write(json.dumps(message).encode() + b"\n")

    async def receive(self, doing: str) -> dict[str, Any]:
        """Raises an error with the code PROCESS_DIED."""
        with suppress(ConnectionError):
            if (line := await self._reader.readline()).endswith(b"\n"):
                return dict(json.loads(line))
        # A child that is exiting closes the socket first.
        await asyncio.wait([self.ended], timeout=1)
        await self.kill()
        cause = _cause_of(self.ended.result())
        raise MusterError(f"The process that {doing} {cause}", code="PROCESS_DIED", retryable=True)

    async def kill(self) -> None:
        if self._process.returncode is None:
            kill_tree(self._process.pid)
        await asyncio.wait([self.ended])

    async def _wait(self) -> int:
        status = await in_thread(self._reap)
        self._lifeline.close()
        (self._writer or self._socket).close()
        return status

    def _reap(self) -> int:
        status = self._process.wait()
        with suppress(ProcessLookupError, PermissionError, ChildProcessError):
            os.killpg(self._process.pid, signal.SIGKILL)
            # As process 1 of a container, the agent inherits the orphans.
            while True:
                os.waitpid(-self._process.pid, 0)
        return status


def kill_tree(leader: int) -> None:
    """Kills a process group, and on Linux also the leader's descendants that have left it, as browsers do."""
    children: dict[int, list[int]] = {}
    for path in Path("/proc").glob("[0-9]*"):
        with suppress(OSError, IndexError):  # The process has ended.
            parent = int((path / "stat").read_bytes().rpartition(b")")[2].split()[1])
            children.setdefault(parent, []).append(int(path.name))
    tree = [leader]
    for pid in tree:
        tree += children.pop(pid, [])
    # The group comes last, because the caller may be in it.
    for pid in [*(pid for pid in tree if pid != os.getpid()), -leader]:
        with suppress(ProcessLookupError, PermissionError):
            os.kill(pid, signal.SIGKILL)


def _cause_of(status: int) -> str:
    if status >= 0:
        return f"exited with status {status}. Next: read the agent's standard error."
    if status == -signal.SIGKILL:
        return "was killed by SIGKILL, probably for lack of memory. Next: give it more memory, or lower `concurrency`."
    name = next((each.name for each in signal.Signals if each == -status), f"signal {-status}")
    return f"was killed by {name}. Next: read the agent's standard error."


def _address(name: str, function: Callable[..., Any]) -> tuple[str, str, int]:
    """The module, the qualified name, and the number of decorators that were applied after the agent's."""
    found: Any = sys.modules.get(function.__module__)
    for part in function.__qualname__.split("."):
        found = getattr(found, part, None)
    wrappers = 0
    while found is not function:
        if (found := getattr(found, "__wrapped__", None)) is None:
            raise _unreachable(name, f"is not what {function.__module__}.{function.__qualname__} refers to")
        wrappers += 1
    return function.__module__, function.__qualname__, wrappers


def _unreachable(name: str, why: str) -> TypeError:
    return TypeError(
        f"A child process cannot import the handler of '{name}', because it {why}. "
        "Next: define it at the top level of a module, under a name of its own."
    )
