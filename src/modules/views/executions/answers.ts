// Reads the answers to approvals that no history has yet. Only an agent records an answer, and none may be running.
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import { APPROVAL, REFUSAL } from '../../../core/queue/task/rules/reserved-keys.js';
import type { TaskStore } from '../../../core/stores.js';
import { readEffects } from '../../../core/tasks/approvals/questions.js';
import { isFinal } from '../../../core/tasks/contract.js';
import type { StoredAnswer } from '../../../core/tasks/rules/approvals.js';
import type { History } from './nodes.js';

/** The histories of these tasks, with their `answers`. */
export async function withAnswers(
  store: TaskStore,
  tasks: readonly TreeTask[],
  histories: ReadonlyMap<string, History>,
): Promise<Map<string, History>> {
  const answered = new Map(histories);
  const read = async ({ id }: TreeTask): Promise<void> => {
    const history = histories.get(id)!;
    const open = [...history.steps.values()].flatMap(
      ({ approval, since }) => (since !== undefined && approval?.key) || [],
    );
    const stored = await readEffects(
      store,
      id,
      open.flatMap((key) => [`${APPROVAL}:${key}`, `${REFUSAL}:${key}`]),
    );
    const times = stored.flatMap((json, i) =>
      json === undefined ? [] : [[open[Math.floor(i / 2)]!, (JSON.parse(json) as StoredAnswer).at] as const],
    );
    answered.set(id, { ...history, answers: new Map(times) });
  };
  await Promise.all(tasks.filter(({ id, status }) => histories.has(id) && !isFinal(status)).map(read));
  return answered;
}
