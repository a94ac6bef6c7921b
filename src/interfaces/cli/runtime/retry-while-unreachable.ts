// Makes managers, APIs and agents started from the command line wait for RabbitMQ and Redis instead of exiting. Without
// a supervisor such as systemd or Kubernetes, nothing would restart them.

import { waitToStart } from '../../../app/client/wait-to-start.js';
import { retryCall } from '../../../base/async/retry-call.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorMessage } from '../../../base/errors/record.js';
import { fromEnvironment, loadConfig } from '../../../base/process/config.js';
import { systemClock } from '../../../base/time/clock.js';
import { formatDuration } from '../../../base/time/duration.js';
import type { Output } from '../output/output.js';
import type { Action } from '../program/command.js';
import { checkBroker, checkStore } from './connections.js';
import { exitOnInterrupt, type Interruption } from './end-signals.js';

const UNREACHABLE: readonly string[] = ['BROKER_UNAVAILABLE', 'STORE_UNAVAILABLE'];
const PAUSE_MS = 1000;
const LOG_INTERVAL_MS = 60_000;

/** Whether each start already waits, also for its login (app/client/wait-to-start.ts). */
export const waitsToStart = (): boolean => fromEnvironment('MUSTER_STARTUP') === 'wait';

/**
 * Retries `start` while RabbitMQ or Redis is unreachable. Logs immediately, then every minute, and on recovery. Rejects
 * with any other error, such as a failed login.
 */
export async function retryWhileUnreachable<T>(start: () => Promise<T>, log: (line: string) => void): Promise<T> {
  if (waitsToStart()) return start();
  const startedAt = performance.now();
  let loggedAt: number | undefined;
  const logError = (error: unknown): void => {
    const now = performance.now();
    if (loggedAt !== undefined && now - loggedAt < LOG_INTERVAL_MS) return;
    const since = loggedAt === undefined ? '' : `, for ${formatDuration(now - startedAt)} so far`;
    loggedAt = now;
    log(`${errorMessage(error)} Waiting and retrying${since}.`);
  };
  // Report a closed port immediately; `start` retries for several seconds before failing. It reports any
  // other error itself.
  void checkServers().catch((error) => isUnreachable(error) && logError(error));
  const started = await retryCall(
    { clock: systemClock, shouldRetry: isUnreachable, onRetry: logError, delayMs: PAUSE_MS },
    start,
  );
  if (loggedAt !== undefined)
    log(`RabbitMQ and Redis are now reachable, after ${formatDuration(performance.now() - startedAt)}.`);
  return started;
}

/** Like retryWhileUnreachable(), for a command. It exits if a signal arrives first. */
export function startWhenReachable<T>(output: Output, interruption: Interruption, start: () => Promise<T>): Promise<T> {
  const starting = retryWhileUnreachable(start, (line) => output.note(line));
  return exitOnInterrupt(interruption, starting);
}

/** Rejects if nothing is listening at the configured address of RabbitMQ or Redis. */
export async function checkServers(): Promise<void> {
  const { AMQP_URL, REDIS_URL } = loadConfig();
  if (AMQP_URL !== undefined && REDIS_URL !== undefined)
    await Promise.all([checkBroker(AMQP_URL), checkStore(REDIS_URL)]);
}

const isUnreachable = (error: unknown): boolean => error instanceof MusterError && UNREACHABLE.includes(error.code);

/**
 * For a command that prepares an installation. It runs in a container, and so waits and logs like the other processes.
 * `action` must be safe to repeat.
 */
export const setupStep =
  (action: Action): Action =>
  (output, words, options, command) => {
    output.belongsToLog();
    const run = async () => (await action(output, words, options, command)) ?? undefined;
    return waitsToStart() ? waitToStart({ config: loadConfig(), component: 'setup', metricsPort: 0 }, run) : run();
  };
