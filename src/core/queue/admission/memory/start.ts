// The only way into the state `running`. The model of start.lua.

import { type Refusal, refusal } from '../../registry/agent-rules.js';
import { agentsOf, findFree } from '../../tasks/memory/assign.js';
import { isStopped } from '../../tasks/memory/cancel-marks.js';
import { recordRelease } from '../../tasks/memory/choice.js';
import { hasLocks, locksOf } from '../../tasks/memory/locks.js';
import { addTo, type TaskModel, type TaskRecord } from '../../tasks/memory/model.js';
import { canExpire, forgetTargets, isLate, moveTo, releaseUnique } from '../../tasks/memory/moves.js';
import { unlist } from '../../tasks/memory/pick-lists.js';
import { markOf } from '../../tasks/memory/untrusted.js';
import { levelField } from '../../tasks/rules/level.js';
import type { Assignment, ClaimRequest, Grant } from '../../tasks/store-types.js';
import { demandOf } from './agents.js';
import { hasOutdatedLimits } from './declared.js';
import { blockingStart, gatesStarted } from './gates.js';
import { charge, hasRoom } from './slots.js';
import { isApart, isSuspect, suspectStarted } from './suspects.js';

export type Starter = Pick<ClaimRequest, 'holder'> & {
  /** The attempt continues cached code. */
  readonly keepsToken?: true;
  /** The agent has received the task's message. */
  readonly isDelivered?: true;
};

/** What keeps a task from starting. 'ended': a manager ends it soon. 'agents': no agent can take it. */
export type Obstacle = 'ended' | 'outdated' | 'gate' | 'refused' | 'limit' | 'locks' | 'agents';

export const refusalOf = (
  model: TaskModel,
  record: TaskRecord,
  { holder, isDelivered }: Starter,
): Refusal | undefined =>
  refusal(agentsOf(model), holder, demandOf(model, record), isDelivered ? 'message' : 'request');

/**
 * Starts the next attempt of a task, unless something keeps it from starting. Nothing changes then. Without `agent`,
 * an agent with a free slot gets the task.
 */
export function tryStart(model: TaskModel, record: TaskRecord, agent?: Starter): Assignment | Obstacle {
  if (isLate(model, record) || isStopped(model, record)) return 'ended';
  if (canExpire(record) && record.task.startBy! <= model.now) return 'ended';
  if (hasOutdatedLimits(model, record)) return 'outdated';
  if ((record.withheldBy ?? blockingStart(model, record)) !== undefined) return 'gate';
  if (agent !== undefined && refusalOf(model, record, agent) !== undefined) return 'refused';
  if (agent !== undefined && !isApart(model, record, agent.holder)) return 'gate';
  if (!hasRoom(model, record)) return 'limit';
  if (!hasLocks(model, record)) return 'locks';
  // Only a grant from a claim or a settlement tells the agent about declared limits. A suspect has its agent already.
  if (agent === undefined && (record.declared !== undefined || isSuspect(record))) return 'agents';
  const free = agent === undefined ? findFree(model, record) : undefined;
  const holder = agent?.holder ?? free?.instance;
  if (holder === undefined) return 'agents';
  charge(model, record);
  if (isSuspect(record)) suspectStarted(model, record, holder);
  if (record.attempt === 0 && record.task.defaults === undefined) record.task = { ...record.task, defaults: '0.3' };
  return { holder, grant: beginAttempt(model, record, holder, agent?.keepsToken === true) };
}

/** The token is time-based, so that it increases even if Redis lost recent writes. */
function beginAttempt(model: TaskModel, record: TaskRecord, holder: string, keepsToken: boolean): Grant {
  const { task } = record;
  record.withheldBy = undefined;
  gatesStarted(model, record);
  moveTo(record, 'running');
  record.attempt += 1;
  if (record.isCached && !keepsToken) forgetTargets(record);
  if (!keepsToken) record.token = Math.max(record.token + 1, model.now * 1000);
  if (task.locks !== undefined) record.token = locksOf(model).hold(task.id, holder, record.token, keepsToken);
  record.holder = holder;
  recordRelease(model, record, holder);
  delete record.beganWith;
  record.startedAt = model.now;
  model.ready[task.priority].delete(task.id);
  unlist(model, record);
  addTo(model.held, holder, task.id);
  if (task.unique?.until === 'started') releaseUnique(model, record);
  model.slotsFreed.push(task.id);
  if (task.timeoutMs !== undefined) {
    model.deadlines.set(task.id, Math.min(model.now + task.timeoutMs, task.deadlineAt ?? Number.POSITIVE_INFINITY));
  }
  return {
    id: task.id,
    attempt: record.attempt,
    token: record.token,
    failedAttempts: record.failed,
    maxAttempts: task.maxAttempts,
    waitedMs: model.now - (record.readyAt ?? model.now),
    deadlineAt: task.deadlineAt,
    ...(record.emitted && { emitted: true }),
    ...(record.declared && { limits: task.limit!.split(',') }),
    ...levelField(task),
    ...markOf(record),
  };
}
