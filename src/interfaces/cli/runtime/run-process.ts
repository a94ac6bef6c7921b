/**
 * Runs a manager, HTTP API or sample agent as a process's main program. Prints a line when ready, and stops cleanly on
 * a signal or when the parent exits. fleet/fleet.ts starts these processes.
 */

import { InvalidConfig } from '../../../base/errors/errors.js';
import { errorMessage } from '../../../base/errors/record.js';
import { loadConfig } from '../../../base/process/config.js';
import { onSignals } from '../../../base/process/signals.js';
import { statusLine } from '../../../base/telemetry/status-line.js';
import { retryWhileUnreachable, waitsToStart } from './retry-while-unreachable.js';

/** The stdout line that signals readiness to the parent. */
export const READY = 'muster: ready';

export interface Stoppable {
  /** Called only once. */
  stop(): Promise<void>;
}

/** The timeout for a clean stop after the parent has exited. Its servers may be gone too, so the stop could hang. */
const ORPHAN_MS = 3_000;

/** Runs until a signal arrives. Exits with 0 after a signal, and with 1 if startup failed or the parent exited. */
export async function runProcess(start: () => Promise<Stoppable>): Promise<void> {
  let started: Stoppable | undefined;
  let exitCode: number | undefined;
  /** Still waiting for RabbitMQ or Redis, so there is nothing to stop. */
  let isWaiting = waitsToStart();
  const end = async (code: number): Promise<void> => {
    const isFirst = exitCode === undefined;
    exitCode = Math.max(exitCode ?? 0, code);
    if (started === undefined && isWaiting) process.exit(exitCode);
    if (!isFirst || started === undefined) return;
    await started.stop().catch((error) => {
      writeLine(`The process did not stop cleanly: ${errorMessage(error)}`, 'error');
      exitCode = 1;
    });
    process.exit(exitCode);
  };
  const onSignal = (): void => void end(0);
  // A second signal does not force an exit: after a Ctrl-C that reached both, the parent also sends SIGTERM, and it
  // kills this process if stopping takes too long.
  onSignals({ names: ['SIGINT', 'SIGTERM', 'SIGHUP'], first: onSignal, again: onSignal });
  if (process.channel !== undefined) {
    process.once('disconnect', () => {
      setTimeout(() => process.exit(1), ORPHAN_MS).unref();
      void end(1);
    });
    process.channel?.unref();
  }
  try {
    requireAddresses();
    started = await retryWhileUnreachable(start, (line) => {
      isWaiting = true;
      writeLine(line);
    });
  } catch (error) {
    writeLine(`The process could not start. ${errorMessage(error)}`, 'error');
    process.exit(1);
  }
  if (exitCode !== undefined) {
    // A signal arrived during startup.
    await started.stop().catch(() => undefined);
    process.exit(exitCode);
  }
  process.stdout.write(statusLine(READY));
}

/** Without addresses the SDK would run in memory, where no other process can reach it. */
function requireAddresses(): void {
  if (loadConfig().source !== 'none') return;
  throw InvalidConfig(
    'AMQP_URL and REDIS_URL are not set, and there is no .muster/env.json in this folder or above; try `muster up`',
  );
}

/** Writes a line to stderr. */
export function writeLine(line: string, level?: 'error'): void {
  process.stderr.write(statusLine(line, level));
}
