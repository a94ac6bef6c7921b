// Passes exemptions from cancelled trees on to other partitions. Only the partition of a task knows that the task was
// replayed, or added to its run, after a mark was stored. Another partition learns that when it refuses a child.

import { exemptionFrom } from '../../../core/queue/graph/cancellation/rules.js';
import type { NewTask, SubmitAnswer, SubmitRunAnswer } from '../../../core/queue/submit/store.js';
import type { TaskStore } from '../../../core/stores.js';
import type { PartitionRouter } from './router.js';

/** Calls `submit`, and repeats it if it was refused because of a mark from which the parent of `task` is exempt. */
export async function withExemptions<Answer extends SubmitAnswer | SubmitRunAnswer>(
  router: PartitionRouter<TaskStore>,
  root: string,
  task: NewTask | undefined,
  submit: () => Promise<Answer>,
): Promise<Answer> {
  const tried: string[] = [];
  for (;;) {
    const answer = await submit();
    if (answer.outcome !== 'tree_cancelled' || tried.includes(answer.top)) return answer;
    tried.push(answer.top);
    const parent = task!.lineage!.parent!;
    const [home, target] = [router.of(parent), router.of(task!.id)];
    if (home === target) return answer;
    // Read first: the parent also counts as not covered while its partition lacks the mark.
    const mark = (await home.marks(root)).find(({ top }) => top === answer.top);
    const isExempt =
      mark !== undefined &&
      (await home.covered(root, [parent])).length === 0 &&
      (await home.missing([parent])).length === 0;
    if (!isExempt) return answer;
    await target.copyMarks(root, [exemptionFrom(mark, parent)]);
  }
}
