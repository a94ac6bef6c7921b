// An application's instrumentation patches the libraries with which Muster calls its servers. It would export the
// arguments of those calls, which hold inputs and results, and overwrite the trace context of messages.
//
// Each server's adapter therefore calls its library in untraced(). A socket or timer that is created there keeps the
// suppression, and would pass it on to handlers, so the adapter also gives its event sources to emitTraceable().
import type { AsyncLocalStorage } from 'node:async_hooks';
import type { EventEmitter } from 'node:events';
import type { Context, ContextManager } from '@opentelemetry/api';

/** Where all copies of the OpenTelemetry API in a process keep their registrations. */
export const REGISTERED: unique symbol = Symbol.for('opentelemetry.js.api.1');
/** The key of suppressTracing() in @opentelemetry/core, which is an optional package. */
const SUPPRESS_TRACING = 'OpenTelemetry SDK Context Key SUPPRESS_TRACING';

interface Registrations {
  readonly version: string;
  readonly context?: ContextManager;
}

/** Read directly, because a copy of the API ignores the registrations of an earlier version. */
export const registrations = (): Registrations | undefined =>
  (globalThis as { [REGISTERED]?: Registrations })[REGISTERED];

let contexts: { readonly empty: Context; readonly suppressed: Context } | undefined;

function loadContexts(): NonNullable<typeof contexts> {
  const { ROOT_CONTEXT, createContextKey } = require('@opentelemetry/api') as typeof import('@opentelemetry/api');
  return { empty: ROOT_CONTEXT, suppressed: ROOT_CONTEXT.setValue(createContextKey(SUPPRESS_TRACING), true) };
}

/** The part of Sentry's asynchronous context that its own suppressTracing() uses. */
interface SentryContext {
  /** Set up to version 10, where it is OpenTelemetry's suppression. */
  readonly suppressTracing?: unknown;
  withScope<T>(call: (scope: { setSDKProcessingMetadata(data: object): void }) => T): T;
  getTracingChannelBinding?(): { readonly asyncLocalStorage: AsyncLocalStorage<unknown> } | undefined;
}

type SentryCarrier = { readonly version: string } & Readonly<Record<string, { readonly acs?: SentryContext }>>;

/** Defined if Sentry runs in a version that ignores OpenTelemetry's suppression, which is 11 or later. */
export function sentryContext(): SentryContext | undefined {
  const carrier = (globalThis as { __SENTRY__?: SentryCarrier }).__SENTRY__;
  const context = carrier?.[carrier.version]?.acs;
  return context?.suppressTracing === undefined ? context : undefined;
}

/** Runs a call of a server's library so that it creates no spans. The caller's context is unchanged afterwards. */
export function untraced<T>(call: () => T): T {
  const manager = registrations()?.context;
  if (manager === undefined) return withoutSentry(call);
  contexts ??= loadContexts();
  return manager.with(contexts.suppressed, withoutSentry, undefined, call) as T;
}

function withoutSentry<T>(call: () => T): T {
  const sentry = sentryContext();
  if (sentry === undefined) return call();
  return sentry.withScope((scope) => {
    scope.setSDKProcessingMetadata({ __SENTRY_SUPPRESS_TRACING__: true });
    return call();
  });
}

/** Makes the listeners of a connection or channel run in an empty context, whichever context opened its socket. */
export function emitTraceable(source: Pick<EventEmitter, 'emit'>): void {
  const emit = source.emit.bind(source);
  const emitInEmptyContext: typeof emit = (...event) => {
    const manager = contexts && registrations()?.context;
    return manager === undefined ? emit(...event) : manager.with(contexts!.empty, emit, undefined, ...event);
  };
  source.emit = (...event) => {
    const scopes = sentryContext()?.getTracingChannelBinding?.()?.asyncLocalStorage;
    return scopes === undefined ? emitInEmptyContext(...event) : scopes.run(undefined, emitInEmptyContext, ...event);
  };
}
