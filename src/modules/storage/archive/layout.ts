// The Redis keys of a finished tree, and the property of its record that holds each.

import { inBatches } from '../../../base/in-batches.js';
import { pairs } from '../../../base/redis/fields.js';
import type { ArchiveKeys } from './keys.js';
import type { Hash, Scored } from './record.js';

type KeyType = 'string' | 'hash' | 'set' | 'list' | 'zset';
type Value = string | Hash | readonly string[];
export type Command = readonly string[];

/** A group of keys that belong to one id. The first `usual` of them usually exist. */
export interface Layout {
  readonly usual: number;
  readonly parts: readonly (readonly [property: string, type: KeyType, key: (id: string) => string])[];
  /** Keys that mean nothing once a tree has ended. */
  readonly dropped: readonly ((id: string) => string)[];
}

export function layoutsOf(keys: ArchiveKeys): Readonly<Record<'tree' | 'run' | 'task', Layout>> {
  return {
    tree: {
      usual: 0,
      parts: [
        ['budget', 'hash', keys.budget],
        ['reservations', 'hash', keys.budgetReservations],
        ['costs', 'hash', keys.taskCosts],
        ['spenders', 'list', keys.spenders],
        ['spending_steps', 'list', keys.spendingSteps],
        ['cancelled', 'hash', keys.cancelled],
      ],
      // The indexes of output are rebuilt from its records.
      dropped: [(root) => keys.outputIndex('chunks', root), (root) => keys.outputIndex('logs', root)],
    },
    run: {
      usual: 0,
      parts: [
        ['fields', 'hash', keys.run],
        ['members', 'list', keys.members],
        ['readers', 'zset', keys.kept],
      ],
      dropped: [keys.reviving, keys.watchers, keys.dependents, (run) => keys.waiters(`#run:${run}`)],
    },
    task: {
      usual: 3,
      parts: [
        ['fields', 'hash', keys.task],
        ['body', 'string', keys.body],
        ['outcome', 'string', keys.outcome],
        ['open', 'set', keys.open],
        ['after', 'list', keys.after],
        ['fallen', 'list', keys.fallen],
        ['history', 'list', keys.history],
        ['once', 'hash', keys.once],
        ['handoffs', 'hash', keys.handoffs],
        ['chunks_state', 'hash', (id) => keys.outputState('chunks', id)],
        ['chunks', 'zset', (id) => keys.outputRecords('chunks', id)],
        ['logs_state', 'hash', (id) => keys.outputState('logs', id)],
        ['logs', 'zset', (id) => keys.outputRecords('logs', id)],
      ],
      dropped: [keys.dependents, keys.watchers, keys.endLog, keys.waiters],
    },
  };
}

/** Converts one group of the reply of read.lua. */
export function toProperties({ parts }: Layout, values: readonly (false | string | string[])[]): Record<string, Value> {
  const properties: Record<string, Value> = {};
  for (const [i, value] of values.entries()) {
    if (value === false) continue;
    const [property, type] = parts[i]!;
    properties[property] = type === 'hash' ? Object.fromEntries(pairs(value as string[])) : value;
  }
  return properties;
}

export const deleting = ({ parts, dropped }: Layout, id: string): Command => [
  'UNLINK',
  ...parts.map(([, , key]) => key(id)),
  ...dropped.map((key) => key(id)),
];

/** Replaces the keys of an id. */
export function writing(layout: Layout, id: string, properties: object): Command[] {
  const commands = layout.parts.flatMap(([property, type, key]) => {
    const value = (properties as Record<string, Value | undefined>)[property];
    return value === undefined ? [] : WRITE[type](key(id), value as never);
  });
  return [deleting(layout, id), ...commands];
}

/** Lua passes at most 8,000 arguments to a command. Even, so that pairs stay together. */
const MAX_ARGUMENTS = 1000;

export function inParts(command: string, key: string, values: readonly string[]): Command[] {
  return Array.from(inBatches(values, MAX_ARGUMENTS), (some) => [command, key, ...some]);
}

const WRITE: Readonly<Record<KeyType, (key: string, value: never) => Command[]>> = {
  string: (key, text: string) => [['SET', key, text]],
  hash: (key, hash: Hash) => inParts('HSET', key, Object.entries(hash).flat()),
  set: (key, members: readonly string[]) => inParts('SADD', key, members),
  list: (key, items: readonly string[]) => inParts('RPUSH', key, items),
  zset: (key, scored: Scored) => inParts('ZADD', key, scored.toReversed()),
};
