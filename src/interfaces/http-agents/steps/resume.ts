// Resumes or drops a task whose code an HTTP agent has kept through a suspension.

import { passesAdmission } from '../../../app/manager/on-behalf/claimed-task.js';
import { isHttpInstanceOf } from '../../../base/instances.js';
import { refusalOfResident } from '../../../core/policies/before-handler.js';
import { announceStart } from '../../../core/queue/attempt/claim.js';
import { LeaseLost, TaskNotFound } from '../../../core/queue/task/errors.js';
import { isUnderBudget } from '../../../core/queue/task/lineage.js';
import { resumeCached, resumeResident } from '../../../core/tasks/cached.js';
import { httpAgentsOf } from '../agents.js';
import type { ResumeRequest, ResumeResponse } from './contract.js';
import type { HostRequest } from './host.js';

/** A repeated call hands a workflow back. Rejects with LEASE_LOST or TASK_NOT_FOUND. */
export async function resume({ client, attempt }: HostRequest, request: ResumeRequest): Promise<ResumeResponse> {
  const { instance } = client;
  const { agent, task: id, token } = attempt;
  const holder = attempt.instance ?? (await lastHolder(client, id));
  if (!isHttpInstanceOf(holder, agent)) throw LeaseLost(id);
  if (request.resident === true) {
    const action = request.drop ? 'drop' : request.has_ended ? 'end' : 'continue';
    const { outcome, attempt: number } = await resumeResident(instance, { id, token, holder, action });
    if (outcome !== 'resumed') return { outcome };
    const { task, message, settle } = await httpAgentsOf(instance).running(attempt);
    const root = task.root ?? task.run;
    const grant = {
      id,
      token,
      attempt: number,
      failedAttempts: task.failed_attempts,
      maxAttempts: task.max_attempts,
      waitedMs: 0,
    };
    await announceStart(instance, grant, message, agent, root);
    const isChecked = action === 'continue' && isUnderBudget(message);
    const refusal = isChecked
      ? await refusalOfResident(instance, { grant, message, root }, agent, undefined)
      : undefined;
    if (refusal === undefined) return { outcome, attempt: number };
    await settle(refusal);
    return { outcome: 'ended' };
  }
  const grant = await resumeCached(instance, { id, token, holder, drops: request.drop });
  if (grant === undefined) return {};
  const { task, message } = await httpAgentsOf(instance).running(attempt);
  const root = task.root ?? task.run;
  await announceStart(instance, grant, message, agent, root);
  return (await passesAdmission(instance, holder, { grant, message, root })) ? { attempt: grant.attempt } : {};
}

async function lastHolder({ instance }: HostRequest['client'], id: string): Promise<string | undefined> {
  const task = await instance.ports.tasks.find(id);
  if (task === undefined) throw TaskNotFound(id);
  return task.agent;
}
