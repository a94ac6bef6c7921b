// Reads the members of a tree: few fields of many tasks.

import type { Redis } from 'ioredis';
import { inBatches } from '../../../base/in-batches.js';
import type { Values } from '../../../base/redis/fields.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import type { CoreKeys } from '../../catalog.js';
import type { TASK } from '../../policies/keys.js';
import { rootOfTask } from '../../queue/task/lineage.js';
import type { PastAttemptTimes, TreePage, TreeQuery, TreeTask } from '../../queue/task/lookup.js';
import { taskPages } from './pages.js';
import { type FieldName, fieldsOf, storedNames } from './reading.js';
import { timesOfAttempt, toTreeDetails, toTreeTask } from './records.js';

const FOLDER = 'core/tasks/queries';
const readFieldsScript = loadScript(FOLDER, 'read-fields');
const readDetailsScript = loadScript(FOLDER, 'read-details');
const BATCH = 250;
/** The scripts for this many tasks are pipelined, so that Redis runs one while the previous reply is parsed. */
const MAX_JOINED = 2500;

/** read-details.lua expects the first two. */
const FIELDS: readonly FieldName[] = [
  'state',
  'attempt',
  'capability',
  'root',
  'parent',
  'ancestors',
  'step',
  'detached',
  'detached_ancestor',
  'suspensions',
  'reason',
  'submitted_at',
  'started_at',
  'finished_at',
  'tenant',
];

const DETAILED_FIELDS: readonly FieldName[] = [
  ...FIELDS,
  'ready_at',
  'suspended_at',
  'approval',
  'not_before',
  'locks',
  'limit',
  'awaits_budget',
  'interruptions',
  'deaths',
  'moved_from',
];

/** A task and its root. undefined: it was deleted. */
type Read = { readonly task: TreeTask; readonly root: string } | undefined;

export async function readTree(redis: Redis, keys: CoreKeys, root: string, query: TreeQuery): Promise<TreePage> {
  const { limit, from, withDetails } = query;
  const tasks: TreeTask[] = [];
  for await (const places of joined(taskPages(redis, keys, { root, from }), Math.min(limit, MAX_JOINED))) {
    const ids = places.map(({ id }) => id);
    const stored = await readInBatches(ids, (some) => (withDetails ? readDetails : readFields)(redis, keys, some));
    for (const [i, { at, run, offset }] of places.entries()) {
      const read = stored[i];
      if (read?.root !== root) continue;
      tasks.push(read.task);
      if (tasks.length === limit) return { tasks, next: { at, run, offset: offset + 1 } };
    }
  }
  return { tasks };
}

/** Joins pages until they have at least `size` items. */
async function* joined<T>(pages: AsyncIterable<readonly T[]>, size: number): AsyncGenerator<readonly T[]> {
  const items: T[] = [];
  for await (const page of pages) if (items.push(...page) >= size) yield items.splice(0);
  if (items.length > 0) yield items;
}

export async function findTreeTasks(
  redis: Redis,
  keys: CoreKeys,
  ids: readonly string[],
  withDetails = false,
): Promise<TreeTask[]> {
  const stored = await readInBatches(ids, (some) => (withDetails ? readDetails : readFields)(redis, keys, some));
  return stored.flatMap((read) => read?.task ?? []);
}

export async function runsInTree(
  redis: Redis,
  keys: CoreKeys,
  root: string,
  runs: readonly string[],
): Promise<string[]> {
  const scores = runs.length === 0 ? [] : await redis.zmscore(keys.tree(root), ...runs);
  return runs.filter((_, i) => scores[i] !== null);
}

async function readInBatches(
  ids: readonly string[],
  read: (ids: readonly string[]) => Promise<Read[]>,
): Promise<Read[]> {
  return (await Promise.all(inBatches(ids, BATCH).map((some) => read(some)))).flat();
}

type FieldValues = (string | false)[];

async function readFields(redis: Redis, keys: CoreKeys, ids: readonly string[]): Promise<Read[]> {
  const reply = await runScript(redis, readFieldsScript, [keys.prefix, '', 0, storedNames(FIELDS).join(' '), ...ids]);
  return (JSON.parse(reply as string) as FieldValues[]).map((values, i) => toRead(ids[i]!, fieldsOf(FIELDS, values)));
}

/** See read-details.lua. */
type DetailsReply = [values: FieldValues, after: string, past: string, outcome: string | false, error: string | false];

async function readDetails(redis: Redis, keys: CoreKeys, ids: readonly string[]): Promise<Read[]> {
  const names = storedNames(DETAILED_FIELDS).join(' ');
  const reply = await runScript(redis, readDetailsScript, [keys.prefix, '', 0, names, ...ids]);
  return (JSON.parse(reply as string) as DetailsReply[]).map(([values, after, past, outcome, error], i) => {
    const fields = fieldsOf(DETAILED_FIELDS, values);
    const details = toTreeDetails(
      error === false ? fields : { ...fields, error: JSON.parse(error) },
      after === '' ? [] : after.split(' ').map((entry) => entry.slice(2)),
      (JSON.parse(`[${past}]`) as PastAttemptTimes[]).map(timesOfAttempt),
      outcome || undefined,
    );
    const read = toRead(ids[i]!, fields);
    if (read !== undefined) Object.assign(read.task, { details });
    return read;
  });
}

const toRead = (id: string, fields: Values<typeof TASK>): Read =>
  fields.state === undefined
    ? undefined
    : { task: toTreeTask(id, fields), root: rootOfTask({ id, root: fields.root }) };
