// Reads the outcome that a blocked task will have without running. queue/graph/fixed-outcome.lua stores it.

import { z } from 'zod';
import { FIXED_OUTCOME } from '../../queue/task/rules/reserved-keys.js';
import type { TaskStore } from '../../stores.js';
import { type Task, task } from '../contract.js';
import type { Resolution } from '../control/store.js';

export const fixedOutcome = task
  .pick({ result: true, result_blob: true })
  .extend({ status: z.enum(['completed', 'skipped']) });
export type FixedOutcome = z.infer<typeof fixedOutcome>;

export async function readFixedOutcome(
  tasks: Pick<TaskStore, 'effects'>,
  { id, waiting_for }: Task,
): Promise<FixedOutcome | undefined> {
  const json = waiting_for.includes(FIXED_OUTCOME) ? (await tasks.effects(id)).get(FIXED_OUTCOME) : undefined;
  if (json === undefined) return undefined;
  const { output, is_blob } = JSON.parse(json) as Resolution['outcome'];
  if (output === undefined) return { status: 'skipped' };
  return { status: 'completed', [is_blob ? 'result_blob' : 'result']: JSON.parse(output) };
}
