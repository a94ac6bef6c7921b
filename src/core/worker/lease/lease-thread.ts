// The worker thread that renews the leases of a process (see lease-threads.ts). It has only connections, timers and one
// script.
import { parentPort, workerData } from 'node:worker_threads';
import type { Redis } from 'ioredis';
import { StoreUnavailable } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { keyPrefix, openRedis } from '../../../base/redis/client.js';
import { sleep, systemClock } from '../../../base/time/clock.js';
import { beat } from '../../registry/beat.js';
import type { FromLeaseThread, LeaseThreadData, ToLeaseThread } from './lease-threads.js';
import { type Renewing, renew } from './renewal.js';

/** The main event loop is reported as stalled once it has been blocked for this long. */
const STALLED_MS = 3000;
const AGAIN_MS = 500;
const WATCH_MS = 500;

const { redis: place, leaseMs, maxStallMs, pulse } = workerData as LeaseThreadData;
const held = new Map<string, Renewing>();
/** One connection per partition, by prefix. */
const connections = new Map<string, Redis>();

/** Retries while Redis is unavailable. If Redis rejects the login, the thread exits. */
async function connect(prefix: string): Promise<void> {
  const name = `muster-leases-${process.pid}`;
  while (!connections.has(prefix)) {
    try {
      const options = { ...place, prefix, name, commandTimeoutMs: Math.max(500, leaseMs / 3) };
      connections.set(prefix, await openRedis(options));
    } catch (error) {
      if (!(error instanceof MusterError && error.retryable)) throw error;
      await sleep(systemClock, AGAIN_MS);
    }
  }
}

/** For how long the main event loop has been blocked, while it is stalled. */
let stalledMs: number | undefined;

function state(): 'running' | 'stalled' | 'given up' {
  if (stalledMs === undefined) return 'running';
  return maxStallMs > 0 && stalledMs >= maxStallMs ? 'given up' : 'stalled';
}

function hold(instance: string): void {
  const renewing = renew({
    beat: async () => {
      const renewal = { instance, leaseMs: state() === 'given up' ? 0 : leaseMs, stalledMs };
      const outcomes = await Promise.all(
        [...connections].map(([prefix, redis]) => beat(redis, keyPrefix(redis, prefix), renewal)),
      );
      if (outcomes.includes('lost')) return 'lost';
      if (connections.size < place.prefixes.length) throw StoreUnavailable('there is no connection yet');
      return 'renewed';
    },
    leaseMs,
    clock: systemClock,
    hasFailover: place.hasFailover,
    onLost: (why) => post({ kind: 'lost', instance, why }),
  });
  held.set(instance, renewing);
}

function watchLoop(): void {
  const beats = new Int32Array(pulse);
  let last = Atomics.load(beats, 0);
  let since = performance.now();
  setInterval(() => {
    const now = Atomics.load(beats, 0);
    if (now !== last) since = performance.now();
    last = now;
    const blockedMs = Math.round(performance.now() - since);
    const before = state();
    stalledMs = blockedMs >= STALLED_MS ? blockedMs : undefined;
    if (state() === before) return;
    if (before === 'running') post({ kind: 'stalled', ms: blockedMs });
    // The blocked thread cannot tell the store.
    for (const renewal of held.values()) renewal.now();
  }, WATCH_MS);
}

function post(message: FromLeaseThread): void {
  parentPort?.postMessage(message);
}

// A rejection becomes the worker's 'error' event, after which the main event loop renews the leases.
for (const prefix of place.prefixes) void connect(prefix);
watchLoop();
parentPort?.on('message', ({ kind, instance }: ToLeaseThread) => {
  held.get(instance)?.stop();
  held.delete(instance);
  if (kind === 'hold') hold(instance);
});
