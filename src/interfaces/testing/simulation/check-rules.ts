// Checks the guarantees about limits, schedules and circuit breakers in a history. check.ts checks those about tasks.
import { readUses } from '../../../core/policies/limits/uses.js';
import type { Entry, EntryOf } from './history.js';

type Fail = (rule: string, subject: string, text: string) => void;
type Scheduled = EntryOf<'scheduled'>;

export class RuleChecker {
  readonly #fail: Fail;
  /** The maximum number of running tasks, by limit. */
  readonly #maxConcurrency = new Map<string, number>();
  readonly #limitOf = new Map<string, string>();
  readonly #holding = new Map<string, Set<string>>();
  /** Limits at which a task took a slot in the current ms. They are checked after all entries of this ms. */
  readonly #entered = new Set<string>();
  readonly #schedules = new Map<string, Scheduled>();
  readonly #moments = new Set<string>();
  readonly #probes = new Map<string, Map<string, number>>();

  constructor(fail: Fail) {
    this.#fail = fail;
  }

  take(entry: Entry, next: Entry | undefined): void {
    switch (entry.what) {
      case 'limit':
        // Tasks that took a slot before are checked against the old limit.
        this.#checkLimits(entry.at);
        if (entry.most === undefined) this.#maxConcurrency.delete(entry.key);
        else this.#maxConcurrency.set(entry.key, entry.most);
        break;
      case 'stored':
        if (entry.limit !== undefined) this.#limitOf.set(entry.task, entry.limit);
        this.#holds(entry.task, entry.state);
        break;
      case 'moved':
        this.#holds(entry.task, entry.to);
        break;
      case 'lent':
        this.#holds(entry.task, 'running', entry.keys);
        break;
      case 'scheduled':
        this.#scheduled(entry);
        break;
      case 'probe':
        this.#probe(entry);
        break;
      case 'probed':
        this.#probes.get(entry.breaker)?.delete(entry.holder);
        break;
      case 'rewound':
        this.#rewind(entry);
    }
    if (next?.at !== entry.at) this.#checkLimits(entry.at);
  }

  #holds(task: string, state: string, lent: readonly string[] = []): void {
    for (const { key } of readUses(this.#limitOf.get(task)))
      this.#holdsSlot(key, task, state === 'running' && !lent.includes(key));
  }

  #holdsSlot(limit: string, task: string, holds: boolean): void {
    const holding = this.#holding.getOrInsert(limit, new Set());
    if (!holds) holding.delete(task);
    else if (!holding.has(task)) {
      holding.add(task);
      this.#entered.add(limit);
    }
  }

  /** Tasks that already hold slots may exceed a lowered limit, but no further task may take a slot. */
  #checkLimits(at: number): void {
    for (const limit of this.#entered) {
      const most = this.#maxConcurrency.get(limit);
      const count = this.#holding.get(limit)?.size ?? 0;
      if (most !== undefined && count > most)
        this.#fail('limits hold', '', `limit ${limit} allows ${most} tasks, but ${count} are active at ${at}`);
    }
    this.#entered.clear();
  }

  /** Each time that the schedule was due must be counted: as fired, skipped, or waiting. */
  #scheduled(entry: Scheduled): void {
    const { name, outcome, moment, everyMs, nextAt } = entry;
    const before = this.#schedules.get(name);
    this.#schedules.set(name, entry);
    if (outcome === 'fired') {
      const once = `${name} ${moment}`;
      if (this.#moments.has(once)) this.#fail('one task per moment', '', `${name} was fired twice for ${moment}`);
      this.#moments.add(once);
    }
    if (moment === undefined || before?.nextAt === undefined || nextAt === undefined || everyMs === undefined) return;
    const passed = (nextAt - before.nextAt) / everyMs;
    const accounted = count(entry) - count(before) + (outcome === 'fired_before' ? 1 : 0);
    if (passed !== accounted)
      this.#fail('no moment is lost', '', `${name} was due ${passed} times, but ${accounted} are counted`);
  }

  #probe({ breaker, holder, leaseMs, at }: EntryOf<'probe'>): void {
    const live = this.#probes.getOrInsert(breaker, new Map());
    for (const [other, until] of live)
      if (other !== holder && until > at)
        this.#fail(
          'one probe',
          '',
          `${holder} may probe circuit breaker ${breaker} at ${at}, and ${other} may until ${until}`,
        );
    live.set(holder, at + leaseMs);
  }

  /** The state of limits and schedules is unknown after a loss of data. Only later changes are checked. */
  #rewind({ gone, back }: EntryOf<'rewound'>): void {
    for (const known of [this.#maxConcurrency, this.#schedules, this.#moments, this.#probes]) known.clear();
    for (const task of gone) for (const holding of this.#holding.values()) holding.delete(task);
    for (const { task, state } of back) this.#holds(task, state);
    this.#entered.clear();
  }
}

const count = ({ fired, skipped, queued }: Scheduled): number => fired + skipped + queued;
