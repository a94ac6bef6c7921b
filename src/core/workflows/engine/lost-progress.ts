// A workflow's counts of failed and lost attempts are reset when it makes progress. The step is in the history first and
// the counts are reset afterwards, and no transaction covers both. If the agent is lost in between, the next attempt
// resets them. The opposite order would retry forever a workflow that crashes before its step is stored.
import type { History } from './history.js';
import type { Host } from './host.js';
import type { TaskView } from './task-view.js';

/** Call before the code runs. */
export async function creditLostProgress(host: Host, view: TaskView, { progress }: History): Promise<void> {
  const last = (await view.call(() => host.client.instance.ports.tasks.history(host.id))).at(-1);
  if (last?.attempt !== host.attempt - 1 || last.error.code !== 'AGENT_LOST') return;
  if (last.started_at !== undefined && progress.times.advancedAt >= Date.parse(last.started_at))
    host.resetFailureCount();
}
