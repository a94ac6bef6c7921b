"""Offers the workflows of agents to the sandboxes of a check; see src/interfaces/testing/server/served-check.ts.

Invariant: during a check, no function of a step or of an `undo` runs, and every client connects to the sandbox.
"""

import functools
import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any

from . import _settings
from ._agent import Agent
from ._attempt import Attempt
from ._transport import log
from ._worker import Invoke, Offer
from .errors import InvalidInput

Json = dict[str, Any]

NOWHERE = _settings.Endpoint("http://127.0.0.1:0", None)
"""Where clients connect while no sandbox is open. No process can listen on this port."""


def workflows_of(agents: Iterable[Agent]) -> dict[str, Offer]:
    """Without the limits, guards and breakers, which would keep a task from starting. Raises InvalidInput."""
    found: dict[str, Offer] = {}
    for agent in dict.fromkeys(agents):
        for name, offer in agent._offers.items():
            if "workflow_versions" not in offer.record:
                continue
            if name in found:
                raise InvalidInput(f"Two agents offer the workflow '{name}'. Next: check one agent at a time.")
            kept = {
                key: offer.record[key] for key in ("name", "tags", "retry", "workflow_versions") if key in offer.record
            }
            found[name] = Offer({**kept, "breaker": False}, functools.partial(_without_steps, offer.invoke))
    return found


def versions_of(workflows: Mapping[str, Offer]) -> dict[str, list[str]]:
    return {name: offer.record["workflow_versions"] for name, offer in workflows.items()}


async def _without_steps(invoke: Invoke, attempt: Attempt) -> Any:
    attempt.is_checked = True
    return await invoke(attempt)


def offer(workflows: Mapping[str, Offer], exchange: Callable[[Json], Json], message: Json) -> Json:
    """Follows the messages of a check, beginning with `message`, and returns the first that is not about a sandbox."""
    with _settings.redirected(NOWHERE), _quiet(), ExitStack() as serving:
        while "sandbox" in message:
            serving.close()
            if sandbox := message["sandbox"]:
                serving.enter_context(_settings.redirected(_settings.Endpoint(sandbox["url"], sandbox["api_key"])))
                agent = Agent("check", concurrency=sandbox["concurrency"], drain_timeout=0)
                agent._offers = dict(workflows)
                serving.enter_context(agent)
            message = exchange({})
    return message


@contextmanager
def _quiet() -> Iterator[None]:
    """The report has the errors that the agent would log for each workflow."""
    level = log.level
    log.setLevel(logging.ERROR)
    try:
        yield
    finally:
        log.setLevel(level)
