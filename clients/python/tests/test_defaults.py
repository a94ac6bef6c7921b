"""Workflows are strict unless they opt out, and the setting `defaults` cannot select other behaviour."""

from typing import Any

import pytest

from muster import Agent, Flow
from muster.errors import InvalidConfig
from muster.testing import World


def shop(step: str, ran: list[str], defaults: Any = None, **options: Any) -> Agent:
    agent = Agent("shop", defaults=defaults)

    @agent.workflow(**options)
    async def order(flow: Flow) -> None:
        await flow.step(step, ran.append, step)
        await flow.sleep("pack", 3600)

    return agent


@pytest.mark.parametrize(
    ("variable", "options", "is_held"),
    [
        ("", {}, True),
        ("", {"defaults": "0.3"}, True),
        ('"0.3"\r', {}, True),
        ("", {"strict": False}, False),
    ],
)
def test_a_renamed_step_holds_its_workflow(
    muster_world: World, monkeypatch: pytest.MonkeyPatch, variable: str, options: dict[str, Any], is_held: bool
) -> None:
    monkeypatch.setenv("MUSTER_DEFAULTS", variable)
    ran: list[str] = []
    with shop("debit", ran, **options):
        task = muster_world.client.submit("order")
        muster_world.until(lambda: muster_world.client.task(task)["status"] == "suspended")
    with shop("charge", ran, **options):
        muster_world.advance(3630)
    assert ran == (["debit"] if is_held else ["debit", "charge"])
    assert ("WORKFLOW_HELD" in str(muster_world.client.task(task))) == is_held


@pytest.mark.parametrize("value", ["0.2", "0.4"])
def test_other_defaults_are_refused(muster_world: World, monkeypatch: pytest.MonkeyPatch, value: str) -> None:
    with pytest.raises(InvalidConfig, match=r"`defaults` is .* remove the setting.*Upgrading"):
        shop("debit", [], value)
    monkeypatch.setenv("MUSTER_DEFAULTS", value)
    with pytest.raises(InvalidConfig, match=r"`MUSTER_DEFAULTS` is .* remove the setting"):
        muster_world.start(Agent("shop"))
