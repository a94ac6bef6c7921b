// Reads a budget from the fields that keys.ts describes.
import type { Amounts } from './contract.js';
import type { StoredBudget } from './store.js';

export function toStoredBudget(fields: ReadonlyMap<string, string>): StoredBudget {
  const amounts = (prefix: string): Amounts =>
    Object.fromEntries(
      [...fields].flatMap(([name, value]) =>
        name.startsWith(prefix) ? [[name.slice(prefix.length), Number(value)]] : [],
      ),
    );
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
