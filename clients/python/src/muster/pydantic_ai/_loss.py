"""What happens if a replay would not restore exactly what a step has done."""

from .._attempt import Attempt
from .._transport import log
from ..errors import UnrecordableResult


def loss(step: str, problem: str) -> UnrecordableResult:
    """`problem` ends with its remedy."""
    return UnrecordableResult(f"A replay cannot restore what step '{step}' has done: {problem}.")


def report(attempt: Attempt, error: Exception) -> None:
    """Stops the task. Release 0.2 restored nothing, and its programs may not need that, so they only get a warning."""
    if attempt.has_default("refuses_unstorable_state"):
        # The code may catch the error, and may be running in a thread.
        attempt.loop.call_soon_threadsafe(attempt.fail, error)
        raise error
    log.warning("Task '%s' continues, but defaults 0.3 would stop it with this error: %s", attempt.id, error)
