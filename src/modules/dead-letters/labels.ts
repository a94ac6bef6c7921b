// The labels by which a dead letter is found: those of its task, and under other names those of its run and its tree.
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import type { TaskLookup } from '../../core/queue/task/lookup.js';
import type { Labels, Run } from '../../core/tasks/contract.js';

/** `names`: the labels that the caller needs. No run is read for a dead letter that has them all. Default: all. */
export function labelsOfLetters(
  tasks: Pick<TaskLookup, 'find' | 'findRun'>,
  letters: readonly DeadLetter[],
  names?: readonly string[],
): Promise<Labels[]> {
  const runs = new Map<string, Promise<Run | undefined>>();
  const ofRun = async (id: string | undefined, diedAt: string): Promise<Labels | undefined> => {
    const run = id === undefined ? undefined : await runs.getOrInsertComputed(id, () => tasks.findRun(id));
    // A dead letter can outlast its run, whose id may be used again.
    return run !== undefined && Date.parse(run.submitted_at) <= Date.parse(diedAt) ? run.labels : undefined;
  };
  return Promise.all(
    letters.map(async ({ labels, task, run, root, died_at }) => {
      if (task === undefined) return labels ?? {};
      // Dead letters that were indexed before 0.8 do not record the labels of their tasks.
      const own = labels ?? (await tasks.find(task))?.labels ?? {};
      if (names?.every((name) => Object.hasOwn(own, name))) return own;
      return { ...(await ofRun(root, died_at)), ...(await ofRun(run, died_at)), ...own };
    }),
  );
}
