// Outages of Muster's own infrastructure. They delay a step, but never become its outcome.

import { RETRY_DELAY_MS, retryCall } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { propertyOf } from '../../../base/errors/record.js';
import { STORE_OUTAGES } from '../../../base/errors/store-outage.js';
import { isDenied } from '../../../base/redis/store-errors.js';
import { currentWork } from '../../context/running-work.js';
import type { CoreInstance } from '../../instance.js';
import { WaitRecorder } from '../../worker/outages/waits.js';
import type { Host } from './host.js';

const MAX_CAUSES = 10;
/** Outdated Redis rules last until an operator applies the roster, and each retry runs the code of a step again. */
const DENIED_DELAY_MS = 5000;
const OUTAGES: ReadonlySet<unknown> = new Set([
  ...STORE_OUTAGES,
  'BROKER_UNAVAILABLE',
  'THROTTLED',
  'PUBLISH_NACKED',
  'CONFIRM_TIMEOUT',
  'TOPOLOGY_MISSING',
]);

/** Whether an error, or one of its causes, reports that Redis, PostgreSQL or RabbitMQ is unavailable. */
export const isOutage = (thrown: unknown): boolean => outageIn(thrown) !== undefined;

function outageIn(thrown: unknown): unknown {
  for (let [at, depth] = [thrown, 0]; at !== undefined && depth <= MAX_CAUSES; depth++) {
    // Compares names, not classes, since a program may have loaded Muster twice.
    if (propertyOf(at, 'name') === 'MusterError') return OUTAGES.has(propertyOf(at, 'code')) ? at : undefined;
    at = propertyOf(at, 'cause');
  }
  return undefined;
}

/**
 * Repeats a call during an outage, and shows its last error in `muster task why` for the running task. Rejects with the
 * outage once `signal` has aborted.
 */
export function throughOutages<T>(
  instance: CoreInstance,
  signal: AbortSignal,
  call: () => T | Promise<T>,
  step?: string,
): Promise<T> {
  let recorder: WaitRecorder | undefined;
  const onRetry = (error: unknown): void => {
    reportFailure(instance.emitter, 'step', error);
    const task = currentWork()?.tasks[0];
    if (task === undefined) return;
    recorder ??= new WaitRecorder(instance, { task, step });
    recorder.failed(outageIn(error));
  };
  const onEnd = () => recorder?.end();
  return retryCall(
    { clock: instance.ports.clock, shouldRetry: isOutage, onRetry, onEnd, signal, delayMs: delayAfter },
    call,
  );
}

const delayAfter = (error: unknown): number => (isDenied(outageIn(error)) ? DENIED_DELAY_MS : RETRY_DELAY_MS);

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
