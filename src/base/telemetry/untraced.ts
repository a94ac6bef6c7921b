// An application's instrumentation patches the libraries with which Muster calls its servers. It would export the
// arguments of those calls, which hold inputs and results, and overwrite the trace context of messages.
//
// Each server's adapter therefore calls its library in untraced(). A socket or timer that is created there keeps the
// suppression, and would pass it on to handlers, so the adapter also gives its event sources to emitTraceable().
import type { EventEmitter } from 'node:events';
import type { Context } from '@opentelemetry/api';

/** Where all copies of the OpenTelemetry API in a process keep their registrations. */
export const REGISTERED = Symbol.for('opentelemetry.js.api.1');
/** The key of suppressTracing() in @opentelemetry/core, which is an optional package. */
const SUPPRESS_TRACING = 'OpenTelemetry SDK Context Key SUPPRESS_TRACING';

let api: typeof import('@opentelemetry/api') | undefined;
let suppressed: Context | undefined;

/** Runs a call of a server's library so that it creates no spans. The caller's context is unchanged afterwards. */
export function untraced<T>(call: () => T): T {
  if (!(REGISTERED in globalThis)) return call();
  api ??= require('@opentelemetry/api') as NonNullable<typeof api>;
  suppressed ??= api.ROOT_CONTEXT.setValue(api.createContextKey(SUPPRESS_TRACING), true);
  return api.context.with(suppressed, call);
}

/** Makes the listeners of a connection or channel run in an empty context, whichever context opened its socket. */
export function emitTraceable(source: Pick<EventEmitter, 'emit'>): void {
  const emit = source.emit.bind(source);
  source.emit = (...event) =>
    api === undefined ? emit(...event) : api.context.with(api.ROOT_CONTEXT, emit, undefined, ...event);
}
