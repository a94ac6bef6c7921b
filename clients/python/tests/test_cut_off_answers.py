"""An answer that was cut off fails its call, unless it has reached the caller's limit. It is charged in any case."""

from typing import Any

import pydantic_ai
import pytest
from langchain_core.language_models.fake_chat_models import GenericFakeChatModel
from langchain_core.messages import AIMessage
from pydantic_ai.messages import ModelResponse, TextPart
from pydantic_ai.models.function import FunctionModel
from pydantic_ai.usage import RequestUsage

import muster.langgraph  # noqa: F401
from muster import Agent, TaskFailed
from muster.pydantic_ai import MusterDurability
from muster.testing import World

HALF = "You may take this medicine"
agent = Agent("pharmacy")


@agent.capability
async def langchain(output: int, limit: int | None) -> str:
    usage: Any = {"input_tokens": 200, "output_tokens": output, "total_tokens": 200 + output}
    answer = AIMessage(HALF, response_metadata={"stop_reason": "max_tokens"}, usage_metadata=usage)
    return (await GenericFakeChatModel(messages=iter([answer])).ainvoke("May I?", max_tokens=limit)).text


@agent.workflow
async def pydantic(output: int, limit: int | None) -> str:
    usage = RequestUsage(input_tokens=200, output_tokens=output)
    model = FunctionModel(lambda *_: ModelResponse([TextPart(HALF)], usage=usage, finish_reason="length"))
    adviser = pydantic_ai.Agent(model, capabilities=[MusterDurability()])
    return (await adviser.run("May I?", model_settings={"max_tokens": limit} if limit else None)).output


@pytest.mark.parametrize("framework", ["langchain", "pydantic"])
@pytest.mark.parametrize(
    ("output", "limit", "problem"),
    [
        (6, None, "its context was full after 200 input and 6 output tokens"),
        (6, 500, "its context was full"),
        (16_000, None, "a limit that the call did not set"),
        (500, 500, None),
    ],
)
def test_it(muster_world: World, framework: str, output: int, limit: int | None, problem: str | None) -> None:
    muster_world.start(agent)
    task = muster_world.client.submit(framework, {"output": output, "limit": limit})
    if problem is None:
        assert muster_world.result(task) == HALF
    else:
        with pytest.raises(TaskFailed, match=problem):
            muster_world.result(task)
    assert muster_world.client.task(task)["cost"]["tokens"] == 200 + output
