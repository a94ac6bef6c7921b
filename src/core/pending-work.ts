// Lets the services of a manager rest while they have no work.
//
// A service finds its work in indexes, and Redis deletes an index that is empty. So while none of its indexes exists,
// an iteration would do nothing. Writers need not announce work.
import type { Iteration } from '../base/async/service.js';
import type { CoreKeys } from './catalog.js';

/** The shortest interval of these services, so that none finds its work later than by its own polls. */
export const WORK_POLL_MS = 100;

/** Every index in which a service of the core looks for work. */
export const workIndexes = (keys: CoreKeys) => ({
  timers: [keys.timers, keys.releasing, keys.stopping, keys.gates, keys.refills, keys.unlocked, keys.suspended],
  ready: [keys.ready(0), keys.ready(1), keys.ready(2), keys.ready(3), keys.routes],
  endings: [keys.endings],
  overdue: [keys.deadlines, keys.expiring],
  sweeps: [keys.sweeps, keys.replacing],
  deaths: [keys.burying],
  replies: [keys.replies],
  schedules: [keys.schedules],
  contention: [keys.lockChecks],
});

export type WorkKind = keyof ReturnType<typeof workIndexes>;

export interface PendingWork<Kind extends string = WorkKind> {
  /** Resolves once there may be such work, due or not, or `signal` aborts. */
  until(kind: Kind, signal: AbortSignal): Promise<void>;
}

/** Makes each iteration wait until there may be work for it. */
export function whenPending<Kind extends string>(
  work: PendingWork<Kind> | undefined,
  kind: NoInfer<Kind>,
  iteration: Iteration,
): Iteration {
  if (work === undefined) return iteration;
  return async (signal) => {
    await work.until(kind, signal);
    return signal.aborted ? undefined : iteration(signal);
  };
}
