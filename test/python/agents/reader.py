"""The agent of test/python/outages.full.test.ts."""

from muster import Agent, AsyncClient, Context, MusterError

agent = Agent("py")


@agent.capability
async def read(context: Context, task: str, how: str) -> object:
    """Reads an archived result. Only the context's client waits for the end of an outage."""
    print("effect", how)
    if how == "waiting":
        return (await context.client.task(task))["result"]
    async with AsyncClient(retry_for=0) as client:
        try:
            return (await client.task(task))["result"]
        except MusterError as error:
            raise RuntimeError("The lookup failed.") from error


agent.run()
