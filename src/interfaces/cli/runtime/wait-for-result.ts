// Timeout and progress helpers for --wait. A timeout ends only the command; the task or run continues.
import type { Client } from '../../../app/client/client.js';

export async function withTimeout<T>(client: Client, ms: number, work: Promise<T>): Promise<T | 'timeout'> {
  const { clock } = client.instance.ports;
  let cancel: (() => void) | undefined;
  // After a timeout the client is closed and `work` rejects, with no other handler.
  work.catch(() => undefined);
  const timeout = new Promise<'timeout'>((resolve) => {
    // Node fires a timer immediately if its delay exceeds about 24 days.
    cancel = clock.after(Math.min(ms, 2_147_000_000), () => resolve('timeout'));
  });
  try {
    return await Promise.race([work, timeout]);
  } finally {
    cancel?.();
  }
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
