// The index of subscriptions as the fields of one hash. Each fact has its own field, so that writers need no lock.
import type { SubscriptionFailure } from './contract.js';

export interface StoredSubscription {
  readonly name: string;
  /** Sorted. */
  readonly patterns: readonly string[];
  /** By pattern that a release has added: the patterns of the releases before it. It outlasts the binding. */
  readonly added?: ReadonlyMap<string, readonly string[]>;
  /** By pattern: when a subscriber with it last ran, in ms since 1970. */
  readonly usedAt?: ReadonlyMap<string, number>;
  /** Bound patterns that are removed once no subscriber uses them. */
  readonly unwanted?: readonly string[];
  /** The latest claim of an HTTP agent, in ms since 1970. Such an agent has no consumer between its claims. */
  readonly claimedAt?: number;
  readonly failure?: SubscriptionFailure;
}

export interface SubscriptionChange {
  readonly bound?: readonly string[];
  readonly unbound?: readonly string[];
  readonly added?: ReadonlyMap<string, readonly string[]>;
  readonly used?: { readonly patterns: readonly string[]; readonly at: number };
  readonly unwanted?: readonly string[];
  readonly claimedAt?: number;
  readonly failure?: SubscriptionFailure;
}

type Field = readonly [name: string, value: string];

export const knownField = (name: string): string => `${name} known`;
export const isFieldOf = (name: string, field: string): boolean => field.startsWith(`${name} `);

export function fieldChanges(name: string, change: SubscriptionChange) {
  const { bound = [], unbound = [], added = [], used, unwanted = [], claimedAt, failure } = change;
  const field = (kind: string, pattern: string): string => `${name} ${kind} ${pattern}`;
  const set = bound.map((pattern): Field => [field('pattern', pattern), '1']);
  for (const [pattern, earlier] of added) set.push([field('added', pattern), earlier.join(' ')]);
  for (const pattern of used?.patterns ?? []) set.push([field('used', pattern), String(used!.at)]);
  for (const pattern of unwanted) set.push([field('unwanted', pattern), '1']);
  if (claimedAt !== undefined) set.push([`${name} claimed`, String(claimedAt)]);
  if (failure !== undefined) set.push([`${name} failure`, JSON.stringify(failure)]);
  const deleted = [
    ...unbound.flatMap((pattern) => ['pattern', 'used', 'unwanted'].map((kind) => field(kind, pattern))),
    ...bound.map((pattern) => field('unwanted', pattern)),
  ];
  return { set, deleted };
}

interface Entry {
  patterns: string[];
  added?: Map<string, string[]>;
  usedAt?: Map<string, number>;
  unwanted?: string[];
  claimedAt?: number;
  failure?: SubscriptionFailure;
}

export function readFields(fields: Iterable<Field>): StoredSubscription[] {
  const found = new Map<string, Entry>();
  for (const [field, value] of fields) {
    const [name = '', kind, pattern = ''] = field.split(' ');
    const entry = found.getOrInsert(name, { patterns: [] });
    if (kind === 'pattern') entry.patterns.push(pattern);
    if (kind === 'added') entry.added = (entry.added ?? new Map()).set(pattern, value.split(' '));
    if (kind === 'used') entry.usedAt = (entry.usedAt ?? new Map()).set(pattern, Number(value));
    if (kind === 'unwanted') entry.unwanted = [...(entry.unwanted ?? []), pattern].sort();
    if (kind === 'claimed') entry.claimedAt = Number(value);
    if (kind === 'failure') entry.failure = JSON.parse(value) as SubscriptionFailure;
  }
  return [...found.keys()].sort().map((name) => {
    const entry = found.get(name)!;
    return { ...entry, name, patterns: entry.patterns.sort() };
  });
}
