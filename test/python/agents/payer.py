"""The agent of test/python/model-calls.full.test.ts. It reports model calls without making them."""

from typing import Any

from muster import Agent, Context, RateLimited
from muster._model_calls import Model, ModelCall, Prompt, Usage

agent = Agent("payer")


class AuthenticationError(Exception):
    status_code = 401


@agent.capability
async def pay(
    context: Context,
    name: str = "gpt-4o",
    usage: dict[str, Any] | None = None,
    prices: dict[str, Any] | None = None,
    words: int = 10,
    ends: str = "answered",
) -> Any:
    call = ModelCall(context._attempt, Model("openai", name), Prompt("word " * words), step="model 1.2", prices=prices)
    try:
        limit = await call.begin()
    except RateLimited as error:
        return {"paused": error.after}
    if ends == "throttled":
        await call.fail(RateLimited("slow down", after=3600))
    elif ends == "refused":
        raise AuthenticationError(f"Unknown key {name}")
    elif ends == "broken":
        call.receive("four" * 50)
        await call.fail(ConnectionError("lost"))
    else:
        await call.end(Usage(**usage or {}), is_cut_off=ends == "cut off")
    return {"limit": limit, "tokens": call.charge.tokens, "cost": call.charge.cost}


agent.run()
