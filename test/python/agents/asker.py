"""The agent of test/python/a2a.full.test.ts."""

from muster import Agent, Context, SyncContext

agent = Agent("asker")


@agent.capability(expose=["a2a"])
async def double(context: Context) -> int:
    return 2 * int(await context.ask_caller("number", "Which number?", returns=int))


@agent.capability(expose=["a2a"])
def greet(context: SyncContext) -> str:
    return f"Hello, {context.ask_caller('name', 'Who?')}"


agent.run()
