// Outages of Muster's own infrastructure. They delay a step, but never become its outcome.

import { retryCall } from '../../../../base/async/retry-call.js';
import { reportFailure } from '../../../../base/async/service.js';
import { propertyOf } from '../../../../base/errors/record.js';
import { STORE_OUTAGES } from '../../../../base/errors/store-outage.js';
import type { CoreInstance } from '../../../instance.js';
import type { Host } from './host.js';

const MAX_CAUSES = 10;
const OUTAGES: ReadonlySet<unknown> = new Set([
  ...STORE_OUTAGES,
  'BROKER_UNAVAILABLE',
  'THROTTLED',
  'PUBLISH_NACKED',
  'CONFIRM_TIMEOUT',
  'TOPOLOGY_MISSING',
]);

/** Whether an error, or one of its causes, reports that Redis, PostgreSQL or RabbitMQ is unavailable. */
export function isOutage(thrown: unknown): boolean {
  for (let [at, depth] = [thrown, 0]; at !== undefined && depth <= MAX_CAUSES; depth++) {
    // Compares names, not classes, since a program may have loaded Muster twice.
    if (propertyOf(at, 'name') === 'MusterError') return OUTAGES.has(propertyOf(at, 'code'));
    at = propertyOf(at, 'cause');
  }
  return false;
}

/** Repeats a call during an outage. Rejects with the outage once `signal` has aborted. */
export function throughOutages<T>(
  { ports, emitter }: CoreInstance,
  signal: AbortSignal,
  call: () => T | Promise<T>,
): Promise<T> {
  const onRetry = (error: unknown) => reportFailure(emitter, 'step', error);
  return retryCall({ clock: ports.clock, shouldRetry: isOutage, onRetry, signal }, call);
}

/** The same for a call to the history. While PostgreSQL is unavailable, the attempt lends its slot to plain tasks. */
export function throughDatabaseOutages<T>(host: Host, signal: AbortSignal, call: () => Promise<T>): Promise<T> {
  const { instance } = host.client;
  const retry = (): Promise<T> => throughOutages(instance, signal, call);
  if (instance.ports.postgres === undefined) return retry();
  return call().catch(async (error) => {
    if (!isOutage(error)) throw error;
    const retried = retry();
    // An agent with too many waiting handlers refuses the loan, which must not fail the call.
    await Promise.allSettled([retried, host.lend('PostgreSQL', () => retried)]);
    return retried;
  });
}
