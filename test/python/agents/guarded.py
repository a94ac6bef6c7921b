from muster import Agent, AsyncClient, Client, Context, Flow, Message, MusterError, SyncContext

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


@agent.capability
async def outer(context: Context) -> str:
    with Client() as client:
        client.result(await context.client.submit("write-page"))
        return client.submit("deploy")


@agent.capability
async def talk(context: Context) -> str:
    await context.mark_untrusted("web")
    thread = await context.client.threads.open("Page", participants=["guarded", "ann"])
    await context.client.threads.send(thread, "deploy", to="guarded")
    return thread


@agent.on_message
async def act(message: Message, client: AsyncClient) -> None:
    await client.submit("deploy")


@agent.capability
async def listen(thread: str, context: Context) -> str:
    await context.client.threads.messages(thread)
    return str(context.untrusted and context.untrusted["source"])


@agent.capability
async def cancel(task: str, context: Context) -> list[object]:
    await context.mark_untrusted("web")
    own = await context.client.cancel(await context.client.submit("unoffered"))
    try:
        return [own, await context.client.cancel(task)]
    except MusterError as error:
        return [own, error.code]


@agent.capability(untrusted="ask")
async def deploy(context: Context) -> str:
    return str(context.untrusted and context.untrusted["source"])


agent.run()
