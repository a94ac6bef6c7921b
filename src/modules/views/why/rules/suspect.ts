// Explains why a suspect has no message while agents are online. Part of why.ts.

import { count } from '../../../../base/wording.js';
import { SUSPECT_LOSSES } from '../../../../core/policies/suspects/rules.js';
import { isProcessOf, offers } from '../../../../core/registry/contract.js';
import {
  commandText,
  durationSince,
  type Explained,
  msSince,
  START_MANAGER,
  type StoredTaskSnapshot,
} from './snapshot.js';

/** Returns undefined if the task is no waiting suspect, or if something else must be fixed first. */
export function explainSuspect(snapshot: StoredTaskSnapshot): Explained | undefined {
  const { task, agents, nowMs, managers } = snapshot;
  if (task.status !== 'ready' || task.lost_attempts < SUSPECT_LOSSES) return undefined;
  if (snapshot.broker !== 'ready' || snapshot.paused || snapshot.breaker !== undefined) return undefined;
  const hasAgent = agents.some(
    (agent) =>
      agent.status !== 'offline' &&
      !agent.draining &&
      agent.open_breakers?.includes(task.capability) !== true &&
      offers(agent, task.capability) &&
      (task.assigned_to === undefined || isProcessOf(agent, task.assigned_to)),
  );
  if (!hasAgent) return undefined;
  const from = task.ready_at ?? task.submitted_at;
  const hint = managers === 0 ? `; no manager is running to release it${commandText(snapshot, START_MANAGER)}` : '';
  return {
    reason: 'rescued',
    sentence: `Rescued and waiting for ${durationSince(from, nowMs)}: ${count(task.lost_attempts, 'agent')} disappeared while running it, so it is a suspect, and starts when an agent of '${task.capability}' has no other suspect or that suspect's turn is over${hint}`,
    facts: {
      waited_ms: msSince(from, nowMs),
      capability: task.capability,
      lost_attempts: task.lost_attempts,
      suspect: true,
      managers,
    },
  };
}
