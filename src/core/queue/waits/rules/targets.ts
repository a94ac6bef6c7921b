// Where the end of a suspended task's target is stored.
import { partitionOf } from '../../../../base/partitions.js';

/** Whether the scripts that suspend and resume the task `id` can see this target. */
export const isInPartitionOf = (id: string, target: string): boolean =>
  /^#(approval|handoff|event|inbox):/.test(target) || partitionOf(target) === partitionOf(id);
