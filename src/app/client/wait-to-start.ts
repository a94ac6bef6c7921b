// MUSTER_STARTUP=wait: a process that is deployed together with its servers and logins waits for them. If it exited,
// Kubernetes would double the delay before each restart.
//
// Invariant: until a start has succeeded, its process is alive and not ready, and has logged each cause once.

import { exponentialMs } from '../../base/async/backoff.js';
import { retryCall } from '../../base/async/retry-call.js';
import { isBrokerDenial } from '../../base/bus/amqp-errors.js';
import { errorRecord, propertyOf } from '../../base/errors/record.js';
import type { Config } from '../../base/process/config.js';
import { keepAlive } from '../../base/process/keep-alive.js';
import { createHandlerLog } from '../../base/telemetry/handler-log.js';
import { systemClock } from '../../base/time/clock.js';
import type { Missing } from '../telemetry/health.js';
import { endOnSignal } from './signals.js';

const FIRST_PAUSE_MS = 500;
const MAX_PAUSE_MS = 5000;
/** A server cannot distinguish a wrong password from a login that does not exist yet. */
const AWAITED: ReadonlySet<unknown> = new Set([
  'BROKER_UNAVAILABLE',
  'BROKER_REFUSED',
  'EARLIER_VERSION',
  'STORE_UNAVAILABLE',
  'STORE_REFUSED',
  'TOPOLOGY_MISSING',
]);

export interface StartOptions {
  readonly config: Config;
  /** The kind of process, for the log. */
  readonly component: string;
  readonly memory?: boolean | undefined;
  /** Overrides MUSTER_METRICS_PORT. */
  readonly metricsPort?: number | undefined;
}

/** Runs `start`, and with MUSTER_STARTUP=wait repeats it until it succeeds. A failed `start` must leave nothing open. */
export async function waitToStart<T>(options: StartOptions, start: () => Promise<T>): Promise<T> {
  const { config, component, memory, metricsPort = config.MUSTER_METRICS_PORT } = options;
  if (config.MUSTER_STARTUP !== 'wait' || memory === true || config.REDIS_URL === undefined) return start();
  const log = createHandlerLog(config.MUSTER_LOG_LEVEL, { component });
  const logged = new Set<string>();
  let missing: Missing | undefined;
  const closeProbes = await serveProbes(config, metricsPort, () => missing);
  // An attempt may wait only for a timer that does not keep the process alive, such as the timeout of fetch().
  const allowExit = keepAlive();
  let isStopped = false;
  let offSignals: (() => void) | undefined;
  let retries = 0;
  const stop = async (): Promise<void> => {
    isStopped = true;
    allowExit();
  };
  const onRetry = (error: unknown): void => {
    const { code, message } = errorRecord(error);
    missing = { what: code.startsWith('STORE') ? 'store' : 'broker', why: message };
    // Quoted names may be random, such as that of a mailbox.
    const cause = message.replace(/'[^']*'/g, '');
    if (!logged.has(cause)) log.warn(`Waiting to start. ${message}`, { code });
    logged.add(cause);
    offSignals ??= endOnSignal({ kind: 'agent', config, stop });
  };
  // After a signal, the delay never ends: the program must neither continue nor fail.
  const clock = { after: (ms: number, retry: () => void) => systemClock.after(ms, () => isStopped || retry()) };
  const delayMs = (): number => exponentialMs(FIRST_PAUSE_MS, MAX_PAUSE_MS, retries++);
  try {
    const started = await retryCall({ clock, shouldRetry: isAwaited, onRetry, delayMs }, async () => {
      await checkPostgres(config, component);
      return start();
    });
    if (missing !== undefined) log.info('Started: nothing is missing any longer.');
    return started;
  } finally {
    allowExit();
    offSignals?.();
    await closeProbes?.();
  }
}

function isAwaited(error: unknown): boolean {
  const code = propertyOf(error, 'code');
  // Any other response of the management API refuses the request itself.
  if (code === 'MANAGEMENT_FAILED') return !/responded with status (?!401|50[23])/.test(errorRecord(error).message);
  return AWAITED.has(code) || isBrokerDenial(error);
}

/** Other connections to PostgreSQL open on first use, which would let a process with a wrong login become ready. */
async function checkPostgres(config: Config, component: string): Promise<void> {
  const { openPostgres } = await import('../../base/postgres/client.js');
  const postgres = openPostgres(config, `muster ${component}`, { onlyReads: true });
  await postgres?.query('SELECT 1').finally(() => postgres.close());
}

/** Returns a function that stops serving. A port that is taken is reported by the start itself, if that needs it. */
async function serveProbes(
  config: Config,
  port: number,
  missing: () => Missing | undefined,
): Promise<(() => Promise<void>) | undefined> {
  if (port === 0) return undefined;
  const { joinWhileStarting } = await import('../telemetry/shared-endpoint.js');
  return (await joinWhileStarting(config, port, missing).catch(() => undefined))?.close;
}
