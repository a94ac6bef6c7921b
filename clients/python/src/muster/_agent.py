"""The agent: its capabilities, and its life from registration to shutdown."""

import asyncio
import functools
import importlib.metadata
import inspect
import logging
import math
import os
import signal
import threading
import uuid
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Literal, Self, overload

from . import _processes
from ._blocking import LoopThread, cancel, wait_on
from ._client import AsyncClient
from ._context import Context, SyncContext, call_handler
from ._flow import Workflow
from ._heartbeat import keep_alive
from ._jobs import Jobs
from ._json import present
from ._listeners import Listeners
from ._logs import TaskLogHandler, log_to_stderr
from ._options import Breaker, Retry
from ._responder import Responder
from ._session import Session
from ._settings import check_defaults, find_endpoint
from ._signature import Signature
from ._time import Duration, seconds
from ._transport import Transport, log
from ._untrusted import Guard
from ._worker import MAX_HELD, Invoke, Offer, Worker
from .errors import Forbidden, MusterError, Unauthenticated

Exposure = list[Literal["a2a", "mcp"]] | dict[str, Any]

_STARTUP_RETRY = 30
_STARTUP_PAUSE = 2
_MAX_WAITING_PROCESSES = 16
"""For each capability, since every waiting handler keeps its process."""


type LabelFields = Sequence[str] | Mapping[str, str]


def _by_label(fields: LabelFields) -> dict[str, str]:
    if isinstance(fields, Mapping):
        return dict(fields)
    return {path: path for path in ([fields] if isinstance(fields, str) else fields)}


def _record(
    signature: Signature,
    description: str | None,
    tags: Sequence[str],
    retry: Retry | None,
    expose: Exposure | None,
    untrusted: Guard | None,
    limits: Sequence[str],
    label_fields: LabelFields,
    route_by: str | None,
    expiration: Duration | None,
    breaker: Breaker | Literal[False] | None,
) -> dict[str, Any]:
    """A capability in the agent's card."""
    return present(
        name=signature.name,
        description=description or (inspect.getdoc(signature.function) or "")[:1000],
        parameters=signature.input.json,
        result=signature.output.json,
        tags=list(tags),
        retry=retry and retry.to_json(),
        expose=expose,
        untrusted=None if untrusted == "allow" else untrusted,
        accepts_untrusted=untrusted == "allow" or None,
        limits=([limits] if isinstance(limits, str) else list(limits)) or None,
        label_fields=_by_label(label_fields) or None,
        route_by=route_by,
        expiration_ms=None if expiration is None else seconds(expiration) * 1000,
        breaker=breaker and breaker.to_json(),
    )


@functools.cache
def _process_id(pid: int) -> str:
    """Shared by the agents of a process. Cached by `pid`, so that a forked process gets its own."""
    return uuid.uuid4().hex


def _version_field() -> dict[str, str]:
    """Empty if the package runs from its source, without being installed."""
    installed = next(iter(importlib.metadata.distributions(name="muster")), None)
    return {} if installed is None else {"muster_version": installed.version}


def _setting(name: str) -> str:
    return os.environ.get(name, "").strip().strip("\"'")


class _Default(int):
    """A default that a setting may replace, unlike the same number passed as an argument."""


_DRAIN_SECONDS = _Default(25)


def _default_drain() -> float:
    ms = _setting("MUSTER_DRAIN_MS") or _DRAIN_SECONDS * 1000
    try:
        return float(ms) / 1000
    except ValueError:
        raise ValueError(f"MUSTER_DRAIN_MS is {ms!r}. Next: set it to milliseconds, such as 30000.") from None


class Agent(Listeners):
    """A process that offers capabilities. Processes with the same `id` share its work, each with its own slots.

    It runs up to `concurrency` tasks at a time. On shutdown it waits `drain_timeout` for them, and releases the rest to
    other agents. A workflow is released as soon as its running steps have finished. `url` and `api_key` have the same
    defaults as in AsyncClient. If it sends no heartbeat for `lease` (default: the API's MUSTER_LEASE_MS), other agents
    take over its tasks. `drain_timeout` defaults to MUSTER_DRAIN_MS, or 25 s. `defaults="0.3"` has no effect.

    `release` names the release of your code, such as a commit (default: MUSTER_RELEASE). Work that waits stays on the
    release that began it, and new work goes to the current one.
    """

    def __init__(
        self,
        id: str,
        *,
        concurrency: int = 10,
        drain_timeout: Duration = _DRAIN_SECONDS,
        lease: Duration | None = None,
        version: str | None = None,
        release: str | None = None,
        defaults: Literal["0.3"] | None = None,
        tags: Sequence[str] = (),
        metadata: Mapping[str, Any] | None = None,
        url: str | None = None,
        api_key: str | None = None,
    ) -> None:
        if not 1 <= concurrency <= MAX_HELD:
            raise ValueError(f"concurrency must be between 1 and {MAX_HELD}. Next: run more processes.")
        check_defaults("defaults", defaults)
        super().__init__()
        self.id = id
        self._concurrency = concurrency
        self._drain_timeout = _default_drain() if drain_timeout is _DRAIN_SECONDS else seconds(drain_timeout)
        self._card = present(
            agent_id=id, agent_name=id, version=version, tags=list(tags), metadata=metadata, validates_input=True
        )
        self._card.update(present(release=release or _setting("MUSTER_RELEASE") or None))
        self._card["request_delivery"] = "claim"
        self._card.update(present(lease_seconds=None if lease is None else seconds(lease)))
        self._processes = _processes.Processes()
        self._pid = os.getpid()
        self._url = url
        self._api_key = api_key
        self._offers: dict[str, Offer] = {}

    @overload
    def capability[F: Callable[..., Any]](self, name: F, /) -> F: ...
    @overload
    def capability[F: Callable[..., Any]](
        self,
        name: str | None = None,
        /,
        *,
        description: str | None = None,
        timeout: Duration | None = None,
        executor: Literal["process"] | None = None,
        retry: Retry | None = None,
        tags: Sequence[str] = (),
        expose: Exposure | None = None,
        untrusted: Guard | None = None,
        limits: Sequence[str] = (),
        label_fields: LabelFields = (),
        route_by: str | None = None,
        expiration: Duration | None = None,
        breaker: Breaker | Literal[False] | None = None,
    ) -> Callable[[F], F]: ...
    def capability(
        self,
        name: Any = None,
        /,
        *,
        description: str | None = None,
        timeout: Duration | None = None,
        executor: Literal["process"] | None = None,
        retry: Retry | None = None,
        tags: Sequence[str] = (),
        expose: Exposure | None = None,
        untrusted: Guard | None = None,
        limits: Sequence[str] = (),
        label_fields: LabelFields = (),
        route_by: str | None = None,
        expiration: Duration | None = None,
        breaker: Breaker | Literal[False] | None = None,
    ) -> Any:
        """Offers a function as a capability. Its name, docstring and type hints describe the capability.

        An `async def` runs on the event loop, and a `def` in a thread. `timeout`, `expiration` and `retry` apply to
        tasks that have none of their own. `expose` offers it to callers outside the fleet: `["a2a", "mcp"]`, or
        `{"protocols": ["mcp"], "budget": {"usd": 1}}`.

        With `executor="process"`, the function runs in a child process, which a timeout or cancellation kills.

        With `untrusted="ask"`, work from outside the fleet waits for a person's approval. With "refuse", it fails,
        and with "allow", it runs. By default, it waits once another handler or a model has read the outside text.
        Every task of the capability counts towards `limits`, such as `["openai"]`, in addition to its own.
        `label_fields` are the input fields that become labels: `["repo"]`, or `{"customer": "order.customer_id"}`.
        `route_by` names a label, for each value of which learned routing compares the agents separately.
        `breaker` adjusts the circuit breakers of the capability, and False turns them off.
        """
        if callable(name):
            return self.capability()(name)
        if executor not in (None, "process"):
            raise ValueError(f'executor must be "process" or None, but is {executor!r}.')

        def register[F: Callable[..., Any]](function: F) -> F:
            signature = Signature(function, name or function.__name__, Context, SyncContext)
            invoke: Invoke = functools.partial(call_handler, signature)
            if executor == "process":
                self._processes.add(signature.name, function)
                invoke = self._processes.invoke
            record = _record(
                signature,
                description,
                tags,
                retry,
                expose,
                untrusted,
                limits,
                label_fields,
                route_by,
                expiration,
                breaker,
            )
            if timeout is not None:
                record = {**record, "timeout_ms": seconds(timeout) * 1000}
            offer = Offer(record, invoke, None if timeout is None else seconds(timeout))
            self._offer(replace(offer, max_waiting=_MAX_WAITING_PROCESSES) if executor == "process" else offer)
            return function

        return register

    @overload
    def workflow[F: Callable[..., Any]](self, name: F, /) -> F: ...
    @overload
    def workflow[F: Callable[..., Any]](
        self,
        name: str | None = None,
        /,
        *,
        description: str | None = None,
        retry: Retry | None = None,
        tags: Sequence[str] = (),
        expose: Exposure | None = None,
        untrusted: Guard | None = None,
        limits: Sequence[str] = (),
        label_fields: LabelFields = (),
        route_by: str | None = None,
        expiration: Duration | None = None,
        breaker: Breaker | Literal[False] | None = None,
        version: str = "1",
        previous: Mapping[str, Callable[..., Any]] | None = None,
        strict: bool = True,
        renew_keys: bool | None = None,
    ) -> Callable[[F], F]: ...
    def workflow(
        self,
        name: Any = None,
        /,
        *,
        description: str | None = None,
        retry: Retry | None = None,
        tags: Sequence[str] = (),
        expose: Exposure | None = None,
        untrusted: Guard | None = None,
        limits: Sequence[str] = (),
        label_fields: LabelFields = (),
        route_by: str | None = None,
        expiration: Duration | None = None,
        breaker: Breaker | Literal[False] | None = None,
        version: str = "1",
        previous: Mapping[str, Callable[..., Any]] | None = None,
        strict: bool = True,
        renew_keys: bool | None = None,
    ) -> Any:
        """Offers an `async def` as a workflow. It takes a Flow, and is otherwise like a capability.

        A workflow finishes on the `version` that started it. `previous` has the functions of earlier versions.

        If a new step would run before steps that have already run, the workflow is held until the code fits its history
        again. With `strict=False`, the step runs, and is reported.

        With `renew_keys`, a replay after compensation gives a new idempotency key to each step that had finished or
        failed after an undone step. With False, such a step gets one only if a result before it has changed. Without
        either, a replay that would skip such a step is refused.
        """
        if callable(name):
            return self.workflow()(name)
        if version in (previous or {}):
            raise ValueError(f"Version '{version}' is also in `previous`. Next: give the new code another version.")

        def register[F: Callable[..., Any]](function: F) -> F:
            workflow = Workflow(name or function.__name__, {version: function, **(previous or {})}, strict, renew_keys)
            tagged = [*tags, "workflow"]
            record = _record(
                workflow.signature,
                description,
                tagged,
                retry,
                expose,
                untrusted,
                limits,
                label_fields,
                route_by,
                expiration,
                breaker,
            )
            record["workflow_versions"] = [version, *(previous or {})]
            self._offer(Offer(record, workflow.invoke))
            return function

        return register

    def _offer(self, offer: Offer) -> None:
        name = offer.record["name"]
        if self._serving is not None:
            raise RuntimeError(f"Agent '{self.id}' is already running. Next: define '{name}' before starting it.")
        if name in self._offers:
            raise ValueError(f"Agent '{self.id}' already offers '{name}'.")
        self._offers[name] = offer

    @property
    def _is_running(self) -> bool:
        """False in a process that was forked from a running agent. That process may start the agent too."""
        return self._serving is not None and self._pid == os.getpid()

    @property
    def client(self) -> AsyncClient:
        """A client that acts as this agent, for use on its event loop while it runs."""
        if not self._is_running:
            instead = "use context.client" if _processes.is_child else "start it before using its client"
            raise RuntimeError(f"Agent '{self.id}' is not running in this process. Next: {instead}.")
        return AsyncClient._within(self._transport, None)

    def run(self) -> None:
        """Runs the agent until SIGTERM or SIGINT, then drains it. A second signal releases its tasks immediately."""
        log_to_stderr(logging.INFO)
        asyncio.run(self.serve())

    async def serve(self) -> None:
        """Like run(), on the running event loop."""
        await self.start()
        assert self._serving is not None
        loop = asyncio.get_running_loop()
        is_main = threading.current_thread() is threading.main_thread()
        previous = {
            number: signal.signal(number, lambda *_: loop.call_soon_threadsafe(self._on_signal))
            for number in ((signal.SIGTERM, signal.SIGINT) if is_main else ())
        }

        def restore_signals() -> None:
            while previous:
                signal.signal(*previous.popitem())

        # A process that a handler forks would ignore SIGTERM, and multiprocessing would wait for it indefinitely.
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=restore_signals)
        try:
            log.info("Agent '%s' is running: %s", self.id, ", ".join(self._offers))
            await asyncio.wait([self._serving])
        finally:
            restore_signals()
            await self.stop()

    def _on_signal(self) -> None:
        (self._hurry if self._stopping.is_set() else self._stopping).set()

    async def start(self) -> None:
        """Registers the agent, and runs it in the background until stop(). Installs no signal handlers."""
        if self._is_running:
            raise RuntimeError(f"Agent '{self.id}' is already running.")
        if _processes.is_child:
            raise RuntimeError(f"Agent '{self.id}' was started in the child process of a handler")
        capabilities = [offer.record for offer in self._offers.values()]
        card = {**self._card, "process_id": _process_id(os.getpid()), **_version_field()}
        waits = os.environ.get("MUSTER_STARTUP") == "wait"
        transport = Transport(find_endpoint(self._url, self._api_key), 0 if waits else _STARTUP_RETRY, self.id)
        card = {**card, "capacity": self._concurrency, "capabilities": capabilities}
        session = Session(transport, card, tuple(self._middleware))
        try:
            await self._processes.start(transport.endpoint, self.id)
            await self._join(session, waits)
        except BaseException:
            await self._processes.close()
            await transport.close()
            raise
        transport.retry_for = math.inf
        self._transport, self._pid = transport, os.getpid()
        self._stopping, self._hurry = asyncio.Event(), asyncio.Event()
        self._serving = asyncio.create_task(self._serve(session))

    async def _join(self, session: Session, waits: bool) -> None:
        """If it `waits`, it also outlasts a refused API key, which may not exist yet. It logs each cause once."""
        logged: set[str] = set()
        while True:
            try:
                await self._subscribe(session)
                return await session.register()
            except MusterError as error:
                if not (waits and (error.retryable or isinstance(error, Unauthenticated | Forbidden))):
                    raise
                if str(error) not in logged:
                    log.warning("Waiting to start. %s", error)
                logged.add(str(error))
            await asyncio.sleep(_STARTUP_PAUSE)

    async def stop(self) -> None:
        """Drains and deregisters the agent. Raises the error that stopped it earlier, such as AgentReplaced."""
        if self._serving is not None and self._is_running:
            self._stopping.set()
            try:
                await self._serving
            finally:
                self._serving = None

    async def _serve(self, session: Session) -> None:
        worker = Worker(session, self._offers, self._concurrency)
        log_handler = TaskLogHandler(session)
        logging.root.addHandler(log_handler)
        jobs = Jobs()
        intake = [asyncio.create_task(call) for call in (worker.claim(), *self._listen(session, jobs))]
        heartbeat = asyncio.create_task(keep_alive(session, worker))
        upkeep = [asyncio.create_task(call) for call in (worker.results.run(), worker.report_stuck())]
        upkeep.append(asyncio.create_task(Responder(session, self._offers, self._concurrency, jobs).run()))
        stopping = asyncio.create_task(self._stopping.wait())
        try:
            ended, _ = await asyncio.wait([stopping, heartbeat, *intake, *upkeep], return_when=asyncio.FIRST_COMPLETED)
            for error in [task.exception() for task in ended]:
                if error is not None:
                    log.error("Agent '%s' has stopped: %s", self.id, error)
                    raise error
            log.info("Agent '%s' is draining.", self.id)
            session.is_leaving = True
            session.grace = (asyncio.get_running_loop().time(), self._drain_timeout)
            self._processes.drain(self._drain_timeout)
            await cancel(*intake)
            await asyncio.gather(*(each.drain(self._drain_timeout, self._hurry) for each in (worker, jobs)))
        finally:
            session.is_leaving = True
            await cancel(stopping, *intake, *upkeep)
            await asyncio.gather(worker.abandon(), jobs.abandon())
            await self._processes.close()
            # Last, because the API soon takes the end of the heartbeats for a crash.
            await cancel(heartbeat)
            await session.leave()
            logging.root.removeHandler(log_handler)

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stop()

    def __enter__(self) -> Self:
        """Runs the agent in a background thread for the duration of the block."""
        self._thread = LoopThread(f"muster-{self.id}")
        try:
            wait_on(self._thread.loop, self.start())
        except BaseException:
            self._thread.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        try:
            wait_on(self._thread.loop, self.stop())
        finally:
            self._thread.close()
