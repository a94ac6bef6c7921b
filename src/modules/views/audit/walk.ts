// Lists everything that the audit must check, in pages: all records, found by SCAN, and the index and set entries that
// have no record. Entries with a record are checked together with it.

import type { Redis } from 'ioredis';
import { cursorPages } from '../../../base/cursor-pages.js';
import { joinTaskId } from '../../../base/names.js';
import { pairs } from '../../../base/redis/fields.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../../core/catalog.js';
import { replies } from '../../../core/tasks/queries/reading.js';
import type { AuditSubject } from './store.js';

const PAGE = 500;
const SETS = { held: 'holder', using: 'slot' } as const;
const PARTS = ['body', 'outcome', 'open', 'after', 'dependents', 'fallen', 'history'] as const;

export async function* walkAll(redis: Redis, keys: CoreKeys, run?: string): AsyncGenerator<readonly AuditSubject[]> {
  if (run === undefined) {
    yield* walkIndexes(redis, keys);
    yield* walkUniques(redis, keys);
    yield* walkKeys(redis, keys);
  } else {
    yield [{ run }, { task: run }];
    for (let from = 0; ; from += PAGE) {
      const members = await redis.lrange(keys.members(run), from, from + PAGE - 1);
      if (members.length > 0) yield members.map((key) => ({ task: joinTaskId(run, key) }));
      if (members.length < PAGE) return;
    }
  }
}

/** Entries of indexes without a record. */
async function* walkIndexes(redis: Redis, keys: CoreKeys): AsyncGenerator<readonly AuditSubject[]> {
  const { timers, suspended, deadlines, releasing, retention, runs, burying } = keys;
  const ready = ([0, 1, 2, 3] as const).map((priority) => keys.ready(priority));
  for (const index of [...ready, timers, suspended, deadlines, releasing, retention, runs, burying]) {
    for await (const entries of cursorPages((cursor) => redis.zscan(index, cursor, 'COUNT', PAGE))) {
      const ids = entries.filter((_, i) => i % 2 === 0);
      yield await withoutRecord(redis, keys, ids);
    }
  }
}

async function* walkUniques(redis: Redis, keys: CoreKeys): AsyncGenerator<readonly AuditSubject[]> {
  for await (const entries of cursorPages((cursor) => redis.hscan(keys.uniques, cursor, 'COUNT', PAGE)))
    yield Array.from(pairs(entries), ([unique, task]) => ({ task, unique }));
}

async function* walkKeys(redis: Redis, keys: CoreKeys): AsyncGenerator<readonly AuditSubject[]> {
  const start = keys.prefix.length + 1;
  for await (const found of cursorPages((cursor) => redis.scan(cursor, 'MATCH', `${keys.prefix}:*`, 'COUNT', PAGE))) {
    const subjects: AuditSubject[] = [];
    const parts = new Set<string>();
    for (const key of found) {
      const colon = key.indexOf(':', start);
      if (colon < 0) continue;
      const [kind, name] = [key.slice(start, colon), key.slice(colon + 1)];
      if (kind === 'task') subjects.push({ task: idOf(name) });
      else if (kind === 'run') subjects.push({ run: idOf(name) });
      else if (PARTS.some((part) => part === kind)) parts.add(idOf(name));
      else if (isSet(kind)) yield* walkSet(redis, key, SETS[kind], name);
      else if (kind === 'waiting') yield* walkWaitQueue(redis, key, name);
    }
    yield subjects;
    yield await withoutRecord(redis, keys, [...parts]);
  }
}

function isSet(kind: string): kind is keyof typeof SETS {
  return Object.hasOwn(SETS, kind);
}

async function* walkWaitQueue(redis: Redis, key: string, line: string): AsyncGenerator<readonly AuditSubject[]> {
  for await (const entries of cursorPages((cursor) => redis.zscan(key, cursor, 'COUNT', PAGE)))
    yield Array.from(pairs(entries), ([task]) => ({ task, line }));
}

/**
 * All members of an instance's or limit's set, including those with a record, which may contradict the set.
 */
async function* walkSet(
  redis: Redis,
  key: string,
  of: (typeof SETS)[keyof typeof SETS],
  name: string,
): AsyncGenerator<readonly AuditSubject[]> {
  for await (const ids of cursorPages((cursor) => redis.sscan(key, cursor, 'COUNT', PAGE)))
    yield ids.map((task) => ({ task, [of]: name }));
}

async function withoutRecord(redis: Redis, keys: CoreKeys, ids: readonly string[]): Promise<AuditSubject[]> {
  if (ids.length === 0) return [];
  const pipeline = redis.pipeline();
  for (const id of ids) pipeline.exists(keys.task(id), keys.run(id));
  const counts = await withStoreErrors(() => replies(pipeline));
  return ids.flatMap((task, i) => (counts[i] === 0 ? [{ task }] : []));
}

/** Turns '{run}' or '{run}:key' into a task id. */
function idOf(name: string): string {
  const end = name.indexOf('}');
  return joinTaskId(name.slice(1, end), name.slice(end + 2));
}
