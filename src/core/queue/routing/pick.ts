// An agent's side of the pick lists.

import { inBackground } from '../../../base/async/service.js';
import { assignedTask } from '../attempt/claim.js';
import type { ClaimDeps } from '../attempt/claim-deps.js';
import type { ClaimedTask } from '../attempt/claimed.js';
import type { Counted, PickRequest, PickScope } from './store.js';

type PickDeps = Pick<ClaimDeps, 'ports' | 'taskCommands' | 'emitter'>;

/** Counts the tasks in an agent's lists. If no manager has released the due timers, the agent does, and is notified. */
export async function countPicks({ ports, taskCommands, emitter }: PickDeps, scope: PickScope): Promise<Counted> {
  const counted = await ports.tasks.countPicks(scope);
  if (counted.hasOverdueTimers) inBackground(emitter, 'release', taskCommands.releaseDue());
  return counted;
}

/** Claims the first task of a band in the agent's lists, if there is one. */
export async function pickTask(
  { ports, taskCommands }: PickDeps,
  request: PickRequest,
): Promise<ClaimedTask | undefined> {
  const { task, ready } = await ports.tasks.pick(request);
  taskCommands.release(ready);
  return task && assignedTask(task);
}
