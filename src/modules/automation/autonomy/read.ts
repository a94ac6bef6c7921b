// Reads the share of tasks and runs that finished without human intervention.
import { InvalidInput } from '../../../base/errors/errors.js';
import type { Autonomy } from './contract.js';
import type { AutonomyStore } from './redis-store.js';
import { autonomyOf } from './rules.js';
import { DAY_MS, KEPT_DAYS } from './store.js';

/** The last `days` days, including today. Throws INVALID_INPUT. */
export async function readAutonomy(store: AutonomyStore, nowMs: number, days = 7): Promise<Autonomy> {
  if (!Number.isInteger(days) || days < 1 || days > KEPT_DAYS)
    throw InvalidInput('The number of days', `${days}: use 1 to ${KEPT_DAYS}; older data is not kept`);
  const today = Math.floor(nowMs / DAY_MS);
  const first = today - days + 1;
  return autonomyOf(first, await store.read(first, today));
}
