"""Records the calls that Pydantic AI leaves to the workflow: those of custom toolsets, and of the toolsets of a run."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from pydantic_ai import RunContext
from pydantic_ai.durable_exec import JSON_CODEC, durable_unit_scope
from pydantic_ai.exceptions import ApprovalRequired, CallDeferred, ModelRetry, ToolFailed
from pydantic_ai.messages import ToolReturn, ToolReturnContent
from pydantic_ai.toolsets import ToolsetTool, WrapperToolset
from pydantic_core import PydanticSerializationError

from ._run import Run
from ._typed import typed_result, with_types


@dataclass
class RecordedToolset(WrapperToolset[Any]):
    run_of: Callable[[RunContext[Any]], Run]
    unrecordable: Callable[[Exception], BaseException]

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: RunContext[Any], tool: ToolsetTool[Any]
    ) -> Any:
        if tool.tool_def.durable is False:
            return await self.wrapped.call_tool(name, tool_args, ctx, tool)

        async def body() -> dict[str, Any]:
            try:
                with durable_unit_scope():
                    result = await self.wrapped.call_tool(name, tool_args, ctx, tool)
            except ApprovalRequired as error:
                return {"kind": "approval_required", "metadata": self._dump(Any, error.metadata)}
            except CallDeferred as error:
                return {"kind": "call_deferred", "metadata": self._dump(Any, error.metadata), "call_kind": error.kind}
            except ModelRetry as error:
                return {"kind": "model_retry", "message": error.message}
            except ToolFailed as error:
                return {"kind": "tool_failed", "message": error.message}
            if isinstance(result, ToolReturn):
                return with_types({"kind": "tool_return", "result": self._dump(ToolReturn, result)}, result, tool)
            content = self._dump(ToolReturnContent, result)
            return with_types({"kind": "tool_content_result", "result": content}, result, tool)

        value = await self.run_of(ctx).call_tool(name, tool_args, ctx, body)
        match value["kind"]:
            case "approval_required":
                raise ApprovalRequired(value["metadata"])
            case "call_deferred":
                raise CallDeferred(value["metadata"], kind=value.get("call_kind", "external"))
            case "model_retry":
                raise ModelRetry(value["message"])
            case "tool_failed":
                raise ToolFailed(value["message"])
        if "typed" in value:
            return typed_result(value, name, tool)
        result = value["result"]
        is_wrapped = value["kind"] == "tool_return" and isinstance(result, dict) and result.get("kind") == "tool-return"
        return JSON_CODEC.load(ToolReturn if is_wrapped else ToolReturnContent, result)

    def _dump(self, kind: Any, value: Any) -> Any:
        try:
            return JSON_CODEC.dump(kind, value)
        except (PydanticSerializationError, TypeError) as error:
            raise self.unrecordable(error) from error
