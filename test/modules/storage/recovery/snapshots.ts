// Takes and restores snapshots of the data of one World, on servers that other tests share.
import { eventually } from '../../../support/eventually.js';
import type { World } from '../../../support/world.js';

export type Snapshot = readonly (readonly [Buffer, Buffer])[];

export function takeSnapshot(w: World): Promise<Snapshot> {
  const dump =
    "local all = redis.call('KEYS', ARGV[1]) for i, key in ipairs(all) do all[i] = { key, redis.call('DUMP', key) } end return all";
  return w.redis.callBuffer('EVAL', dump, 0, `${w.keyPrefix}:*`) as Promise<Snapshot>;
}

export async function loadSnapshot(w: World, data: Snapshot, { isFailover = true } = {}): Promise<void> {
  const drop = "for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('DEL', key) end";
  const all = w.redis.multi().eval(drop, 0, `${w.keyPrefix}:*`);
  for (const [key, dump] of data) all.restore(key, 0, dump);
  // As after a failover, the data comes from another process.
  if (isFailover && data.length > 0) all.hset(`${w.keyPrefix}:waiters:#recovery`, 'process', 'previous');
  await all.exec();
}

const HISTORIES = ['workflows', 'workflow_log', 'workflow_keys', 'workflow_submissions'];

/**
 * Copies tables in PostgreSQL, and resolves to a function that returns to them, as a lagging replica would. The others
 * refer to the first.
 */
export async function copyHistories(w: World, names = HISTORIES): Promise<() => Promise<void>> {
  const postgres = w.client.instance.ports.postgres!;
  const tables = names.map((name) => `${postgres.schema}.${name}`);
  const lock = `LOCK ${tables[0]};`;
  await postgres.query(lock + tables.map((table) => `CREATE TABLE ${table}_copy AS TABLE ${table};`).join(''));
  const restore = tables.map((table) => `INSERT INTO ${table} TABLE ${table}_copy; DROP TABLE ${table}_copy;`);
  return async () => void (await postgres.query(`${lock} DELETE FROM ${tables[0]}; ${restore.join('')}`));
}

/** Waits until a task asks whether to continue without the lost end of a history, and resolves to that key. */
export async function heldBy(w: World, id: string): Promise<string> {
  const task = await eventually(
    () => w.client.task(id),
    (found) => found?.finished_at !== undefined || found?.waiting_for[0]?.startsWith('#approval:#history:') === true,
  );
  expect(task).toMatchObject({ status: 'suspended' });
  return task!.waiting_for[0]!.slice('#approval:'.length);
}
