// Constants of the Lua scripts, read from their source, so that tests need no copy of them.
import { luaText } from '../../src/base/redis/lua.js';

function constantOf(path: string, name: string): number {
  for (const [, names, values] of luaText(path).matchAll(/^ *local ([A-Z_, ]+) = ([\d, e]+)$/gm)) {
    const index = names!.split(', ').indexOf(name);
    if (index >= 0) return Number(values!.split(', ')[index]);
  }
  throw new Error(`${path}.lua has no constant ${name}`);
}

export const VALUES_PER_BUCKET = constantOf('core/policies/costs/record-cost', 'VALUES_PER_BUCKET');
export const STAGES = constantOf('core/policies/costs/record-cost', 'STAGES');
export const ROWS_PER_STAGE = constantOf('core/policies/costs/record-cost', 'ROWS_PER_STAGE');
export const EXPIRED_MS = constantOf('core/policies/locks/locks', 'EXPIRED_MS');
export const AVOID_MS = constantOf('core/queue/routing/agents', 'AVOID_MS');
export const LAST_AVOID_MS = constantOf('core/queue/routing/agents', 'LAST_AVOID_MS');
export const LEAVE_MS = constantOf('core/queue/routing/balance', 'LEAVE_MS');
export const LIST_CHECK_MS = constantOf('core/queue/routing/lists', 'CHECK_MS');
export const SWEEP_DELAY_MS = constantOf('core/queue/graph/cancellation/cancel-marks', 'SWEEP_DELAY_MS');
export const LATE_CONFIRM_MS = constantOf('core/queue/deliver/due', 'LATE_CONFIRM_MS');
export const SWEEP_LEASE_MS = constantOf('core/queue/graph/cancellation/sweeps', 'LEASE_MS');
