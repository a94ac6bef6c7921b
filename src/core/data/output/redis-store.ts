// The OutputStore on Redis. The writes and reads of one tick share a script call.

import type { Redis } from 'ioredis';
import { Channels } from '../../../base/redis/channels.js';
import { batchedOn } from '../../../base/redis/in-process.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { type Argument, loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../catalog.js';
import { TASK } from '../../policies/keys.js';
import { OUTPUT } from './keys.js';
import { DISCARDED_FACTOR, MAX_LOG_LINES, RECHECK_MS, runsOf, sizeOf } from './rules.js';
import {
  type Change,
  followsOf,
  type OutputPage,
  type OutputRecord,
  type OutputStore,
  PAGE_BYTES,
  PAGE_RECORDS,
  type ReadQuery,
  type Replacement,
  type Segment,
  type Unmerged,
  type Unreadable,
  type Write,
  type Written,
} from './store.js';

const script = (name: string) => loadScript('core/data/output', name);
const scripts = {
  write: script('write'),
  read: script('read'),
  sweep: script('sweep'),
  unmerged: script('unmerged'),
  merge: script('merge'),
};
/** Tasks per script call. */
const BATCH_SIZE = 100;

export class RedisOutputStore implements OutputStore {
  readonly write: OutputStore['write'];
  readonly read: OutputStore['read'];
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #channels: Channels<string>;
  readonly #options: { readonly retentionMs?: number };

  /** `retentionMs`: of tasks. Output is checked at least that often, so that it does not outlive its task for long. */
  constructor(redis: Redis, subscriber: Redis, keys: CoreKeys, options: { readonly retentionMs?: number } = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#channels = new Channels(subscriber, (text) => text.split(' '));
    this.#options = options;
    this.write = batchedOn(redis, BATCH_SIZE, (writes) => this.#writeBatch(writes));
    this.read = batchedOn(redis, BATCH_SIZE, (queries) => this.#readBatch(queries));
  }

  async #writeBatch(writes: readonly Write[]): Promise<Written[]> {
    const args: Argument[] = [this.#keys.prefix, MAX_LOG_LINES, DISCARDED_FACTOR];
    for (const write of writes) {
      const { channel, id, token, batch, maxBytes = '' } = write;
      const changes = write.changes.flatMap((change) => toArguments(write, change));
      args.push(channel, id, token, batch, followsOf(write), maxBytes, changes.length);
      for (const change of changes) args.push(...change);
    }
    return (await runScript(this.#redis, scripts.write, args)) as Written[];
  }

  async segments(id: string): Promise<readonly Segment[]> {
    const [state, born] = await withStoreErrors(() =>
      Promise.all([
        this.#redis.hgetall(this.#keys.outputState('chunks', id)),
        this.#redis.hget(this.#keys.task(id), TASK.submitted_at.stored),
      ]),
    );
    if (state[OUTPUT.born.stored] !== born) return [];
    return Object.entries(state).flatMap(([field, bytes]) => {
      if (!field.startsWith('s')) return [];
      const segment = field.slice(1);
      const note = state[`n${segment}`];
      return [{ segment, bytes: Number(bytes), ...(note !== undefined && { note: JSON.parse(note) }) }];
    });
  }

  async #readBatch(queries: readonly ReadQuery[]) {
    const args: Argument[] = [this.#keys.prefix, PAGE_RECORDS, PAGE_BYTES];
    for (const { channel, id, root = '', after, since, ignoresGap } of queries)
      args.push(channel, id, root, after, since * 1000 - 1, ignoresGap ? 1 : 0);
    return ((await runScript(this.#redis, scripts.read, args)) as string[]).map(toPage);
  }

  async takeUnmerged(ageMs: number): Promise<readonly Unmerged[]> {
    const replies = await runScript(this.#redis, scripts.unmerged, [this.#keys.prefix, ageMs]);
    return (replies as [string, string, ...(string | number)[]][]).map(([id, version, ...rest]) => {
      const records = Array.from({ length: rest.length / 2 }, (_, i) => {
        const [header, json] = (rest[2 * i + 1] as string).split('\n');
        return { rank: rest[2 * i] as number, record: toRecord(`${id} 0 ${header}`, json!) };
      });
      return { id, version, upTo: records.at(-1)!.record.last, runs: runsOf(records) };
    });
  }

  async merge({ id, version, upTo }: Unmerged, replacements: readonly Replacement[]): Promise<void> {
    const args: Argument[] = [this.#keys.prefix, id, version, upTo];
    for (const { first, replaces, record } of replacements) {
      const { last, at, segment, attempt, step, items, merged } = record;
      const header = `${last} ${last - first + 1} ${at} 0 ${segment}`;
      args.push(first, last, replaces, `${header}\n${JSON.stringify({ attempt, step, items, merged })}`);
    }
    await runScript(this.#redis, scripts.merge, args);
  }

  sweep(retentionMs: number, keepsAnswers = false): Promise<boolean> {
    return this.#sweep(retentionMs, keepsAnswers, []);
  }

  async *review(retentionMs?: number, keepsAnswers = false): AsyncGenerator<void> {
    const onlyDeleted = retentionMs === undefined;
    // Deleting chunks leaves a record at their root, which the second pass removes.
    for (let pass = 0; pass < (onlyDeleted ? 2 : 1); pass++)
      for await (const entries of scanMembers(this.#redis, this.#keys.outputDue)) {
        while (await this.#sweep(retentionMs ?? RECHECK_MS, keepsAnswers, [onlyDeleted ? 1 : 0, ...entries])) yield;
        yield;
      }
  }

  async #sweep(retentionMs: number, keepsAnswers: boolean, review: readonly Argument[]): Promise<boolean> {
    const { retentionMs: taskRetentionMs = RECHECK_MS } = this.#options;
    const recheckMs = Math.min(RECHECK_MS, taskRetentionMs, retentionMs);
    const args = [this.#keys.prefix, retentionMs, taskRetentionMs, recheckMs, Number(keepsAnswers), ...review];
    return (await runScript(this.#redis, scripts.sweep, args)) === 1;
  }

  onChange(listener: (topic: string) => void): Promise<Cancel> {
    return this.#channels.listen(this.#keys.outputChannel, listener);
  }
}

/** The changes as write.lua takes them. */
function toArguments({ channel, attempt }: Write, change: Change): Argument[][] {
  if ('discard' in change)
    return change.discard.length === 0 ? [] : [['!', 1, change.discard.join(' '), '', JSON.stringify(change)]];
  const { items, segment, step, note, skipped = 0 } = change;
  const json = (some: readonly string[]): string =>
    `{"attempt":${attempt},${step === undefined ? '' : `"step":${JSON.stringify(step)},`}"items":[${some.join()}]}`;
  if (channel === 'logs') return items.map((item, i) => ['-', 1, i === 0 ? skipped : 0, '', json([item])]);
  return [[segment!, items.length, sizeOf(items), note === undefined ? '' : JSON.stringify(note), json(items)]];
}

/** Converts one item of the reply of read.lua. */
export function toPage(reply: string): OutputPage | Unreadable {
  if (reply === 'unknown') return reply;
  if (reply.startsWith('gone ')) return { goneUntil: Number(reply.slice('gone '.length)) };
  const lines = reply.split('\n');
  const [next, more] = lines[0]!.split(' ');
  const records: OutputRecord[] = [];
  for (let i = 1; i < lines.length; i += 2) records.push(toRecord(lines[i]!, lines[i + 1]!));
  return { records, next: Number(next), more: more === '1' };
}

/** `header`: '<task> <dropped lines> <header of the record>'. */
function toRecord(header: string, json: string): OutputRecord {
  const [task, dropped, last, , at, , segment] = header.split(' ');
  const record = Object.assign(JSON.parse(json), { task, last: Number(last), at: Number(at) });
  if (segment !== '-' && segment !== '!') record.segment = segment;
  if (dropped !== '0') record.dropped = Number(dropped);
  return record;
}
