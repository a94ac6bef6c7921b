// Decides which tasks may be assigned directly to an agent with a free slot, bypassing the queue.
import type { NewTask } from '../store.js';

/**
 * Redis disconnects a subscriber with too much unread data, so larger bodies go through a queue. Must match MAX_BYTES in
 * assign-ready.lua.
 */
const MAX_BYTES = 65_536;

/** Excludes addressed and least-connections tasks, and tasks whose start releases a unique key. */
export const isAssignable = ({ assignedTo, leastConnections, unique, body }: NewTask): boolean =>
  assignedTo === undefined &&
  leastConnections !== true &&
  unique?.until !== 'started' &&
  // A UTF-16 unit takes at most 3 bytes, so the exact count is needed only near the limit.
  (body.length * 3 <= MAX_BYTES || Buffer.byteLength(body) <= MAX_BYTES);
