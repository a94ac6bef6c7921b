"""A handler that outlives its attempt keeps its locks until it returns."""

import threading

import pytest

from muster import Agent, Retry, _worker
from muster.testing import World


@pytest.mark.parametrize("ending", ["timeout", "cancellation"])
def test_the_next_holder_waits(muster_world: World, monkeypatch: pytest.MonkeyPatch, ending: str) -> None:
    monkeypatch.setattr(_worker, "_RENEW_GRACE", 0.02)
    agent = Agent("ops")
    started: list[str] = []
    may_return = threading.Event()

    @agent.capability(retry=Retry(max_attempts=1))
    def migrate(name: str) -> None:
        started.append(name)
        may_return.wait()

    client = muster_world.client
    muster_world.patience = 0.3
    muster_world.start(agent)
    first = client.submit(
        "migrate", {"name": "first"}, locks=["db:orders"], timeout=0.1 if ending == "timeout" else 3600
    )
    muster_world.until(lambda: started)
    second = client.submit("migrate", {"name": "second"}, locks=["db:orders"])
    if ending == "cancellation":
        client.cancel(first)
    try:
        for _ in range(8):
            muster_world.advance(10)
        assert started == ["first"]
    finally:
        may_return.set()
    muster_world.result(second)
