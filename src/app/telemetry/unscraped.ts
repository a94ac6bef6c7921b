// Counts what a client without metrics does, such as a CLI command. The client adds its counts to a hash in Redis, and
// the next manager that is scraped moves them into its own counters.
//
// No event is counted twice: a client stops when it gets metrics of its own, and neither step is repeated after an
// unknown outcome. A crash can therefore lose counts.

import type { Redis } from 'ioredis';
import { reportFailure } from '../../base/async/service.js';
import { within } from '../../base/async/within.js';
import { addCount } from '../../base/counts.js';
import { type Command, writeAll } from '../../base/redis/commands.js';
import type { Cancel, Clock } from '../../base/time/clock.js';
import type { Emitter } from '../../core/emitter.js';
import { tenantOf } from '../../core/policies/breakers/contract.js';
import type { EventName, Keys, MusterEvents } from '../catalog.js';
import type { Tally, UnscrapedStore } from '../instance.js';

/** The events of clients that only increment counters, and the fields from which these take their labels. */
const FIELDS = {
  'task.submitted': ['capability', 'priority'],
  'task.deduplicated': ['capability'],
  'task.dispatched': ['capability'],
  'task.redriven': ['capability'],
  'task.cancelled': ['capability', 'reason'],
  'task.dead': ['capability', 'reason'],
  'run.submitted': [],
  'letter.kept': ['capability', 'reason'],
  'letter.redriven': ['capability'],
  'letter.discarded': ['capability'],
  'breaker.opened': ['breaker'],
  'breaker.closed': ['breaker'],
} as const satisfies { readonly [N in EventName]?: readonly (keyof MusterEvents[N])[] };

const fieldsOf = new Map<unknown, readonly string[]>(Object.entries(FIELDS));

const FLUSH_MS = 5000;
/** How long closing a client waits for a Redis that does not respond. */
const CLOSE_MS = 1000;
/** Counts from the first entry, so that monitoring that is added later does not begin with a backlog. */
const KEEP_MS = 3_600_000;

export class RedisUnscrapedStore implements UnscrapedStore {
  readonly #redis: Redis;
  readonly #keys: Keys;

  constructor(redis: Redis, keys: Keys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  async add(counts: ReadonlyMap<string, number>): Promise<void> {
    const { prefix, unscraped } = this.#keys;
    const increments = [...counts].map(([entry, times]): Command => ['HINCRBY', unscraped, entry, times]);
    await writeAll(this.#redis, prefix, [...increments, ['PEXPIRE', unscraped, KEEP_MS, 'NX']]);
  }

  async take(): Promise<Tally[]> {
    const { prefix, unscraped } = this.#keys;
    const [reply] = await writeAll(this.#redis, prefix, [
      ['HGETALL', unscraped],
      ['DEL', unscraped],
    ]);
    const pairs = reply as string[];
    return pairs.flatMap((entry, i) => (i % 2 === 0 ? readTally(entry, Number(pairs[i + 1])) : []));
  }
}

/** Skips an entry that this release does not know. */
function readTally(entry: string, times: number): Tally[] {
  const [event, ...values] = JSON.parse(entry) as [EventName, ...unknown[]];
  const fields = fieldsOf.get(event);
  if (fields === undefined || !(times > 0)) return [];
  return [[{ ...Object.fromEntries(fields.map((field, i) => [field, String(values[i])])), event }, times]];
}

/** Without the name of a tenant, which no metric shows and an erasure would not find here. */
function labelOf(record: object, field: string): unknown {
  const value = (record as Record<string, unknown>)[field];
  const capability = field === 'breaker' ? tenantOf(String(value))?.capability : undefined;
  return capability === undefined ? value : `tenant:${capability}:any`;
}

/** Counts the events of `emitter`. The returned function stops that, and stores the remaining counts. */
export function countUnscraped(store: UnscrapedStore, emitter: Emitter, clock: Clock): () => Promise<void> {
  let counts = new Map<string, number>();
  let timer: Cancel | undefined;
  let flushing: Promise<unknown> = Promise.resolve();
  const flush = (): void => {
    timer?.();
    timer = undefined;
    if (counts.size === 0) return;
    const adding = store.add(counts).catch((error) => reportFailure(emitter, 'metrics', error));
    flushing = Promise.all([flushing, adding]).then(() => undefined);
    counts = new Map();
  };
  const off = emitter.on(
    function unscraped(record) {
      const values = fieldsOf.get(record.event)!.map((field) => labelOf(record, field));
      const entry = JSON.stringify([record.event, ...values]);
      addCount(counts, entry);
      timer ??= clock.after(FLUSH_MS, flush);
    },
    (event) => fieldsOf.has(event),
  );
  return () => {
    off();
    flush();
    return within(clock, CLOSE_MS, flushing);
  };
}
