/**
 * Handles SIGINT (Ctrl-C), SIGTERM and SIGHUP for long-running commands. The first signal requests a clean stop, and a
 * second exits immediately. Guard processes then terminate any remaining servers and agents.
 */
import { keepAlive } from '../../../base/process/keep-alive.js';
import { type EndSignal, exitCodeOf, onSignals } from '../../../base/process/signals.js';
import { EXITS } from '../program/exits.js';

export interface Interruption {
  /** Aborts with the first signal. `signal.reason` is its name. */
  readonly signal: AbortSignal;
  /** The conventional exit code after that signal. */
  readonly exitCode: number;
  /** Whether a signal has been received. */
  readonly isRequested: boolean;
}

/** Handles signals for the rest of the process's life. */
export function listenForInterrupt(): Interruption {
  const controller = new AbortController();
  let exitCode = 0;
  const first = (name: EndSignal): void => {
    if (controller.signal.aborted) return;
    exitCode = exitCodeOf(name);
    controller.abort(name);
  };
  onSignals({
    names: ['SIGINT', 'SIGTERM', 'SIGHUP'],
    first,
    again: () => process.exit(exitCode),
  });
  // The exit of a parent with an IPC channel, such as `npm start`, also counts as a signal.
  if (process.channel !== undefined) {
    process.once('disconnect', () => first('SIGHUP'));
    process.channel?.unref();
  }
  return {
    signal: controller.signal,
    get exitCode() {
      return exitCode;
    },
    get isRequested() {
      return controller.signal.aborted;
    },
  };
}

/** Resolves with the first signal, and keeps the process alive until then. */
export function untilInterrupted({ signal }: Interruption): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const allowExit = keepAlive();
    signal.addEventListener(
      'abort',
      () => {
        allowExit();
        resolve();
      },
      { once: true },
    );
  });
}

/** The exit code of a server that has stopped cleanly. SIGTERM is its usual end, and so no failure. */
export const exitCodeAfterStop = ({ signal }: Interruption): number =>
  (signal.reason === 'SIGINT' ? EXITS.interrupted : EXITS.ok).code;

/**
 * Waits for `starting`. On a signal, calls `beforeExit` and exits immediately; the guards terminate whatever has
 * started.
 */
export async function exitOnInterrupt<T>(
  interruption: Interruption,
  starting: Promise<T>,
  beforeExit?: () => void,
): Promise<T> {
  const started = new AbortController();
  const exit = (): void => {
    beforeExit?.();
    process.exit(interruption.exitCode);
  };
  interruption.signal.addEventListener('abort', exit, { signal: started.signal });
  if (interruption.isRequested) exit();
  try {
    return await starting;
  } finally {
    started.abort();
  }
}
