"""A guard does not start a handler again, and a handler that does start again keeps the winners of its races."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from muster import Agent, Context, TaskCancelled
from muster.testing import World

READS: dict[str, Callable[[Context], Awaitable[object]]] = {
    "itself": lambda context: context.mark_untrusted("web"),
    "subtask": lambda context: context.subtask("page", "browse"),
    "client": lambda context: context.client.call("browse"),
    "beside a wait": lambda context: asyncio.gather(context.sleep("nap", 0.01), context.mark_untrusted("web")),
}


def guarded(seen: list[str]) -> Agent:
    agent = Agent("shop")

    @agent.capability
    async def browse(context: Context) -> None:
        await context.mark_untrusted("web")

    @agent.capability(untrusted="ask")
    async def deploy(read: str, context: Context) -> None:
        seen.append("start")
        await READS[read](context)
        seen.append("read")

    return agent


@pytest.mark.parametrize("read", READS)
def test_a_guarded_handler_continues_after_the_approval(muster_world: World, read: str) -> None:
    seen: list[str] = []
    muster_world.start(guarded(seen))
    task = muster_world.submit("deploy", {"read": read})
    muster_world.approval(task)
    assert seen == ["start"]
    muster_world.client.approve(task)
    muster_world.result(task)
    assert seen == ["start", "read"]


@pytest.mark.parametrize("read", ["itself", "subtask"])
def test_a_refusal_cancels_a_guarded_handler(muster_world: World, read: str) -> None:
    seen: list[str] = []
    muster_world.start(guarded(seen))
    task = muster_world.submit("deploy", {"read": read})
    muster_world.approval(task)
    muster_world.client.refuse(task, "no")
    with pytest.raises(TaskCancelled):
        muster_world.result(task)
    assert seen == ["start"]


@pytest.mark.parametrize(("winner", "loser"), [("effect", "wait"), ("wait", "effect"), ("effect", "other")])
@pytest.mark.parametrize("cancels", [False, True])
def test_a_race_keeps_its_winner_in_a_retry(muster_world: World, winner: str, loser: str, cancels: bool) -> None:
    agent = Agent("shop")
    effects: list[str] = []
    runs: list[int] = []

    @agent.capability
    async def job(context: Context) -> None:
        runs.append(context.attempt)
        is_decided = asyncio.Event()

        async def lose() -> None:
            effects.append("loser")
            await is_decided.wait()

        def begin(name: str) -> asyncio.Task[object]:
            if name == "wait":
                return asyncio.create_task(context.sleep("limit", 0.2 if name == winner else 60), name=name)
            return asyncio.create_task(context.once(name, str if name == winner else lose), name=name)

        await context.sleep("before", 0.01)
        done, pending = await asyncio.wait([begin(loser), begin(winner)], return_when=asyncio.FIRST_COMPLETED)
        if cancels:
            for each in pending:
                each.cancel()
        first = "+".join(sorted(each.get_name() for each in done))
        await context.once(f"after {first}", effects.append, first)
        is_decided.set()
        await context.sleep("later", 3600)
        if len(runs) == 1:
            raise ConnectionError

    muster_world.start(agent)
    muster_world.result(muster_world.submit("job"))
    assert len(runs) == 2
    assert sorted(effects) == sorted([winner] if loser == "wait" else ["loser", winner])
