"""Keeps Muster's own requests and statements from the application's OpenTelemetry instrumentation.

That instrumentation would export every poll as a trace, overwrite `traceparent`, and can record the parameters of a
statement, which hold inputs and results. No code of a handler may run inside `untraced()`.
"""

from contextlib import AbstractContextManager, nullcontext

try:
    from opentelemetry.instrumentation.utils import suppress_instrumentation

    _IS_INSTRUMENTED = True
except ImportError:
    _IS_INSTRUMENTED = False


def untraced() -> AbstractContextManager[None]:
    return suppress_instrumentation() if _IS_INSTRUMENTED else nullcontext()
