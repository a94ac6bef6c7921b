// Renews a lease. A separate file, because the heartbeat thread loads nothing else from the registry.
import type { Redis } from 'ioredis';
import { loadScript, runScript } from '../../base/redis/script.js';
import type { BeatOutcome } from './store.js';

const script = loadScript('core/registry', 'beat');

interface Renewal {
  readonly instance: string;
  readonly leaseMs: number;
  readonly stalledMs: number | undefined;
}

/** `nowMs` (tests only) replaces the Redis clock. Rejects with STORE_UNAVAILABLE. */
export async function beat(
  redis: Redis,
  prefix: string,
  { instance, leaseMs, stalledMs }: Renewal,
  nowMs?: number,
): Promise<BeatOutcome> {
  const args = [prefix, nowMs ?? '', instance, leaseMs, stalledMs ?? ''];
  return (await runScript(redis, script, args)) as BeatOutcome;
}
