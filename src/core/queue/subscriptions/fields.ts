// The index of subscriptions as the fields of one hash. Each fact has its own field, so that writers need no lock.
import type { SubscriptionFailure } from './contract.js';
import type { StoredSubscription, SubscriptionChange } from './store.js';

type Field = readonly [name: string, value: string];

export const knownField = (name: string): string => `${name} known`;
export const isFieldOf = (name: string, field: string): boolean => field.startsWith(`${name} `);
const patternField = (name: string, pattern: string): string => `${name} pattern ${pattern}`;

export function fieldChanges(name: string, { bound = [], unbound = [], claimedAt, failure }: SubscriptionChange) {
  const set = bound.map((pattern): Field => [patternField(name, pattern), '1']);
  if (claimedAt !== undefined) set.push([`${name} claimed`, String(claimedAt)]);
  if (failure !== undefined) set.push([`${name} failure`, JSON.stringify(failure)]);
  return { set, deleted: unbound.map((pattern) => patternField(name, pattern)) };
}

export function readFields(fields: Iterable<Field>): StoredSubscription[] {
  const found = new Map<string, { patterns: string[]; claimedAt?: number; failure?: SubscriptionFailure }>();
  for (const [field, value] of fields) {
    const [name = '', kind, pattern = ''] = field.split(' ');
    const entry = found.get(name) ?? { patterns: [] };
    found.set(name, entry);
    if (kind === 'pattern') entry.patterns.push(pattern);
    if (kind === 'claimed') entry.claimedAt = Number(value);
    if (kind === 'failure') entry.failure = JSON.parse(value) as SubscriptionFailure;
  }
  return [...found.keys()].sort().map((name) => {
    const entry = found.get(name)!;
    return { ...entry, name, patterns: entry.patterns.sort() };
  });
}
