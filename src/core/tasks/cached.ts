// Resumes and drops the tasks whose code an agent has kept in memory through a suspension. Used for SDK and HTTP agents.

import type { CoreInstance } from '../instance.js';
import { handBack } from '../queue/attempt/settle.js';
import type { AttemptStore, CachedTask } from '../queue/attempt/store.js';
import type { TaskLookup } from '../queue/task/lookup.js';
import type { Grant } from '../queue/task/store-types.js';
import type { EffectStore, ResidentAnswer, ResidentTask } from './effects/store.js';

/** The smallest history that is worth caching. Replaying a shorter one costs about as much as resuming it. */
export const MIN_CACHED_ENTRIES = 64;
/** How long an agent keeps a suspended task, and the API what it knows about it. */
export const MAX_CACHED_MS = 24 * 3_600_000;

/** undefined: the code must be dropped. Repeat the call after an error, since it may have resumed the task. */
export async function resumeCached(deps: Parameters<typeof handBack>[0], task: CachedTask): Promise<Grant | undefined> {
  const answer = await deps.ports.tasks.resumeCached(task);
  deps.taskCommands.release(answer.ready);
  if (answer.outcome === 'held') await handBack(deps, task);
  return answer.outcome === 'granted' ? answer.grant : undefined;
}

export async function resumeResident(
  { ports, taskCommands }: Pick<CoreInstance, 'ports' | 'taskCommands'>,
  task: ResidentTask,
): Promise<ResidentAnswer> {
  const answer = await ports.tasks.resumeResident(task);
  taskCommands.release(answer.ready);
  return answer;
}

/** The instance that has the code of a suspended task in memory, if that task cannot resume yet. */
export async function cachedBy(
  tasks: AttemptStore & EffectStore & TaskLookup,
  id: string,
): Promise<string | undefined> {
  const seen = await tasks.observe({ id });
  return seen.outcome === 'seen' ? seen.cachedBy : undefined;
}
