"""A generated agent has the same results and effects on Muster, with a suspension at every wait, as without it."""

import array
import asyncio
import io
import itertools
import json
import random
import threading
import uuid
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

import httpx
import pydantic
import pydantic_ai
import pytest
from pydantic_ai import ModelRetry, RunContext
from pydantic_ai.capabilities import AbstractCapability, durable_operation
from pydantic_ai.messages import ModelMessage, ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import AgentInfo, FunctionModel
from pydantic_ai.tools import DeferredToolRequests, DeferredToolResults

from muster import Agent, Context, Flow, TaskFailed
from muster.pydantic_ai import MusterDurability
from muster.testing import World

Rounds = list[list[tuple[str, dict[str, Any]]]]


class Order(pydantic.BaseModel):
    item: str
    id: str = pydantic.Field(default_factory=lambda: uuid.uuid4().hex)


class Coupon(pydantic.BaseModel):
    percent: int = 0


class Wallet:
    def __init__(self) -> None:
        self.cents = 0


@dataclass
class Cart:
    prices: list[int] = field(default_factory=list)
    notes: dict[Any, Any] = field(default_factory=dict)
    tags: set[int] = field(default_factory=set)
    coupon: Coupon | None = None
    wallet: Wallet = field(default_factory=Wallet)
    ids: Any = field(default_factory=itertools.count)
    dice: random.Random = field(default_factory=lambda: random.Random(1))
    log: io.StringIO = field(default_factory=io.StringIO)
    purses: list[Wallet] = field(default_factory=list)
    payees: list[list[Wallet]] = field(default_factory=list)
    pair: tuple[list[int], ...] = field(default_factory=lambda: ([],))

    def __str__(self) -> str:
        cents = [each.cents for each in self.purses]
        more = [cents, self.pair, self.log.getvalue(), [each is HOUSE["till"] for (each,) in self.payees]]
        return f"{more} {self.prices} {self.notes} {sorted(self.tags)} {self.coupon!r} {self.wallet.cents}"


HOUSE = {"till": Wallet()}
OFFER = Coupon()

EDITS: list[Callable[[Cart, int], object]] = [
    lambda cart, n: cart.prices.append(n),
    lambda cart, n: cart.prices.extend([n, n]),
    lambda cart, n: cart.prices and cart.prices.pop(n % len(cart.prices)),
    lambda cart, n: cart.prices.clear(),
    lambda cart, n: setattr(cart, "prices", [n, *cart.prices]),
    lambda cart, n: cart.notes.setdefault(n % 3, []).append((n, 1.0)),
    lambda cart, n: cart.notes.pop(n % 3, None),
    lambda cart, n: cart.tags.symmetric_difference_update({n % 4}),
    lambda cart, n: setattr(cart, "coupon", None if n % 3 == 0 else Coupon(percent=n)),
    lambda cart, n: setattr(cart.coupon or Coupon(), "percent", n),
    lambda cart, n: setattr(cart.wallet, "cents", cart.wallet.cents + n),
    lambda cart, n: cart.purses.insert(0, cart.wallet),
    lambda cart, n: setattr(cart, "wallet", Wallet()),
    lambda cart, n: cart.purses.extend([Wallet()] * 2),
    lambda cart, n: setattr(cart.purses[n % len(cart.purses)] if cart.purses else Wallet(), "cents", n),
    lambda cart, n: cart.notes.update({n % 3: cart.notes.pop(n % 3, cart.prices)}),
    lambda cart, n: setattr(cart, "pair", (cart.prices, *cart.pair)),
    lambda cart, n: cart.pair[-1].append(n),
    lambda cart, n: cart.payees.append([HOUSE["till"]]),
]


def following(rounds: Rounds) -> FunctionModel:
    async def reply(messages: list[ModelMessage], info: AgentInfo) -> ModelResponse:
        done = sum(each.kind == "response" for each in messages)
        if done < len(rounds):
            return ModelResponse([ToolCallPart(name, arguments) for name, arguments in rounds[done]])
        if info.output_tools:
            return ModelResponse([ToolCallPart(info.output_tools[0].name, {"item": "lamp"})])
        return ModelResponse([TextPart("Done.")])

    return FunctionModel(reply)


class ApprovesAll(pydantic_ai.capabilities.AbstractCapability[Any]):
    async def handle_deferred_tool_calls(self, ctx: RunContext[Any], *, requests: DeferredToolRequests) -> Any:
        return DeferredToolResults(approvals={call.tool_call_id: True for call in requests.approvals})


async def shop(seed: int, capability: Any, effects: list[str], wait: Callable[[str], Awaitable[object]]) -> list[str]:
    draw = random.Random(seed)

    def edits() -> list[tuple[str, dict[str, Any]]]:
        return [("edit", {"kind": draw.randrange(len(EDITS)), "n": draw.randrange(99)}) for _ in range(5)]

    rounds: Rounds = [edits(), [*edits(), ("invoice", {})], [("pay", {})], [*edits(), ("invoice", {})]]
    rejections, has_function = draw.randrange(2), draw.random() < 0.5

    booked: list[str] = []

    async def edit(run: RunContext[Cart], kind: int, n: int) -> None:
        EDITS[kind](run.deps, n)

    async def validate(run: RunContext[Cart]) -> None:
        run.deps.tags.add(200)

    async def invoice(run: RunContext[Cart]) -> None:
        print(next(run.deps.ids), run.deps.dice.random(), file=run.deps.log)

    async def pay(run: RunContext[Cart]) -> None:
        effects.append(f"paid {run.deps}")

    async def book(run: RunContext[Cart], order: Order) -> Order:
        effects.append("booked")
        booked.append(order.item)
        run.deps.tags.add(100)
        return order

    clerk: Any = pydantic_ai.Agent(
        following(rounds),
        deps_type=Cart,
        output_type=book if has_function else Order,
        tools=[edit, pydantic_ai.Tool(invoice, args_validator=validate), pydantic_ai.Tool(pay, requires_approval=True)],
        capabilities=[capability],
    )

    @clerk.output_validator  # type: ignore[untyped-decorator]
    async def in_stock(order: Order) -> Order:
        effects.append("checked")
        if effects.count("checked") <= rejections:
            raise ModelRetry("Sold out.")
        return order

    cart = Cart()
    wallet = cart.wallet
    result = await clerk.run("Buy a lamp.", deps=cart)
    await wait(f"{result.output.id} {result.all_messages_json()!r}")
    return [str(cart), str(wallet.cents), str(result.usage.requests), *booked]


def approve_all(world: World, tasks: list[str]) -> None:
    def step() -> bool:
        states = {task: world.client.task(task)["status"] for task in tasks}
        for approval in world.client.approvals():
            if states[approval.task] == "suspended":
                world.client.approve(approval.task, key=approval.key)
        return all(state in ("completed", "dead") for state in states.values())

    world.until(step, timeout=120)


def test_generated_agents(muster_world: World) -> None:
    seeds = range(12)
    agent = Agent("shop", concurrency=20)
    effects: dict[int, list[str]] = {seed: [] for seed in seeds}
    ids: dict[int, set[str]] = {seed: set() for seed in effects}

    async def serve(seed: int, waits: Flow | Context) -> list[str]:
        async def wait(id: str) -> None:
            ids[seed].add(id)
            await waits.approve("ship")

        return await shop(seed, MusterDurability(key="shop" if seed % 2 else None), effects[seed], wait)

    @agent.workflow
    async def as_workflow(seed: int, flow: Flow) -> list[str]:
        return await serve(seed, flow)

    @agent.capability
    async def as_handler(seed: int, context: Context) -> list[str]:
        return await serve(seed, context)

    muster_world.start(agent)
    tasks = [muster_world.client.submit("as_handler" if seed % 3 else "as_workflow", {"seed": seed}) for seed in ids]
    approve_all(muster_world, tasks)
    for seed, task in zip(seeds, tasks, strict=True):
        alone: list[str] = []
        expected = asyncio.run(shop(seed, ApprovesAll(), alone, lambda _: asyncio.sleep(0)))
        assert (seed, muster_world.result(task), effects[seed], len(ids[seed])) == (seed, expected, alone, 1)


def test_an_output_function_may_hand_over_to_an_agent_that_waits(muster_world: World) -> None:
    agent = Agent("shop")
    seen: dict[str, set[str]] = {}

    async def pay() -> None:
        pass

    async def hand_over(item: str) -> Order:
        tools = [pydantic_ai.Tool(pay, requires_approval=True)]
        await pydantic_ai.Agent(following([[("pay", {})]]), tools=tools, capabilities=[MusterDurability()]).run(item)
        return Order(item=item)

    async def sell(flow: Flow) -> None:
        front = pydantic_ai.Agent[Any, Order](following([]), output_type=hand_over, capabilities=[MusterDurability()])
        seen.setdefault(flow.id, set()).add((await front.run("Sell.")).output.id)
        await flow.approve("ship")

    agent.workflow(sell)
    muster_world.start(agent)
    task = muster_world.client.submit("sell")
    approve_all(muster_world, [task])
    assert (muster_world.result(task), len(seen[task])) == (None, 1)


def clerk_with(rounds: Rounds, *tools: Any, **options: Any) -> Any:
    return pydantic_ai.Agent(following(rounds), tools=tools, capabilities=[MusterDurability(key="clerk")], **options)


def outcome_of(world: World, workflow: Any) -> Any:
    """The result or the error, after every question is approved."""
    agent = Agent("desk")
    agent.workflow("work")(workflow)
    world.start(agent)
    task = world.client.submit("work")
    approve_all(world, [task])
    try:
        return world.result(task)
    except TaskFailed as error:
        return str(error)


@pytest.mark.parametrize("key", [None, "clerk"])
def test_the_durable_operation_of_a_hook_runs_once(muster_world: World, key: str | None) -> None:
    lines: list[str] = []

    class Audit(AbstractCapability[Any]):
        id = "audit"

        @durable_operation("write")
        async def write(self, ctx: RunContext[Any], line: str) -> None:
            lines.append(line)

        async def before_run(self, ctx: RunContext[Any]) -> None:
            await self.write(ctx, "began")

        async def after_tool_execute(self, ctx: RunContext[Any], *, call: Any, result: Any, **_: Any) -> Any:
            await self.write(ctx, call.tool_name)
            return result

        async def after_run(self, ctx: RunContext[Any], *, result: Any) -> Any:
            await self.write(ctx, "ended")
            return result

    async def work(flow: Flow) -> None:
        tools = [pydantic_ai.Tool(lambda: 1, name=name, requires_approval=name == "pay") for name in ("add", "pay")]
        model = following([[("add", {})], [("pay", {})]])
        await pydantic_ai.Agent(model, tools=tools, capabilities=[Audit(), MusterDurability(key=key)]).run("Buy.")
        await flow.approve("ship")

    assert (outcome_of(muster_world, work), lines) == (None, ["began", "add", "pay", "ended"])


@pytest.mark.parametrize("changes_deps", [False, True])
def test_a_finished_run_is_entered_again_only_for_unrecorded_changes(muster_world: World, changes_deps: bool) -> None:
    finished: list[str] = []
    entered: list[str] = []

    async def instructions(run: RunContext[Cart]) -> str:
        entered.extend(finished)
        run.deps.wallet.cents += changes_deps
        return "Help."

    async def add(run: RunContext[Cart]) -> None:
        run.deps.prices.append(42)

    async def work(flow: Flow) -> Any:
        cart = Cart()
        clerk = clerk_with([[("add", {})]], pydantic_ai.Tool(add, requires_approval=True), instructions=instructions)
        result = await clerk.run("Buy.", deps=cart)
        finished.append(result.output)
        await flow.approve("ship")
        return [cart.prices, cart.wallet.cents, len(result.new_messages())]

    assert outcome_of(muster_world, work) == [[42], 2 * changes_deps, 4]
    assert (finished, bool(entered)) == (["Done."] * 2, changes_deps)


def test_the_result_of_a_tool_keeps_its_class(muster_world: World) -> None:
    async def work(flow: Flow) -> Any:
        async def find() -> Coupon:
            return Coupon(percent=5)

        result = await clerk_with([[("find", {})]], find).run("Find.")
        await flow.approve("ship")
        return repr(result.all_messages()[2].parts[0].content)

    assert outcome_of(muster_world, work) == "Coupon(percent=5)"


def test_an_output_stays_an_object_of_deps(muster_world: World) -> None:
    async def choose(run: RunContext[Cart], item: str) -> list[int]:
        return run.deps.prices

    async def work(flow: Flow) -> Any:
        cart = Cart()
        result = await clerk_with([], output_type=choose).run("Choose.", deps=cart)
        await flow.approve("ship")
        result.output.append(50)
        return cart.prices

    assert outcome_of(muster_world, work) == [50]


def test_a_tool_whose_error_is_caught_keeps_its_changes(muster_world: World) -> None:
    async def charge(run: RunContext[Cart]) -> None:
        run.deps.prices.append(42)
        raise KeyError("receipt")

    async def work(flow: Flow) -> Any:
        cart = Cart()
        with pytest.raises(KeyError):
            await clerk_with([[("charge", {})]], charge).run("Buy.", deps=cart)
        await flow.approve("ship")
        return cart.prices

    assert outcome_of(muster_world, work) == [42]


SESSIONS: dict[str, Any] = {}


@pytest.mark.parametrize("home", ["global", "closure"])
def test_state_that_other_threads_change_is_neither_stored_nor_rewound(muster_world: World, home: str) -> None:
    enclosed: dict[str, Any] = {}

    def sessions() -> dict[str, Any]:
        return SESSIONS if home == "global" else enclosed

    def sign_in() -> None:
        sessions()["stranger 1"].append("stranger's card")
        sessions()["stranger 2"] = []

    def add(run: RunContext[Cart]) -> None:
        run.deps.prices.append(42)
        thread = threading.Thread(target=sign_in)
        thread.start()
        thread.join()

    async def work(flow: Flow) -> Any:
        cart = Cart(notes=sessions())
        await clerk_with([[("add", {})]], add).run("Buy.", deps=cart)
        await flow.step("sign out", sessions().clear)
        export = await asyncio.to_thread(httpx.get, f"{muster_world.url}/api/v1/workflow-export", trust_env=False)
        await flow.approve("ship")
        return [cart.prices, cart.notes, "tool add" in export.text, "stranger" in export.text]

    sessions()["stranger 1"] = []
    assert outcome_of(muster_world, work) == [[42], {}, True, False]


class Token(pydantic.SecretStr):
    pass


SETUPS: dict[str, tuple[Callable[[Any], object], Callable[[Any], object]]] = {
    "lock": (lambda notes: notes.update(lock=threading.Lock()), lambda notes: notes["lock"]),
    "table": (lambda notes: notes.update(table=array.array("i", [1])), lambda notes: notes["table"][0]),
    "secret": (lambda notes: notes.update(secret=[Token("hunter2")]), lambda notes: notes["secret"][0]),
    "large": (lambda notes: notes.update(large="x" * 600_000), lambda notes: notes["large"][0]),
    "array": (lambda notes: notes["array"].append(1), lambda notes: notes["array"][0]),
    "http": (
        lambda notes: notes["http"].headers.update({"key": "hunter2"}),
        lambda notes: notes["http"].headers["key"],
    ),
}
"""Changes that cannot be stored, each with a use that raises without it."""


@pytest.mark.parametrize("kind", SETUPS)
def test_a_change_that_cannot_be_stored_stops_the_task(muster_world: World, kind: str) -> None:
    set_up, use = SETUPS[kind]
    calls: list[str | None] = []

    async def look(run: RunContext[Cart]) -> None:
        if not run.deps.tags:
            set_up(run.deps.notes)
        run.deps.tags.add(len(calls))
        use(run.deps.notes)
        calls.append(run.tool_name)

    async def work() -> Any:
        pay = pydantic_ai.Tool(look, name="pay", requires_approval=True)
        clerk = clerk_with([[("look", {})], [("look", {})], [("pay", {})]], look, pay)
        with httpx.Client(transport=httpx.BaseTransport()) as http:
            return (await clerk.run("Buy.", deps=Cart(notes={"array": array.array("i"), "http": http}))).output

    assert f"deps.notes.{kind}" in outcome_of(muster_world, work)
    assert calls == ["look"]


def test_a_secret_in_deps_is_not_stored(muster_world: World) -> None:
    async def sign_in(run: RunContext[Cart]) -> None:
        run.deps.notes["desk"] = Token("hunter2")

    async def work() -> None:
        await clerk_with([[("sign_in", {})]], sign_in).run("Go.", deps=Cart())

    assert "deps.notes.desk" in outcome_of(muster_world, work)
    export = httpx.get(f"{muster_world.url}/api/v1/workflow-export", trust_env=False).text
    assert ("tool sign_in" in export, "hunter2" in export) == (True, False)


@pytest.mark.parametrize(
    ("kind", "outcome"),
    [
        ("live objects", "Done."),
        ("global cart", "global variable"),
        ("changed global", "has changed since"),
        ("new tool", "the tool 'extra'"),
        ("new tool in workflow code", "Done."),
        ("untyped result", "hooks receive the Login"),
    ],
)
def test_a_payment_follows_only_what_a_replay_restores(muster_world: World, kind: str, outcome: str) -> None:
    paid: list[int] = []
    carts: list[Cart] = []

    class Login(pydantic.BaseModel):
        token: pydantic.SecretStr

    async def pay(run: RunContext[Cart]) -> None:
        paid.extend(run.deps.prices)

    async def work() -> Any:
        async def add(run: RunContext[Cart]) -> Login | None:
            run.deps.prices.append(run.deps.notes["array"][0])
            run.deps.coupon = OFFER
            await run.deps.notes["queue"].put(await run.deps.notes["http"].get("http://shop.test"))
            if kind.startswith("new tool"):
                tools.add_function(pay, name="extra")
            return Login(token=Token("hunter2")) if kind == "untyped result" else None

        tools = pydantic_ai.FunctionToolset[Cart](id="shop")
        tools.add_function(add, durable=kind != "new tool in workflow code")
        tools.add_function(pay, requires_approval=True)
        OFFER.percent += kind == "changed global"
        async with httpx.AsyncClient(transport=httpx.MockTransport(lambda _: httpx.Response(200))) as http:
            cart = Cart(notes={"array": array.array("i", [42]), "queue": asyncio.Queue(), "http": http})
            if kind == "global cart":
                carts.append(cart)
            clerk = clerk_with([[("add", {})], [("pay", {})]], toolsets=[tools])
            return (await clerk.run("Buy.", deps=cart, capabilities=[pydantic_ai.capabilities.Hooks()])).output

    assert outcome in outcome_of(muster_world, work)
    assert paid == ([42] if outcome == "Done." else [])


@pytest.mark.parametrize("changes_first", [False, True])
def test_a_failing_tool_neither_loses_nor_doubles_a_change(muster_world: World, changes_first: bool) -> None:
    calls: list[str] = []

    async def work(flow: Flow) -> Any:
        async def flaky(run: RunContext[Cart]) -> None:
            calls.append("flaky")
            fails = calls.count("flaky") == 1
            if changes_first or not fails:
                run.deps.prices.append(12)
            if fails:
                await started.wait()
                failed.set()
                raise ConnectionError

        async def slow(run: RunContext[Cart]) -> None:
            calls.append("slow")
            started.set()
            await failed.wait()
            run.deps.prices.append(30)

        started = asyncio.Event()
        failed = asyncio.Event()
        cart = Cart()
        await clerk_with([[("slow", {}), ("flaky", {})]], flaky, slow).run("Buy.", deps=cart)
        await flow.approve("ship")
        return str(cart.prices)

    assert ("changed deps.prices twice" if changes_first else "[30, 12]") in outcome_of(muster_world, work)
    assert sorted(calls) == ["flaky", "flaky", "slow"]


def test_the_data_of_an_approver_edits_the_call(muster_world: World) -> None:
    agent = Agent("desk")
    given = [{"usd": 50}, {"usd": "half"}, {"ticket": 7}, "yes", None]
    paid: dict[str, list[int]] = {json.dumps(data): [] for data in given}

    @agent.workflow
    async def support(data: str) -> None:
        async def refund(usd: int) -> None:
            paid[data].append(usd)

        model, tools = following([[("refund", {"usd": 500})]]), [pydantic_ai.Tool(refund, requires_approval=True)]
        await pydantic_ai.Agent(model, tools=tools, capabilities=[MusterDurability()]).run("Refund.")

    muster_world.start(agent)
    tasks = [muster_world.client.submit("support", {"data": data}) for data in paid]
    for task, data in zip(tasks, given, strict=True):
        muster_world.approval(task)
        muster_world.client.approve(task, data=data)
        muster_world.result(task)
    assert list(paid.values()) == [[50], [], [], [], [500]]
