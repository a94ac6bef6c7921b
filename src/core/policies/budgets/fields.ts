// Reads a budget from the fields that keys.ts describes.
import type { Amounts } from './contract.js';
import type { StoredBudget } from './store.js';
import type { TenantCounts } from './tenant.js';

type Fields = ReadonlyMap<string, string>;

const amountsIn = (fields: Fields, prefix: string): Amounts =>
  Object.fromEntries(
    [...fields].flatMap(([name, value]) =>
      name.startsWith(prefix) ? [[name.slice(prefix.length), Number(value)]] : [],
    ),
  );

export const toTenantCounts = (fields: Fields): TenantCounts => ({
  usageOf: (period) => amountsIn(fields, `used:${period}:`),
  stoppedUntil: Number(fields.get('stopped') ?? 0),
  checked: fields.get('checked'),
});

export function toStoredBudget(fields: Fields): StoredBudget {
  const amounts = (prefix: string): Amounts => amountsIn(fields, prefix);
  const count = (name: string): number => Number(fields.get(name) ?? 0);
  return {
    descendants: count('tasks'),
    limits: amounts('most:'),
    spent: amounts('spent:'),
    reserved: amounts('reserved:'),
    ended: count('ended'),
    onSpent: fields.has('asks') ? 'ask' : 'fail',
    round: count('round'),
    asker: fields.get('asker'),
    offers: JSON.parse(fields.get('offers') ?? '[]'),
    asked: fields.get('asked'),
    refused: fields.get('refused'),
  };
}
