// Frees the id of the dead task that stands for a rejected row of the outbox (modules/database/outbox/rejected.ts).

import { propertyOf } from '../../../base/errors/record.js';
import { partitionOf } from '../../../base/partitions.js';
import type { CoreInstance } from '../../instance.js';
import type { Task } from '../contract.js';

/**
 * Deletes such a task if it has caused `refusal`, and resolves to its record. Otherwise rejects with `refusal`.
 * `isOwn`: whether the caller may replace it.
 */
export async function removeRejectedRow(
  { tasks, archives }: CoreInstance['ports'],
  id: unknown,
  refusal: unknown,
  isOwn: (holder: Task) => boolean = () => true,
): Promise<Task> {
  const isConflict = propertyOf(refusal, 'code') === 'IDEMPOTENCY_CONFLICT' && typeof id === 'string';
  const holder = isConflict ? await tasks.find(id) : undefined;
  if (holder === undefined || holder.retired_by !== holder.id || holder.attempt > 0 || !isOwn(holder)) throw refusal;
  await tasks.deleteRejected(holder.id);
  await archives?.[partitionOf(holder.id)]?.erase(holder.id);
  return holder;
}
