// For callers that only need to know whether work has ended. Reading an archived task would need PostgreSQL, and what
// admits new work must not depend on it.
import { partitionOf } from '../../base/partitions.js';
import type { CoreStores } from '../stores.js';

/** If true, the task or run has ended, and so has every member of its tree in its partition. */
export async function isArchived({ archives }: Pick<CoreStores, 'archives'>, id: string): Promise<boolean> {
  return (await archives?.[partitionOf(id)]?.holds(id)) ?? false;
}
