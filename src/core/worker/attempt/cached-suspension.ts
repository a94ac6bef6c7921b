// Suspends a workflow whose code stays in memory, and resumes it here when the store recalls it.
//
// Invariant: from its call, the store learns of the suspension exactly once, and the code continues only under a grant.
// Anything else that happens meanwhile ends the code, as any other suspension does.

import { untilStored } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { toClass } from '../../../base/priority.js';
import { dispatchReleased, handBack } from '../../queue/attempt/settle.js';
import type { Grant, SettleAnswer } from '../../queue/task/store-types.js';
import { resumeCached } from '../../tasks/cached.js';
import type { WorkflowCache } from '../intake/workflow-cache.js';
import type { Attempt } from './attempt.js';

export interface CachedSuspension {
  readonly attempt: Attempt;
  readonly cache: WorkflowCache;
  readonly bytes: number;
  /** Stores the suspension. Never rejects. */
  readonly settle: () => Promise<SettleAnswer | 'abandoned'>;
  /** Takes the attempt out of the agent's slots and tasks, until the returned function is called. */
  readonly leave: () => () => void;
}

/** Resolves to the grant of the next attempt, or to undefined if the code must end. Never rejects. */
export function suspendCached({ attempt, cache, bytes, settle, leave }: CachedSuspension): Promise<Grant | undefined> {
  const { id, token, holder, signal } = attempt;
  const { instance } = attempt.client;
  const task = { id, token, holder, priority: toClass(attempt.priority) };
  return cache.hold(id, bytes, async (isRecalled) => {
    const drop = (): void => cache.drop(id);
    signal.addEventListener('abort', drop);
    try {
      const answer = await settle();
      if (answer === 'abandoned' || answer.outcome !== 'settled') return undefined;
      const comeBack = leave();
      await dispatchReleased(instance, answer);
      const mayResume = (await isRecalled) && !signal.aborted;
      // The agent must know the task, and have a slot for it, before the store lists it as running there.
      const drops = !mayResume || !(await cache.awaitSlot(id, task.priority, comeBack));
      const isOver = (): boolean => drops || signal.aborted;
      const retrying = { what: 'resume a workflow', clock: instance.ports.clock, emitter: instance.emitter, isOver };
      const grant = await untilStored(retrying, () => resumeCached(instance, { ...task, drops }));
      if (grant === undefined || !signal.aborted) return grant;
      await handBack(instance, task);
    } catch (error) {
      // A manager resumes the task, or lost-claims.ts hands it back.
      reportFailure(instance.emitter, 'resume a workflow', error);
    } finally {
      signal.removeEventListener('abort', drop);
    }
    return undefined;
  });
}
