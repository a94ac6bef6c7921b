// Handles Ctrl-C, SIGTERM and SIGHUP: a graceful shutdown on the first signal, and an immediate exit on the second.
//
// Invariant: only a deliberate second signal cuts a shutdown short. A signal to a process group also reaches wrappers
// such as npm, which forward their copy, and the reader of a pipe such as `| tee`, which exits.
import { constants } from 'node:os';

export type EndSignal = 'SIGINT' | 'SIGTERM' | 'SIGHUP';

/** A signal within this time of the first counts as a copy of it. */
export const SAME_SIGNAL_MS = 2000;

let isSignalled = false;

/** Whether a shutdown has begun, during which output that cannot be written is dropped. */
export const isShuttingDown = (): boolean => isSignalled;

function beginShutdown(): void {
  if (isSignalled) return;
  isSignalled = true;
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
}

export interface SignalRule {
  readonly names: readonly EndSignal[];
  readonly first: (name: EndSignal) => void;
  readonly again: (name: EndSignal) => void;
}

/** The exit code that shells use for a program ended by a signal: 130 for Ctrl-C, 143 for SIGTERM. */
export function exitCodeOf(name: EndSignal): number {
  return 128 + constants.signals[name];
}

/** Listens before all other listeners. The returned function stops listening. */
export function onSignals({ names, first, again }: SignalRule): () => void {
  let firstAt: number | undefined;
  const listener = (name: NodeJS.Signals): void => {
    const signal = name as EndSignal;
    if (firstAt === undefined) {
      firstAt = performance.now();
      beginShutdown();
      first(signal);
    } else if (performance.now() - firstAt > SAME_SIGNAL_MS) again(signal);
  };
  for (const name of names) process.prependListener(name, listener);
  return () => {
    for (const name of names) process.off(name, listener);
  };
}
