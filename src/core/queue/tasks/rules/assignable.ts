// Decides which tasks may be assigned directly to an agent with a free slot, bypassing the queue.
import type { NewTask } from '../store-types.js';

/**
 * RabbitMQ keeps assignment messages in memory, so larger bodies go through a queue. Must match MAX_BYTES in
 * assign-ready.lua.
 */
const MAX_BYTES = 65_536;

/** Excludes addressed and least-connections tasks, and tasks whose start has side effects: acquiring locks or releasing a unique key. */
export const isAssignable = ({ assignedTo, leastConnections, locks, unique, body }: NewTask): boolean =>
  assignedTo === undefined &&
  leastConnections !== true &&
  locks === undefined &&
  unique?.until !== 'started' &&
  // A UTF-16 unit takes at most 3 bytes, so the exact count is needed only near the limit.
  (body.length * 3 <= MAX_BYTES || Buffer.byteLength(body) <= MAX_BYTES);
