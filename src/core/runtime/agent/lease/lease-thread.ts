// The worker thread that renews the leases of a process (see lease-threads.ts). It has only connections, timers and one
// script.
import { parentPort, workerData } from 'node:worker_threads';
import type { Redis } from 'ioredis';
import { StoreUnavailable } from '../../../../base/errors/errors.js';
import { MusterError } from '../../../../base/errors/muster-error.js';
import { keyPrefix, openRedis } from '../../../../base/redis/client.js';
import { type Cancel, sleep, systemClock } from '../../../../base/time/clock.js';
import { beat } from '../../../queue/registry/beat.js';
import type { FromLeaseThread, LeaseThreadData, ToLeaseThread } from './lease-threads.js';
import { renew } from './renewal.js';

/** The main event loop is reported as stalled once it has been blocked for this long. */
const STALLED_MS = 3000;
const AGAIN_MS = 500;

const { redis: place, leaseMs, pulse } = workerData as LeaseThreadData;
const held = new Map<string, Cancel>();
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

function hold(instance: string): void {
  const end = renew({
    beat: async () => {
      const outcomes = await Promise.all(
        [...connections].map(([prefix, redis]) => beat(redis, keyPrefix(redis, prefix), instance, leaseMs)),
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
  held.set(instance, end);
}

function watchLoop(): void {
  const beats = new Int32Array(pulse);
  let last = Atomics.load(beats, 0);
  let since = performance.now();
  let isReported = false;
  setInterval(() => {
    const now = Atomics.load(beats, 0);
    if (now !== last) {
      last = now;
      since = performance.now();
      isReported = false;
    } else if (!isReported && performance.now() - since > STALLED_MS) {
      isReported = true;
      post({ kind: 'stalled', ms: Math.round(performance.now() - since) });
    }
  }, 1000);
}

function post(message: FromLeaseThread): void {
  parentPort?.postMessage(message);
}

// A rejection becomes the worker's 'error' event, after which the main event loop renews the leases.
for (const prefix of place.prefixes) void connect(prefix);
watchLoop();
parentPort?.on('message', ({ kind, instance }: ToLeaseThread) => {
  held.get(instance)?.();
  held.delete(instance);
  if (kind === 'hold') hold(instance);
});
