// The manager's relay: claims a batch of the outbox, delivers it, and deletes the rows that are done.
//
// It polls, because LISTEN does not work behind a connection pooler, and NOTIFY would serialize the commits of the
// application. Only one manager has a batch at a time (store.ts).

import { type FailureEmitter, repeat, type Service } from '../../../base/async/service.js';
import { within } from '../../../base/async/within.js';
import type { CoreInstance } from '../../../core/instance.js';
import { Batch } from './batch.js';
import type { OutboxStore } from './store.js';

/** More rows are likely to follow a row, so for this long the relay polls more often. */
const ACTIVE_MS = 1000;
const ACTIVE_POLL_MS = 5;
/** A poll reads every blocked row. If it takes this long, frequent polls would load the application's database. */
const SLOW_POLL_MS = 100;
/** The pause after a failure or a slow poll. */
const RETRY_MS = 500;
/** How long a stopping manager waits for its batch. An unsettled batch stops the relay until its lease expires. */
const STOP_MS = 3000;

export function outboxRelay(instance: CoreInstance, store: OutboxStore, emitter: FailureEmitter): Service {
  const { clock, bus, names, schedules } = instance.ports;
  const { MUSTER_OUTBOX_POLL_MS: pollMs, MUSTER_LEASE_MS: leaseMs } = instance.config;
  const maxBytes = Math.max(instance.config.MUSTER_MAX_VALUE, instance.config.MUSTER_MAX_PAYLOAD);
  let activeUntil = Number.NEGATIVE_INFINITY;
  let hasFailed = false;

  const turn = async (signal: AbortSignal): Promise<number> => {
    const idleMs = clock.monotonic() < activeUntil ? Math.min(pollMs, ACTIVE_POLL_MS) : pollMs;
    // During an outage, a claim would only leave more rows unsure.
    if (bus.state !== 'ready') return RETRY_MS;
    const began = clock.monotonic();
    if (!(await store.hasWork())) return clock.monotonic() - began > SLOW_POLL_MS ? Math.max(idleMs, RETRY_MS) : idleMs;
    if (hasFailed) await schedules.now();
    const claim = `${instance.id} ${names.name(8)}`;
    // The rest of the lease is for the submissions that are running.
    const until = clock.monotonic() + leaseMs / 2;
    const rows = await store.claim(claim, leaseMs, maxBytes);
    if (rows.length === 0) return idleMs;
    const batch = new Batch(instance, store, () => !signal.aborted && clock.monotonic() < until);
    const verdicts = await batch.deliver(rows);
    await store.settle(claim, verdicts);
    activeUntil = clock.monotonic() + ACTIVE_MS;
    hasFailed = batch.failure !== undefined;
    if (hasFailed) emitter.emit('loop.failed', { loop: 'outbox', error: batch.failure! });
    return hasFailed && ![...verdicts.values()].some(({ kind }) => kind === 'delete') ? RETRY_MS : 0;
  };

  const loop = repeat('outbox', turn, { clock, emitter, everyMs: RETRY_MS, stopWaits: true, reportsOnce: true });
  return {
    start: () => loop.start(),
    stop: () => within(clock, STOP_MS, Promise.resolve(loop.stop())),
  };
}
