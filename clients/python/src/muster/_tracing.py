"""W3C trace context and baggage. Uses OpenTelemetry if it is installed."""

import traceback
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any, cast

try:
    from opentelemetry import context, trace
    from opentelemetry.baggage.propagation import W3CBaggagePropagator
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

    _HAS_OPENTELEMETRY = True
except ImportError:
    _HAS_OPENTELEMETRY = False

_inherited: ContextVar[Mapping[str, str]] = ContextVar("muster.trace_headers")


def headers_of(work: Mapping[str, Any]) -> dict[str, str]:
    """The trace headers of a claimed task, request or event."""
    headers = {"traceparent": work.get("traceparent"), **(work.get("trace_extras") or {})}
    return {name: value for name, value in headers.items() if value}


def trace_headers() -> dict[str, str]:
    """`traceparent`, `tracestate` and `baggage`: each from the active context, or else from the running work."""
    headers = dict(_inherited.get({}))
    if _HAS_OPENTELEMETRY:
        TraceContextTextMapPropagator().inject(headers)
        baggage: dict[str, str] = {}
        W3CBaggagePropagator().inject(baggage)
        # Python's propagator writes a space as '+', which other languages do not decode.
        headers.update({name: value.replace("+", "%20") for name, value in baggage.items()})
    return headers


def trace_fields() -> dict[str, Any]:
    """The inverse of headers_of(), for the active context."""
    extras = trace_headers()
    return {"traceparent": extras.pop("traceparent", None), "trace_extras": extras}


class SpanSeries:
    """The spans of a cached workflow, whose code outlives an attempt.

    The context of running code cannot be replaced, so it holds a proxy for the current span.
    """

    current: trace.Span | None = None
    _start: Callable[[], trace.Span] | None = None

    def begin(self, start: Callable[[], trace.Span]) -> trace.Span:
        """Starts the first span, and returns the proxy."""
        self._start = start
        self.current = start()
        return cast("trace.Span", _CurrentSpan(self))

    def end(self) -> None:
        if self.current is not None and self.current.is_recording():
            self.current.end()

    def next(self, attempt: int) -> None:
        if self._start is not None:
            self.current = self._start()
            self.current.set_attribute("muster.task.attempt", attempt)


class _CurrentSpan:
    """Also forwards `__class__`, so that OpenTelemetry accepts it as a span."""

    def __init__(self, series: SpanSeries) -> None:
        self.series = series

    def __getattribute__(self, name: str) -> Any:
        series = object.__getattribute__(self, "series")
        return getattr(series if name == "end" else series.current, name)


@contextmanager
def span(
    name: str, work: Mapping[str, Any], attributes: Mapping[str, str | int], series: SpanSeries | None = None
) -> Iterator[None]:
    """Continues the trace of a task, request or event. If it has no `traceparent`, begins a new one."""
    headers = headers_of(work)
    token = _inherited.set(headers)
    try:
        if not _HAS_OPENTELEMETRY:
            yield
            return
        parent = W3CBaggagePropagator().extract(headers, TraceContextTextMapPropagator().extract(headers))
        # A span takes only its parent from a context that is not the current one, and not the baggage.
        attached = context.attach(parent)
        try:
            start = partial(trace.get_tracer("muster").start_span, name, parent, trace.SpanKind.CONSUMER, attributes)
            started = start() if series is None else series.begin(start)
            with trace.use_span(started, end_on_exit=True, record_exception=False, set_status_on_exception=False):
                try:
                    yield
                except Exception as error:
                    _fail(started, error)
                    raise
        finally:
            context.detach(attached)
    finally:
        _inherited.reset(token)


def _fail(failed: trace.Span, error: Exception) -> None:
    """Omits the message, which may contain secrets. Only the API can redact it, for its own span of the failure."""
    kind = type(error).__name__
    frames = traceback.extract_tb(error.__traceback__)
    stack = "\n".join(f'File "{frame.filename}", line {frame.lineno}, in {frame.name}' for frame in frames)
    failed.set_attribute("error.type", kind)
    failed.set_status(trace.Status(trace.StatusCode.ERROR, kind))
    failed.add_event("exception", {"exception.type": kind, "exception.stacktrace": stack})
