"""W3C trace context. Uses OpenTelemetry if it is installed."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar

try:
    from opentelemetry import trace
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

    _HAS_OPENTELEMETRY = True
except ImportError:
    _HAS_OPENTELEMETRY = False

_inherited: ContextVar[str | None] = ContextVar("muster.traceparent", default=None)


def current_traceparent() -> str | None:
    """The active span, or else the trace context of the running task."""
    carrier: dict[str, str] = {}
    if _HAS_OPENTELEMETRY:
        TraceContextTextMapPropagator().inject(carrier)
    return carrier.get("traceparent") or _inherited.get()


@contextmanager
def span(name: str, traceparent: str | None, attributes: Mapping[str, str | int]) -> Iterator[None]:
    """Continues the trace of a task, request or event. Without a `traceparent`, begins a new one."""
    token = _inherited.set(traceparent)
    try:
        if not _HAS_OPENTELEMETRY:
            yield
            return
        parent = TraceContextTextMapPropagator().extract({"traceparent": traceparent or ""})
        with trace.get_tracer("muster").start_as_current_span(name, parent, trace.SpanKind.CONSUMER, attributes):
            yield
    finally:
        _inherited.reset(token)
