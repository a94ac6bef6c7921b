"""Checks the workflows of an agent against exported histories, as `muster workflow check` does."""

import os
from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import dataclass, field

from .._agent import Agent
from .._check import offer, versions_of, workflows_of
from ._server import Server, result_of


@dataclass(frozen=True)
class Finding:
    """The findings of one workflow type and kind whose steps differ only in their numbers."""

    type: str
    kind: str
    """'behind', 'unreached', 'approval', 'kind', 'prompt', 'version', 'error', 'unreadable' or 'stranded'.

    A gap may also be 'price', 'reused' or 'unrecorded'.
    """
    message: str
    next: str
    """What to do about it."""
    workflows: int
    examples: list[str]
    """The ids of up to five of the workflows."""
    steps: list[str]


@dataclass(frozen=True)
class CheckReport:
    """It is true if nothing has a finding."""

    safe: bool
    checked: int
    unsafe: int
    findings: list[Finding]
    text: str
    """The report as `muster workflow check` prints it."""
    complete: bool = False
    """All work fits, and none is left unchecked."""
    gaps: list[Finding] = field(default_factory=list)
    """What could not be checked."""

    def __bool__(self) -> bool:
        return self.safe


def check_workflows(
    agents: Agent | Iterable[Agent], export: str | os.PathLike[str], *, server: Server | None = None
) -> CheckReport:
    """Runs the agents' workflows against the unfinished ones in a file of `muster workflow export`.

    No step runs, but code outside steps does. Under pytest, pass the fixture `muster_server`. Without `server`, one is
    started, as with Server(os.environ.get("MUSTER_PROGRAM")).
    """
    workflows = workflows_of([agents] if isinstance(agents, Agent) else agents)
    with ExitStack() as cleanup:
        used = server or cleanup.enter_context(Server(os.environ.get("MUSTER_PROGRAM") or None))
        first = used._exchange({"do": "check", "export": os.path.abspath(export), "workflows": versions_of(workflows)})
        try:
            last = offer(workflows, used._exchange, first)
        except BaseException:
            # The server would take the next command for a response.
            while "sandbox" in used._exchange({"gives_up": True}):
                pass
            raise
    report = result_of(last)
    findings, gaps = (
        [Finding(**{name: each[name] for name in Finding.__annotations__}) for each in report.get(part, ())]
        for part in ("findings", "gaps")
    )
    return CheckReport(
        report["safe"],
        report["checked"],
        report["unsafe"],
        findings,
        report["text"],
        report.get("complete", False),
        gaps,
    )
