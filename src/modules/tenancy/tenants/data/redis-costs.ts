// Finds the share of a tenant or a label in the sums that costs/record-cost.lua keeps.
import type { Command } from '../../../../base/redis/commands.js';
import { ROW_ID_LENGTH, rowsOfTask, toRow } from '../../../../core/policies/costs/redis-store.js';
import { type Dimension, SPLIT_BUCKETS } from '../../../../core/policies/costs/rules.js';
import { bucketOf, sha1 } from '../../../../core/policies/costs/splits.js';
import type { Keyspace } from './redis-keyspace.js';
import type { Found, Owner } from './store.js';

const names = (dimensions: readonly Dimension[], owner: Owner): boolean =>
  dimensions.some(([name, value]) => name === owner[0] && value === owner[1]);

export async function* costsIn(space: Keyspace, owner: Owner): AsyncGenerator<Found> {
  const { keys } = space;
  const [day, [tree]] = [keys.dayCosts(''), keys.taskCosts('*').split('*') as [string]];
  for await (const found of space.names(`${keys.prefix}:budget:*`))
    for (const key of found) {
      if (key.startsWith(day)) yield* ofDay(space, key.slice(day.length), owner);
      if (key.startsWith(tree))
        yield* treeCosts(space, key.slice(tree.length, -1), (field, json) =>
          rowsOfTask(field, json).some(({ dimensions }) => names(dimensions, owner)),
        );
    }
}

/** A field is the id of a task, which may be followed by a step. */
export async function* treeCosts(
  space: Keyspace,
  root: string,
  owns: (field: string, json: string) => boolean,
): AsyncGenerator<Found> {
  const { keys } = space;
  for await (const page of space.fields(keys.taskCosts(root))) {
    const fields = page.flatMap(([field, json]) => (owns(field, json) ? [field] : []));
    if (fields.length === 0) continue;
    const erase = async (): Promise<void> => {
      await space.removeItems(keys.spenders(root), fields);
      await space.removeItems(keys.spendingSteps(root), fields);
      await space.write([['HDEL', keys.taskCosts(root), ...fields]]);
    };
    // The rows by day, or the charges, have the same amounts.
    yield { count: fields.length, erase };
  }
}

async function* ofDay(space: Keyspace, day: string, owner: Owner): AsyncGenerator<Found> {
  const { keys } = space;
  for await (const page of space.fields(keys.dayCosts(day))) {
    const rows = page.flatMap(([name, sums]) => {
      const row = toRow(day, name, JSON.parse(sums));
      return names(row.dimensions, owner) ? [{ name, row }] : [];
    });
    if (rows.length === 0) continue;
    const erase = async (): Promise<void> => {
      await eraseSplits(space, day, rows);
      const values = rows.flatMap(({ row }) => row.dimensions.map(([name, value]) => `${name}=${value}`));
      await space.write([
        ...values.map((value): Command => ['HDEL', keys.dayValues(day), value]),
        ['HDEL', keys.dayCosts(day), ...rows.map(({ name }) => name)],
      ]);
    };
    yield { count: rows.length, lines: () => rows.map(({ row }) => ({ kind: 'cost', ...row })), erase };
  }
  // On a crowded day, rows may omit the owner. Its usage is then summed under its name.
  const [dimension, value] = owner;
  const bucket = keys.daySplitBucket(day, bucketOf(value), dimension);
  if ((await space.read<number>('HEXISTS', bucket, value)) === 1)
    yield { count: 1, erase: () => space.write([['HDEL', bucket, value]]) };
}

/** Deletes the values that these rows omit. */
async function eraseSplits(
  space: Keyspace,
  day: string,
  rows: readonly { readonly name: string; readonly row: { readonly dimensions: readonly Dimension[] } }[],
): Promise<void> {
  const { keys } = space;
  const ids = rows.map(({ name }) => sha1(name).slice(0, ROW_ID_LENGTH));
  const omitted = new Set(rows.flatMap(({ row }) => row.dimensions.flatMap(([name, value]) => (value ? [] : [name]))));
  for (const dimension of omitted) {
    for (let bucket = 0; bucket < SPLIT_BUCKETS; bucket++) {
      const key = keys.daySplitBucket(day, bucket, dimension);
      for await (const page of space.fields(key))
        await space.write(
          page.flatMap(([value, json]): Command[] => {
            const all = Object.entries(JSON.parse(json));
            const others = all.filter(([id]) => !ids.includes(id));
            if (others.length === all.length) return [];
            return [
              others.length === 0
                ? ['HDEL', key, value]
                : ['HSET', key, value, JSON.stringify(Object.fromEntries(others))],
            ];
          }),
        );
    }
    await space.write([['HDEL', keys.daySplits(day), ...ids.map((id) => id + dimension)]]);
  }
}
