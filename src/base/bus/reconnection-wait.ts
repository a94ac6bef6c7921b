// Lets callers wait for a connection that was lost a moment ago, as that of a process which has just been thawed.
//
// Invariant: a steady stream of callers is delayed once per outage, and afterwards fails immediately.
import type { Clock } from '../time/clock.js';
import type { Bus } from './port.js';

/** After this long without a caller, the process may have been frozen again, and the broker may be back. */
const IDLE_MS = 10_000;

/** The returned function resolves when the bus is no longer connecting, or when waiting has not helped. */
export function reconnectionWait(
  bus: Pick<Bus, 'state' | 'onState'>,
  clock: Clock,
  waitMs: number,
): () => Promise<void> {
  let wait: Promise<void> | undefined;
  let end = (): void => undefined;
  let calledAt = 0;
  bus.onState(() => {
    end();
    wait = undefined;
  });
  return () => {
    if (bus.state !== 'connecting') return Promise.resolve();
    const now = clock.monotonic();
    if (wait === undefined || now - calledAt > IDLE_MS) {
      end();
      wait = new Promise((resolve) => {
        const cancel = clock.after(waitMs, resolve);
        end = () => {
          cancel();
          resolve();
        };
      });
    }
    calledAt = now;
    return wait;
  };
}
