"""Shows in `muster task why` that a task waits for a server."""

import asyncio
import time
from concurrent.futures import Future

from ._attempt import Attempt
from ._json import present
from ._transport import log
from .errors import MusterError

_MAX_CHARACTERS = 1000


class OutageReport:
    """Its methods return immediately, and may be called from any thread."""

    def __init__(self, attempt: Attempt | None) -> None:
        self._attempt = attempt
        self._began = time.monotonic()
        self._last: Future[None] | None = None

    def failed(self, error: Exception) -> None:
        if self._last is None or self._last.done():
            self._start(str(error)[:_MAX_CHARACTERS])

    def end(self) -> None:
        if self._last is not None:
            self._start(None)

    def _start(self, error: str | None) -> None:
        attempt = self._attempt
        if attempt is not None and attempt.requester is None and not attempt.has_ended:
            self._last = asyncio.run_coroutine_threadsafe(self._send(attempt, error, self._last), attempt.loop)

    async def _send(self, attempt: Attempt, error: str | None, earlier: Future[None] | None) -> None:
        if earlier is not None:
            await asyncio.wrap_future(earlier)
        body = present(error=error, waited_ms=round((time.monotonic() - self._began) * 1000), **attempt.fence)
        try:
            await attempt.session.transport.call("POST", f"{attempt.path}/outage", body, retry_for=0)
        except MusterError as refusal:
            # The attempt may have ended.
            log.debug("The wait of task '%s' was not reported: %s", attempt.id, refusal)
