"""Copies what a handler logs with the standard `logging` module to the log of its task."""

import json
import logging
import os
import sys
from datetime import UTC, datetime

from ._attempt import current_attempt
from ._redact import without_secrets

_STANDARD_FIELDS = {*vars(logging.makeLogRecord({})), "message", "asctime"}
_MAX_CHARACTERS = 8000

# These reach the application's own handlers too.
for _name in ("muster", "muster.task", "muster.models"):
    logging.getLogger(_name).addFilter(without_secrets)


def log_to_stderr(level: int) -> None:
    """Has no effect if the application has configured logging."""
    handler = logging.StreamHandler()
    handler.addFilter(without_secrets)
    if os.environ.get("MUSTER_LOG_FORMAT") == "json" and not sys.stderr.isatty():
        handler.setFormatter(_JsonLines())
    logging.basicConfig(level=level, format="%(asctime)s %(levelname)s %(name)s: %(message)s", handlers=[handler])


class _JsonLines(logging.Formatter):
    """The format of the log of Muster's other processes."""

    def format(self, record: logging.LogRecord) -> str:
        time = datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds")
        message = super().format(record)
        return json.dumps({"level": _level(record.levelno), "time": time, "component": record.name, "msg": message})


class TaskLogHandler(logging.Handler):
    """A handler for the root logger. Each running agent has one, for the tasks of its own session."""

    def __init__(self, session: object) -> None:
        super().__init__()
        self._session = session

    def emit(self, record: logging.LogRecord) -> None:
        self._keep_last_resort(record)
        attempt = current_attempt.get()
        if attempt is None or attempt.session is not self._session or record.name == "muster":
            return
        if attempt.is_replaying or attempt.requester is not None:
            return
        try:
            fields = {name: _field(value) for name, value in vars(record).items() if name not in _STANDARD_FIELDS}
            message = self.format(record)[:_MAX_CHARACTERS]
            line = json.dumps({"level": _level(record.levelno), "message": message, "fields": fields})
            attempt.loop.call_soon_threadsafe(attempt.output.log, line)
        except Exception:
            self.handleError(record)

    def _keep_last_resort(self, record: logging.LogRecord) -> None:
        """Python prints warnings only if no handler exists, so this handler would otherwise silence them."""
        fallback = logging.lastResort
        if fallback and record.levelno >= fallback.level and logging.root.handlers == [self]:
            without_secrets(record)
            fallback.handle(record)


def _level(number: int) -> str:
    if number >= logging.WARNING:
        return "error" if number >= logging.ERROR else "warn"
    return "info" if number >= logging.INFO else "debug"


def _field(value: object) -> object:
    try:
        text = json.dumps(value, allow_nan=False, default=str)
    except TypeError, ValueError:
        return repr(value)[:_MAX_CHARACTERS]
    return json.loads(text, parse_int=_integer) if len(text) <= _MAX_CHARACTERS else "[large]"


def _integer(digits: str) -> int | str:
    """The API refuses a whole batch of lines for one integer that it would round, such as time.time_ns()."""
    return int(digits) if abs(int(digits)) <= 2**53 else digits
