// Resumes or drops a workflow whose code an HTTP agent has kept through a suspension.

import { passesAdmission } from '../../../app/manager/on-behalf/claimed-task.js';
import { isHttpInstanceOf } from '../../../base/instances.js';
import { announceStart } from '../../../core/queue/attempt/claim.js';
import { LeaseLost, TaskNotFound } from '../../../core/queue/task/errors.js';
import { resumeCached } from '../../../core/tasks/cached.js';
import { httpAgentsOf } from '../agents.js';
import type { HostRequest } from './host.js';

/** A repeated call hands the task back. Rejects with LEASE_LOST or TASK_NOT_FOUND. */
export async function resume({ client, attempt }: HostRequest, drops: boolean): Promise<{ attempt?: number }> {
  const { instance } = client;
  const { agent, task: id, token } = attempt;
  const holder = attempt.instance ?? (await lastHolder(client, id));
  if (!isHttpInstanceOf(holder, agent)) throw LeaseLost(id);
  const grant = await resumeCached(instance, { id, token, holder, drops });
  if (grant === undefined) return {};
  const { task, message } = await httpAgentsOf(instance).running(attempt);
  const root = task.root ?? task.run;
  announceStart(instance.emitter, grant, message, agent, root);
  return (await passesAdmission(instance, holder, { grant, message, root })) ? { attempt: grant.attempt } : {};
}

async function lastHolder({ instance }: HostRequest['client'], id: string): Promise<string | undefined> {
  const task = await instance.ports.tasks.find(id);
  if (task === undefined) throw TaskNotFound(id);
  return task.agent;
}
