"""The fixture `muster_world` is a Muster in memory, whose clock skips every wait."""

import pytest
from muster.testing import World
from pydantic_ai.models.test import TestModel

from app.tickets import Answer, Ticket, create_helpdesk


@pytest.fixture
def mails(muster_world: World) -> list[str]:
    sent: list[str] = []
    model = TestModel(custom_output_text="Sorry!")
    muster_world.start(create_helpdesk(model, lambda to, text, key: sent.append(f"{to}: {text}")))
    return sent


def test_an_approved_reply_is_sent_once_despite_a_crash(muster_world: World, mails: list[str]) -> None:
    muster_world.crash_after("send reply")
    task = muster_world.client.submit("answer_ticket", Ticket("ann", "It broke.", refund_usd=200))
    assert muster_world.approval(task).question == "Promise ann a refund of $200?"
    assert mails == []

    muster_world.client.approve(task)
    assert muster_world.result(task, Answer) == Answer("Sorry!", sent=True)
    assert mails == ["ann: Sorry!"]


def test_nothing_is_sent_if_nobody_approves_within_a_week(muster_world: World, mails: list[str]) -> None:
    task = muster_world.client.submit("answer_ticket", Ticket("ann", "It broke.", refund_usd=200))
    assert not muster_world.result(task, Answer).sent
    assert mails == []
