// Timeout and progress helpers for --wait. A timeout ends only the command; the task or run continues.

import type { Client } from '../../../app/client/client.js';
import { unlessLate } from '../../../base/async/within.js';

export async function withTimeout<T>(client: Client, ms: number, work: Promise<T>): Promise<T | 'timeout'> {
  // Node fires a timer immediately if its delay exceeds about 24 days.
  return unlessLate(client.instance.ports.clock, Math.min(ms, 2_147_000_000), work, () => 'timeout' as const);
}

/** Calls `work` every `ms` until the returned function is called. Errors are ignored: `work` only shows progress. */
export function repeatEvery(client: Client, ms: number, work: () => Promise<void>): () => void {
  const { clock } = client.instance.ports;
  let stopped = false;
  let cancel: (() => void) | undefined;
  const schedule = (): void => {
    cancel = clock.after(ms, () => {
      work()
        .catch(() => undefined)
        .finally(() => {
          if (!stopped) schedule();
        });
    });
  };
  schedule();
  return () => {
    stopped = true;
    cancel?.();
  };
}
