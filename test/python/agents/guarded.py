from muster import Agent, Context, Flow, SyncContext

agent = Agent("guarded")


@agent.capability
async def browse(context: Context) -> str:
    await context.mark_untrusted("web")
    return "page"


@agent.capability
def relay(context: SyncContext) -> str:
    assert context.untrusted is None
    context.client.call("browse")
    assert context.untrusted is not None
    return context.client.submit("deploy")


@agent.capability
async def ask(context: Context) -> str:
    await context.client.request("any", "browse")
    return await context.client.submit("deploy")


@agent.capability
async def read(task: str, channel: str, context: Context) -> str | None:
    if channel == "artifact":
        await context.client.artifact(task, "page.txt")
    else:
        await anext(context.client.stream(task, tree=channel == "tree"))
    return str(context.untrusted["source"]) if context.untrusted else None


@agent.workflow
async def notify(workflow: str, flow: Flow) -> None:
    await flow.task("read", "browse")
    await flow.step("send", lambda: flow.context.client.send_event(workflow, "go"))


@agent.capability(untrusted="ask")
async def deploy(context: Context) -> str:
    return str(context.untrusted and context.untrusted["source"])


agent.run()
