from muster import Agent, Context, Flow, SyncContext, describe_outcomes

agent = Agent("learning")


async def texts(context: Context) -> list[str]:
    return sorted(outcome.text for outcome in await context.recent_outcomes(capabilities=["work"]))


@agent.capability
async def handler(context: Context) -> list[list[str]]:
    before = await texts(context)
    await context.approve("go")
    return [before, await texts(context)]


@agent.workflow
async def workflow(flow: Flow) -> list[list[str]]:
    await flow.step("inside", texts, flow.context)
    before = await texts(flow.context)
    await flow.context.approve("go")
    return [before, await texts(flow.context)]


@agent.capability
def describe(untrusted: bool, context: SyncContext) -> dict[str, str | None]:
    outcomes = context.recent_outcomes(capabilities=["work"], comments=True, untrusted=untrusted)
    return {"block": describe_outcomes(outcomes), "source": context.untrusted and context.untrusted["source"]}


agent.run()
