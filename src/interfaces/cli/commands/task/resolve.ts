// `muster task skip|complete`.

import { skipTask, supplyResult } from '../../../operations/tasks.js';
import type { Output } from '../../output/output.js';
import { performs } from '../../program/performs.js';

export const taskSkip = performs(skipTask, ({ output, answer }) => report(output, answer, 'skipped'));

export const taskComplete = performs(supplyResult, ({ output, answer }) => report(output, answer, 'completed'));

function report(output: Output, answer: Awaited<ReturnType<typeof skipTask.run>>, done: string): void {
  const { id, changed, status } = answer;
  const what = status === 'blocked' ? `will be ${done} once its dependencies have completed` : `is ${done}`;
  output.result(answer, () => `${id} ${what}${changed ? '' : '; nothing was changed'}`);
}
