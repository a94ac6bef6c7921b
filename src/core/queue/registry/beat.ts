// Renews a lease. A separate file, because the heartbeat thread loads nothing else from the registry.
import type { Redis } from 'ioredis';
import { loadScript, runScript } from '../../../base/redis/script.js';
import type { InstanceBeat } from './store.js';

const script = loadScript('core/queue/registry', 'beat');

/** `nowMs` (tests only) replaces the Redis clock. Rejects with STORE_UNAVAILABLE. */
export async function beat(
  redis: Redis,
  prefix: string,
  instance: string,
  leaseMs: number,
  nowMs?: number,
): Promise<InstanceBeat['outcome']> {
  return (await runScript(redis, script, [prefix, nowMs ?? '', instance, leaseMs])) as InstanceBeat['outcome'];
}
