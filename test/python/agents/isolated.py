"""The agent of test/python/executor.full.test.ts, whose handlers run in child processes."""

import ctypes
import os
import signal
import subprocess
import sys
import time
from dataclasses import dataclass

from muster import Agent, Context, NonRetryable, Retry, SyncContext

agent = Agent("isolated", concurrency=1)
ONCE = Retry(max_attempts=1)


@dataclass
class Process:
    pid: int
    parent: int


@agent.capability(executor="process")
def process() -> Process:
    return Process(os.getpid(), os.getppid())


@agent.capability(executor="process", retry=ONCE)
def hang(context: SyncContext) -> None:
    """Starts two processes, one of them in its own session, and then holds the GIL."""
    pids = [subprocess.Popen(["sleep", "600"], start_new_session=own).pid for own in (False, True)]
    print(f"hanging {context.id} in {os.getpid()} {pids[0]} {pids[1]}.")
    ctypes.PyDLL(None).sleep(600)


@agent.capability(executor="process", timeout=2, retry=ONCE)
def slow(context: SyncContext, extend: bool) -> None:
    if extend:
        context.extend(60)
    time.sleep(2.2 if extend else 600)


@agent.capability(executor="process", retry=ONCE, breaker=False)
def fail(how: str) -> None:
    if how == "raise":
        raise NonRetryable("No.", code="REFUSED")
    if how == "exit":
        os._exit(3)
    os.kill(os.getpid(), getattr(signal, how))


@agent.capability(executor="process")
async def use(context: Context) -> list[object]:
    first = await context.once("first", lambda: context.attempt)
    await context.progress(0.5, "half")
    context.log.info("Working")
    await context.emit("chunk")
    await context.mark_untrusted("web")
    decision = await context.approve("go")
    await context.spend(usd=1)
    return [first, context.attempt, bool(decision), await context.client.submit("process")]


if "nested" in sys.argv:
    agent.capability("nested", executor="process")(lambda: None)

if __name__ == "__main__" and "guarded" in sys.argv:

    @agent.capability(executor="process")
    def hidden() -> None: ...


if __name__ == "__main__" or "unguarded" in sys.argv:
    agent.run()
