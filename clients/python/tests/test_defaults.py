"""A workflow keeps the level of defaults of the agent that began it, judged by whether a renamed step runs."""

from typing import Any

import pytest

from muster import Agent, Flow
from muster.errors import InvalidConfig
from muster.testing import World


def shop(level: Any, step: str, ran: list[str], **options: Any) -> Agent:
    agent = Agent("shop", defaults=level)

    @agent.workflow(**options)
    async def order(flow: Flow) -> None:
        await flow.step(step, ran.append, step)
        await flow.sleep("pack", 3600)

    return agent


@pytest.mark.parametrize(
    ("variable", "first", "later", "options", "is_held"),
    [
        ("", None, "0.3", {}, False),
        ("", "0.3", "0.2", {}, True),
        ("0.3", None, None, {}, True),
        ('"0.3"\r', None, None, {}, True),
        ("0.3", "0.2", None, {}, False),
        ("", "0.3", "0.3", {"strict": False}, False),
        ("", "0.2", "0.2", {"strict": True}, True),
    ],
)
def test_the_first_agent_decides(
    muster_world: World,
    monkeypatch: pytest.MonkeyPatch,
    variable: str,
    first: str | None,
    later: str | None,
    options: dict[str, bool],
    is_held: bool,
) -> None:
    monkeypatch.setenv("MUSTER_DEFAULTS", variable)
    ran: list[str] = []
    with shop(first, "debit", ran, **options):
        task = muster_world.client.submit("order")
        muster_world.until(lambda: muster_world.client.task(task)["status"] == "suspended")
    with shop(later, "charge", ran, **options):
        muster_world.advance(3630)
    assert ran == (["debit"] if is_held else ["debit", "charge"])
    assert ("WORKFLOW_HELD" in str(muster_world.client.task(task))) == is_held


def test_other_levels_are_refused(muster_world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(InvalidConfig, match="defaults must be the string"):
        shop(0.3, "debit", [])
    monkeypatch.setenv("MUSTER_DEFAULTS", "0.4")
    with pytest.raises(InvalidConfig, match="MUSTER_DEFAULTS must be"):
        muster_world.start(Agent("shop"))
