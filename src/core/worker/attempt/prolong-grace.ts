// A handler cannot be killed, so one that ignores its signal may outlive a timeout or a cancellation by hours.
//
// Invariant: while that handler runs, no other task gets its locks, its order key or the slots of its limits, and no retry
// repeats its running effects. The grace period is only their lease, for the case that the process dies.
import { onAbort } from '../../../base/async/on-abort.js';
import { inBackground } from '../../../base/async/service.js';
import { GRACE_MS } from '../../queue/attempt/grace.js';
import { overrunNote } from '../../tasks/rules/wait-note.js';
import type { Attempt } from './attempt.js';

const RENEW_MS = GRACE_MS / 3;

/** Renews the attempt's grace period until `returned` resolves. */
export function prolongGraceUntil(returned: Promise<void>, attempt: Attempt, hasLocks: boolean): void {
  const { id, token, client } = attempt;
  const { ports, emitter, ending } = client.instance;
  const renew = (elapsedMs: number): void => {
    if (elapsedMs === GRACE_MS) {
      const freeing = hasLocks ? `, or free its locks with 'muster lock free --task ${id} --reason TEXT'` : '';
      attempt.warn(
        `The handler has ignored its signal for ${GRACE_MS / 1000} s, and keeps its locks, order key and limits until it returns. Pass context.signal to what it calls. To let the next task start, stop its agent${freeing}`,
      );
      inBackground(emitter, 'note an overrun', ports.tasks.progress(id, token, 0, overrunNote(attempt.attempt)));
    }
    inBackground(emitter, 'prolong a grace period', ports.tasks.extend(id, token, GRACE_MS));
    cancel = ports.clock.after(RENEW_MS, () => renew(elapsedMs + RENEW_MS));
  };
  let cancel = ports.clock.after(RENEW_MS, () => renew(RENEW_MS));
  const stop = (): void => cancel();
  void returned.then(stop).then(onAbort(ending, stop));
}
