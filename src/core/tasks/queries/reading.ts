// Reads tasks in bulk, with or without their potentially large bodies and outcomes.

import type { ChainableCommander, Redis } from 'ioredis';
import { inBatches } from '../../../base/in-batches.js';
import { PRIORITY_CLASSES } from '../../../base/priority.js';
import { readHash, type Values } from '../../../base/redis/fields.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import { TASK } from '../../policies/keys.js';
import type { RunningAttempt } from '../../queue/attempt/store.js';
import type { Task } from '../contract.js';
import { toDependency, toRunningAttempt, toTask } from './records.js';

const readOutlines = loadScript('core/tasks/queries', 'read-outlines');

type OutlineRow = [
  hash: Readonly<Record<string, string>>,
  bytes: number,
  open: string[] | false,
  after: string[] | false,
  timer: string | false,
  ready: string | false,
];

const OUTLINES_PER_CALL = 100;

const toScore = (reply: unknown): number | undefined => (typeof reply === 'string' ? Number(reply) : undefined);

/** A task without its body and outcome, plus their combined size. */
export interface Outline {
  readonly task: Task;
  readonly bytes: number;
  /** See PagedTask. */
  readonly arrival: number | undefined;
  readonly isHeld: boolean | undefined;
}

export class TaskReader {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;

  constructor(redis: Redis, keys: CoreKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  async load(ids: readonly string[]): Promise<Task[]> {
    const read = await this.#read(ids, (pipeline, id) => pipeline.get(this.#keys.body(id)).get(this.#keys.outcome(id)));
    return read.map(({ id, bodies, ...stored }) => {
      const [body, outcome] = bodies as [string | null, string | null];
      return toTask(id, { ...stored, body, outcome });
    });
  }

  async loadWithBody(id: string, body: string): Promise<Task | undefined> {
    const keys = this.#keys;
    const [stored] = await this.#read([id], (pipeline) => pipeline.exists(keys.body(id)).get(keys.outcome(id)));
    if (stored === undefined) return undefined;
    const [hasBody, outcome] = stored.bodies as [number, string | null];
    return toTask(id, { ...stored, body: hasBody ? body : null, outcome });
  }

  /** Several short calls, so that Redis reads the next tasks while this process decodes the first. */
  async outline(ids: readonly string[]): Promise<Outline[]> {
    const parts = inBatches(ids, OUTLINES_PER_CALL).map((some) => this.#outlinePart(some));
    return (await Promise.all(parts)).flat();
  }

  async #outlinePart(ids: readonly string[]): Promise<Outline[]> {
    const reply = await runScript(this.#redis, readOutlines, [this.#keys.prefix, '', 0, ...ids]);
    return (JSON.parse(reply as string) as (OutlineRow | false)[]).flatMap((row, n) => {
      if (row === false) return [];
      const [hash, bytes, open, after, timer, ready] = row;
      const fields = readHash(TASK, hash);
      const task = toTask(ids[n]!, {
        fields: fields.error === undefined ? fields : { ...fields, error: undefined },
        body: null,
        outcome: null,
        open: open || [],
        after: (after || []).map(toDependency),
        dueAt: toScore(timer),
        dispatchAt: toScore(ready),
      });
      return [{ task, bytes, arrival: fields.arrival, isHeld: fields.is_held }];
    });
  }

  async runningAttempts(ids: readonly string[]): Promise<(RunningAttempt | undefined)[]> {
    const pipeline = this.#redis.pipeline().mget(ids.map((id) => this.#keys.body(id)));
    for (const id of ids) pipeline.hgetall(this.#keys.task(id));
    const [bodies, ...hashes] = (await replies(pipeline)) as [(string | null)[], ...Record<string, string>[]];
    return ids.map((id, n) => toRunningAttempt(id, readHash(TASK, hashes[n]!), bodies[n] ?? null));
  }

  /** Reads the tasks that exist. `ask` adds two commands for each task; their replies are in `bodies`. */
  async #read(ids: readonly string[], ask: (pipeline: ChainableCommander, id: string) => ChainableCommander) {
    const pipeline = this.#redis.pipeline();
    for (const id of ids) {
      ask(pipeline.hgetall(this.#keys.task(id)), id);
      pipeline.srandmember(this.#keys.open(id), 100).lrange(this.#keys.after(id), 0, 999).zscore(this.#keys.timers, id);
      for (const priority of PRIORITY_CLASSES) pipeline.zscore(this.#keys.ready(priority), id);
    }
    const stored = await replies(pipeline);
    return ids.flatMap((id, n) => {
      const [hash, one, two, open, after, timer, ...ready] = stored.slice(n * 10, n * 10 + 10) as [
        ...[Readonly<Record<string, string>>, unknown, unknown, string[], string[], string | null],
        ...(string | null)[],
      ];
      const fields = readHash(TASK, hash);
      if (fields.state === undefined) return [];
      const dueAt = toScore(timer);
      const dispatchAt = toScore(ready.find((score) => score !== null));
      return [{ id, bodies: [one, two], fields, open, after: after.map(toDependency), dueAt, dispatchAt }];
    });
  }
}

/** The replies to all commands. Throws the first error. */
export async function replies(pipeline: ChainableCommander): Promise<unknown[]> {
  return ((await pipeline.exec()) ?? []).map(([error, reply]) => {
    if (error !== null) throw error;
    return reply;
  });
}

/** Reads the hash of each id. Leaves out those that were deleted since the ids were listed. */
export async function readExisting<T>(
  redis: Redis,
  ids: readonly string[],
  keyOf: (id: string) => string,
  read: (id: string, hash: Record<string, string>) => T,
  what: string,
): Promise<T[]> {
  if (ids.length === 0) return [];
  const pipeline = redis.pipeline();
  for (const id of ids) pipeline.hgetall(keyOf(id));
  const hashes = (await withStoreErrors(() => replies(pipeline), what)) as Record<string, string>[];
  return hashes.flatMap((hash, i) => (Object.keys(hash).length === 0 ? [] : [read(ids[i]!, hash)]));
}

export type FieldName = keyof typeof TASK;

export const storedNames = (names: readonly FieldName[]): string[] => names.map((name) => TASK[name].stored);

export function fieldsOf(names: readonly FieldName[], values: readonly unknown[]): Values<typeof TASK> {
  const fields: Record<string, unknown> = {};
  for (let n = 0; n < names.length; n++) {
    const value = values[n];
    if (typeof value === 'string') fields[names[n]!] = TASK[names[n]!].read(value);
  }
  return fields;
}
