"""What happens if a replay would not restore exactly what a step has done."""

from .._attempt import Attempt
from .._transport import log
from ..errors import UnrecordableResult


def loss(step: str, problem: str) -> UnrecordableResult:
    """`problem` ends with its remedy."""
    return UnrecordableResult(f"A replay cannot restore what step '{step}' has done: {problem}.")


def report(attempt: Attempt, error: Exception) -> None:
    """Stops the task. Work that began at defaults 0.2 has continued past such records, so it only gets a warning."""
    if attempt.began_at_0_2:
        log.warning("Task '%s' continues, because it began at defaults 0.2: %s", attempt.id, error)
        return
    # The code may catch the error, and may be running in a thread.
    attempt.loop.call_soon_threadsafe(attempt.fail, error)
    raise error
