// Decides what a rule reports, and groups it. Pure functions.
//
// Invariant: an occurrence gets its mark in the same step that puts its notification into the outbox, and keeps the
// mark for as long as scans find it. So it is counted in exactly one notification.
import { isoTime } from '../../../base/time/clock.js';
import {
  type CheckedRule,
  NOTIFIED_EVENTS,
  type Notification,
  type NotificationRule,
  type NotifiedEvent,
  type NotifiedItem,
  problemOf,
  type StoredRule,
} from './contract.js';
import type { MarkChanges } from './store.js';

const MAX_ITEMS = 10;
/** Bounds the marks that one step adds for an event, or removes. The rest follows in the next step. */
export const MAX_MARKS = 10_000;

/** Something in the stores that a rule may report. */
export interface Occurrence {
  readonly event: NotifiedEvent;
  /** Identifies it across scans and managers. */
  readonly mark: string;
  /** ms since 1970. */
  readonly at: number;
  readonly source: 'inbox' | 'letters' | 'runs' | 'breakers';
  /** Occurrences with the same group share an item. */
  readonly group?: string;
  /** A risk rule may be about to approve it. */
  readonly isEarly?: boolean;
  readonly item: Omit<NotifiedItem, 'count' | 'at'>;
}

export interface Scan {
  readonly now: number;
  readonly occurrences: readonly Occurrence[];
  /** Every dead letter from before this time has reached the index. */
  readonly indexedUntil: number;
}

export function concerns({ spec: { on, filters }, since, floor }: StoredRule, occurrence: Occurrence): boolean {
  const { event, source, at, item } = occurrence;
  if (!on.includes(event)) return false;
  // A budget that asks for more is an approval too.
  if (event === 'budget.spent' && source === 'inbox' && on.includes('approval.requested')) return false;
  if (source !== 'inbox' && at < (source === 'breakers' ? since : floor)) return false;
  const { capability = '' } = item;
  return (filters.capabilities?.includes(capability) ?? true) && !filters.except_capabilities?.includes(capability);
}

/** The rule after a scan, with new notifications in its outbox. Returns undefined if nothing changes. */
export function afterScan(
  rule: StoredRule,
  marks: ReadonlySet<string>,
  { now, occurrences, indexedUntil }: Scan,
  newId: () => string,
): { readonly rule: StoredRule; readonly marks: MarkChanges } | undefined {
  const relevant = occurrences.filter((one) => concerns(rule, one));
  const present = new Map(relevant.map((one) => [one.mark, one]));
  const fresh = [...present.values()].filter(({ mark }) => !marks.has(mark)).sort((a, b) => a.at - b.at);
  const [outbox, lastAt, added] = [[...rule.outbox], { ...rule.lastAt }, new Set<string>()];
  for (const event of NOTIFIED_EVENTS) {
    if (now < (lastAt[event] ?? Number.NEGATIVE_INFINITY) + rule.spec.group_ms) continue;
    const due = fresh.filter((one) => one.event === event && !one.isEarly).slice(0, MAX_MARKS);
    if (due.length === 0) continue;
    outbox.push({ id: newId(), rule: rule.spec.name, event, at: isoTime(now), count: due.length, items: itemsOf(due) });
    lastAt[event] = now;
    for (const { mark } of due) added.add(mark);
  }
  const unreported = fresh.find(({ source, mark }) => (source === 'letters' || source === 'runs') && !added.has(mark));
  const floor = Math.max(rule.floor, Math.min(indexedUntil, unreported?.at ?? indexedUntil));
  const remove = [...marks].filter((mark) => !present.has(mark)).slice(0, MAX_MARKS);
  if (added.size + remove.length === 0 && floor === rule.floor) return undefined;
  return { rule: { ...rule, revision: rule.revision + 1, floor, lastAt, outbox }, marks: { add: [...added], remove } };
}

/** The largest groups, then the oldest. Each is described by its first occurrence. */
function itemsOf(occurrences: readonly Occurrence[]): Notification['items'] {
  const groups = new Map<string, NotifiedItem>();
  for (const { mark, group = mark, at, item } of occurrences) {
    const known = groups.getOrInsertComputed(group, () => ({ ...item, count: 0, at: isoTime(at) }));
    known.count += 1;
  }
  return [...groups.values()].sort((a, b) => b.count - a.count).slice(0, MAX_ITEMS);
}

/** Whether two definitions report the same occurrences. */
export const selectsSame = (a: CheckedRule, b: CheckedRule): boolean =>
  JSON.stringify([[...a.on].sort(), a.filters]) === JSON.stringify([[...b.on].sort(), b.filters]);

export function toRule(stored: StoredRule): NotificationRule {
  const { spec, setBy, setAt, deliveredAt } = stored;
  const problem = problemOf(stored);
  return {
    ...spec,
    ...(problem !== undefined && { problem }),
    ...(deliveredAt !== undefined && { last_delivered_at: isoTime(deliveredAt) }),
    set_by: setBy,
    set_at: isoTime(setAt),
  };
}
