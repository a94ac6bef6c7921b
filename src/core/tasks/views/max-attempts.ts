// A task is stored without the retry policy of its capability, which only agents know. Its record receives that
// policy's `max_attempts` at the first failure. Until then, views take the number from the registry.
import { agentOf } from '../../../base/instances.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import type { AgentStore } from '../../registry/store.js';
import { isFinal, type Task, type TaskMessage } from '../contract.js';

interface Stores {
  readonly tasks: Pick<TaskLookup, 'body'>;
  readonly agents: Pick<AgentStore, 'all' | 'find'>;
}

/** The task with the limit of its agent, or the one on which all agents of its capability agree. */
export async function withMaxAttempts<T extends Task>({ tasks, agents }: Stores, task: T): Promise<T> {
  if (isFinal(task.status) || task.failed_attempts > 0) return task;
  const holder = task.status === 'running' ? task.agent : undefined;
  const takers = holder === undefined ? await agents.all() : [await agents.find(agentOf(holder), holder)];
  const offers = takers.flatMap((agent) => agent?.capabilities.filter(({ name }) => name === task.capability) ?? []);
  const [offered, ...others] = new Set(offers.map(({ retry }) => retry?.max_attempts));
  if (offered === undefined || others.length > 0) return task;
  const { retry } = JSON.parse((await tasks.body(task.id)) ?? '{}') as TaskMessage;
  return { ...task, max_attempts: retry?.max_attempts ?? offered };
}
