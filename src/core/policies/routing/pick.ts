// Claims a task from the pick lists, ahead of its message.

import { nextGrantedTask } from '../../queue/attempt/claim.js';
import type { ClaimDeps } from '../../queue/attempt/claim-deps.js';
import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import type { Breakers } from '../breakers/breakers.js';
import type { PickRequest } from './store.js';

/** Claims the first task of a class in the agent's pick lists, if there is one. */
export async function pickTask(
  { ports, taskCommands, breakers }: Pick<ClaimDeps, 'ports' | 'taskCommands'> & { readonly breakers: Breakers },
  request: PickRequest,
): Promise<ClaimedTask | undefined> {
  const failing = request.kind === 'started' ? breakers.latest.of(request.agent) : [];
  const picked = await ports.tasks.pick({ ...request, failing });
  if (picked === undefined) return undefined;
  taskCommands.release(picked.ready);
  return nextGrantedTask(picked);
}
