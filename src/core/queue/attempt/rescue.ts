// Reclaims the tasks of a lost agent. rescue.lua decides the outcome of each.

import { agentOf } from '../../../base/instances.js';
import type { SettleDeps } from './settle.js';
import type { Heartbeat } from './store.js';

/** A task that has lost more agents than this probably crashes them, and is not redispatched. */
const MAX_LOST = 5;

const BATCH = 250;

type RescueCause = 'lease_expired' | 'agent_gone';

/**
 * Reclaims and redispatches all tasks that an instance holds, and resolves to their number. Idempotent. A live instance
 * keeps its tasks unless it is handing them back itself (`own`).
 */
export async function rescueAll(
  { tasks, taskCommands, emitter }: Pick<SettleDeps, 'tasks' | 'taskCommands' | 'emitter'>,
  instance: string,
  cause: RescueCause,
  { own = false, heartbeat }: { readonly own?: boolean; readonly heartbeat?: Heartbeat } = {},
): Promise<number> {
  let rescued = 0;
  for (let more = true; more;) {
    const answer = await tasks.rescue(instance, MAX_LOST, BATCH, !own, heartbeat);
    const reclaimed = [...answer.rescued, ...(answer.suspects ?? [])];
    rescued += reclaimed.length;
    for (const task of reclaimed)
      emitter.emit('task.rescued', { task: task.id, capability: task.capability, agent: agentOf(instance), cause });
    taskCommands.release(answer.rescued);
    await taskCommands.dispatchReleased({ outcome: 'settled', ready: [], ended: answer.ended, more: false });
    more = answer.more;
  }
  return rescued;
}
