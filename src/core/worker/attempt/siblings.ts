// Lets the work that runs beside a failure finish, so that it is recorded and the next attempt does not repeat it.
import { onAbort } from '../../../base/async/on-abort.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';

/** The work may have lost a race against a timer of the code, and may never end. */
const MAX_WAIT_MS = 30_000;

/** Never rejects. `signal`: that of the attempt. */
export async function awaitSiblings(
  work: readonly Promise<unknown>[],
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  if (work.length === 0 || signal.aborted) return;
  const cancels: Cancel[] = [];
  await new Promise<unknown>((resolve) => {
    cancels.push(
      clock.after(MAX_WAIT_MS, () => resolve(null)),
      onAbort(signal, resolve),
    );
    void Promise.allSettled(work).then(resolve);
  });
  for (const cancel of cancels) cancel();
}
