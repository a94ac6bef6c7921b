// Reads the members of a tree: few fields of many tasks.

import type { Redis } from 'ioredis';
import { readHash, type Values } from '../../../base/redis/fields.js';
import { runScript } from '../../../base/redis/script.js';
import type { Keys } from '../../catalog.js';
import { TASK } from '../keys.js';
import { rootOfTask, toTreeDetails, toTreeTask } from '../records.js';
import type { PastAttemptTimes, TreePage, TreeQuery, TreeTask } from '../store-types.js';
import { taskPages } from './pages.js';
import { taskScript } from './scripts.js';

const readFieldsScript = taskScript('read-fields');
const readDetailsScript = taskScript('read-details');
const BATCH = 250;

const FIELDS = [
  TASK.state,
  TASK.capability,
  TASK.root,
  TASK.parent,
  TASK.ancestors,
  TASK.step,
  TASK.detached,
  TASK.detached_ancestor,
  TASK.attempt,
  TASK.suspensions,
  TASK.reason,
  TASK.submitted_at,
  TASK.started_at,
  TASK.finished_at,
].map((field) => field.stored);

const DETAILED_FIELDS = [
  ...FIELDS,
  ...[
    TASK.ready_at,
    TASK.suspended_at,
    TASK.approval,
    TASK.not_before,
    TASK.locks,
    TASK.limit,
    TASK.awaits_budget,
    TASK.failed_attempts,
    TASK.lost_attempts,
  ].map((field) => field.stored),
];

/** A task and its root. undefined: it was deleted. */
type Read = { readonly task: TreeTask; readonly root: string } | undefined;

export async function readTree(redis: Redis, keys: Keys, root: string, query: TreeQuery): Promise<TreePage> {
  const { limit, from, withDetails } = query;
  const tasks: TreeTask[] = [];
  for await (const places of taskPages(redis, keys, { root, from })) {
    const ids = places.map(({ id }) => id);
    const stored = await inBatches(ids, (some) => (withDetails ? readDetails : readFields)(redis, keys, some));
    for (const [i, { at, run, offset }] of places.entries()) {
      const read = stored[i];
      if (read?.root !== root) continue;
      tasks.push(read.task);
      if (tasks.length === limit) return { tasks, next: { at, run, offset: offset + 1 } };
    }
  }
  return { tasks };
}

export async function findTreeTasks(redis: Redis, keys: Keys, ids: readonly string[]): Promise<TreeTask[]> {
  return (await inBatches(ids, (some) => readFields(redis, keys, some))).flatMap((read) => read?.task ?? []);
}

export async function runsInTree(redis: Redis, keys: Keys, root: string, runs: readonly string[]): Promise<string[]> {
  const scores = runs.length === 0 ? [] : await redis.zmscore(keys.tree(root), ...runs);
  return runs.filter((_, i) => scores[i] !== null);
}

async function inBatches(ids: readonly string[], read: (ids: readonly string[]) => Promise<Read[]>): Promise<Read[]> {
  const batches: Promise<Read[]>[] = [];
  for (let i = 0; i < ids.length; i += BATCH) batches.push(read(ids.slice(i, i + BATCH)));
  return (await Promise.all(batches)).flat();
}

type FieldValues = (string | false)[];

async function readFields(redis: Redis, keys: Keys, ids: readonly string[]): Promise<Read[]> {
  const reply = await runScript(redis, readFieldsScript, [keys.prefix, '', 0, FIELDS.join(' '), ...ids]);
  return (JSON.parse(reply as string) as FieldValues[]).map((values, i) => toRead(ids[i]!, fieldsOf(FIELDS, values)));
}

/** See read-details.lua. */
type DetailsReply = [values: FieldValues, after: string, past: string, outcome: string | false, error: string | false];

async function readDetails(redis: Redis, keys: Keys, ids: readonly string[]): Promise<Read[]> {
  const reply = await runScript(redis, readDetailsScript, [keys.prefix, '', 0, DETAILED_FIELDS.join(' '), ...ids]);
  return (JSON.parse(reply as string) as DetailsReply[]).map(([values, after, past, outcome, error], i) => {
    const fields = fieldsOf(DETAILED_FIELDS, values);
    const details = toTreeDetails(
      error === false ? fields : { ...fields, error: JSON.parse(error) },
      after === '' ? [] : after.split(' ').map((entry) => entry.slice(2)),
      past === ''
        ? []
        : (JSON.parse(`[${past}]`) as PastAttemptTimes[]).map(({ attempt, began, at }) => ({ attempt, began, at })),
      outcome || undefined,
    );
    const read = toRead(ids[i]!, fields);
    if (read !== undefined) Object.assign(read.task, { details });
    return read;
  });
}

function fieldsOf(names: readonly string[], values: FieldValues): Values<typeof TASK> {
  const hash: Record<string, string> = {};
  for (const [n, value] of values.entries()) if (value !== false) hash[names[n]!] = value;
  return readHash(TASK, hash);
}

const toRead = (id: string, fields: Values<typeof TASK>): Read =>
  fields.state === undefined
    ? undefined
    : { task: toTreeTask(id, fields), root: rootOfTask({ id, root: fields.root }) };
