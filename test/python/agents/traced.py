"""An agent whose result describes the span of its own attempt."""

from typing import cast

from opentelemetry import trace
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider

from muster import Agent

trace.set_tracer_provider(TracerProvider())
agent = Agent("python")


@agent.capability
async def upgrade() -> dict[str, str]:
    span = cast("ReadableSpan", trace.get_current_span())
    assert span.parent is not None
    return {"name": span.name, "parent": trace.format_span_id(span.parent.span_id)}


agent.run()
