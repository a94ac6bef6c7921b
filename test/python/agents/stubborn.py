"""A handler that a cancellation cannot stop. test/python/lending.test.ts drives it."""

import time

from muster import Agent

agent = Agent("stubborn", concurrency=2, drain_timeout=0, defaults="0.3")


@agent.capability
def persists(seconds: float) -> float:
    """Returns when it started."""
    start = time.time()
    print(f"persists for {seconds:g}", flush=True)
    time.sleep(seconds)
    return start


agent.run()
