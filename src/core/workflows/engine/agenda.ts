// The open waits of an attempt, and which of them a round has to read. Among many waits, each is scheduled for
// the time at which it ends, so that a round costs the same however many are open.
//
// Invariant: a scheduled wait does not end before its place in the schedule. The schedule only selects: the observer
// still decides whether and how a wait has ended.
import type { StepKind } from '../histories/contract.js';
import type { Progress } from '../histories/progress/progress.js';
import { AwaitedTargets } from './awaited-targets.js';
import { byOrder, type OpenWait, type Order } from './completions.js';
import type { FollowedTasks } from './followed-tasks.js';
import { FOLLOWED, followedOf, NEVER, WaitSchedule } from './wait-schedule.js';

/** Up to this many waits are cheaper to read in every round than to follow. */
const MAX_UNSCHEDULED = 16;

/** Open waits that a turn of an HTTP agent has not begun. */
export interface DormantWaits {
  readonly followed: FollowedTasks;
  /** Of all open waits. */
  readonly targets: AwaitedTargets;
  readonly size: number;
  has(kind: StepKind): boolean;
  awaits(task: string): boolean;
  /** The earliest end that is known. */
  first(): Order | undefined;
  /** Begins the first wait, which has ended by `now`. */
  wake(now: number): void;
}

export interface Selection {
  /** In the order in which they began. */
  readonly waits: readonly OpenWait[];
  /** The first wait that has ended and is not selected. No later completion may be recorded in this round. */
  readonly horizon: Order | undefined;
}

export class Agenda {
  readonly followed: FollowedTasks;
  readonly targets: AwaitedTargets;
  readonly #waits = new Map<string, OpenWait>();
  readonly #unscheduled = new Set<OpenWait>();
  readonly #schedule: WaitSchedule<OpenWait>;
  readonly #dormant: DormantWaits | undefined;
  /** The time at which a wait was expected to end, and did not. */
  readonly #refuted = new WeakMap<OpenWait, number>();
  #dropped: string[] = [];

  constructor(followed: FollowedTasks, progress: Progress, dormant?: DormantWaits) {
    this.followed = followed;
    this.targets = dormant?.targets ?? new AwaitedTargets();
    this.#schedule = new WaitSchedule(followed, progress);
    this.#dormant = dormant;
  }

  /** By step, in the order in which they began. */
  get waits(): ReadonlyMap<string, OpenWait> {
    return this.#waits;
  }

  /** The waits that every round reads, in the order in which they began. */
  get unscheduled(): OpenWait[] {
    return [...this.#unscheduled].sort(byBeginning);
  }

  /** Includes the dormant waits. */
  get size(): number {
    return this.#waits.size + (this.#dormant?.size ?? 0);
  }

  /** Whether there are enough waits to schedule them. */
  get isLarge(): boolean {
    return this.#waits.size > MAX_UNSCHEDULED;
  }

  has(kind: StepKind): boolean {
    if (this.hasScheduled(kind)) return true;
    for (const { entry } of this.#unscheduled) if (entry.for === kind) return true;
    return false;
  }

  hasScheduled(kind: StepKind): boolean {
    return this.#schedule.has(kind) || this.#dormant?.has(kind) === true;
  }

  /** The next time at which a scheduled wait is known to end. */
  get nextScheduledEnd(): number {
    return Math.min(this.#schedule.queue[0]?.happenedAt ?? NEVER, this.#dormant?.first()?.happenedAt ?? NEVER);
  }

  /** The next time at which any wait is known to end. */
  get nextEnd(): number {
    let next = this.nextScheduledEnd;
    for (const { entry } of this.#unscheduled) next = Math.min(next, entry.until ?? NEVER);
    return next;
  }

  /** Whether a sleep ends by this time. */
  wakesBy(time: number): boolean {
    for (const { entry } of this.#unscheduled) if (entry.for === 'sleep' && entry.until! <= time) return true;
    for (const { wait, happenedAt } of this.#schedule.queue) {
      if (happenedAt > time) break;
      if (wait.entry.for === 'sleep') return true;
    }
    return false;
  }

  /** The keys of the approvals that have left the agenda since the last call. */
  takeDropped(): string[] {
    const dropped = this.#dropped;
    this.#dropped = [];
    return dropped;
  }

  /** The scheduled waits for a task. */
  waitsFor(task: string): Iterable<OpenWait> {
    return this.#schedule.waitsFor(task);
  }

  add(wait: OpenWait): void {
    if (this.#waits.has(wait.step.name)) this.delete(wait.step.name);
    this.#waits.set(wait.step.name, wait);
    this.targets.add(wait.entry);
    this.#unscheduled.add(wait);
  }

  delete(step: string): void {
    const wait = this.#waits.get(step);
    if (wait === undefined) return;
    this.#waits.delete(step);
    this.targets.delete(step);
    if (wait.entry.for === 'approval') this.#dropped.push(wait.entry.target!);
    this.#unscheduled.delete(wait);
    this.#schedule.delete(wait);
  }

  /** Makes the next round read a wait that has ended in this process. */
  unschedule(step: string): void {
    const wait = this.#waits.get(step);
    if (wait === undefined) return;
    this.followed.seen.delete(wait.entry);
    this.#schedule.delete(wait);
    this.#unscheduled.add(wait);
  }

  /** Brings the schedule up to date, and adds to it those of `waits` whose end it can predict. */
  async update(waits: readonly OpenWait[]): Promise<void> {
    const candidates = this.isLarge ? waits : [];
    const ids = candidates.flatMap((wait) => followedOf(wait) ?? []);
    if (ids.length > 0 || FOLLOWED.some((kind) => this.hasScheduled(kind))) await this.followed.update(ids);
    this.#schedule.refresh();
    for (const wait of candidates) {
      const end = this.#unscheduled.has(wait) ? this.#schedule.predict(wait) : undefined;
      if (end === undefined || end.at === this.#refuted.get(wait)) continue;
      this.#unscheduled.delete(wait);
      this.#schedule.set(wait, end);
    }
  }

  /**
   * Selects those of `waits` that are still unscheduled, and the first `count` scheduled ones that have ended by `now`.
   * Adjacent tasks of a group are recorded together, so they are never separated. A dormant wait that precedes them
   * all is begun, for the next round.
   */
  select(waits: readonly OpenWait[], now: number, count: number): Selection {
    const due: OpenWait[] = [];
    const dormant = this.#dormant?.first();
    let horizon = dormant !== undefined && dormant.happenedAt <= now ? dormant : undefined;
    for (const next of this.#schedule.queue) {
      if (next.happenedAt > now || (horizon !== undefined && byOrder(horizon, next) < 0)) break;
      if (due.length >= count && !isSameGroup(due.at(-1)!, next.wait)) {
        horizon = next;
        break;
      }
      due.push(next.wait);
    }
    if (due.length === 0 && horizon !== undefined) this.#dormant?.wake(now);
    return { waits: [...waits.filter((wait) => this.#unscheduled.has(wait)), ...due].sort(byBeginning), horizon };
  }

  /** Call with what a selected wait showed. If its task was replayed or lost since, it leaves the schedule. */
  verify(wait: OpenWait, endedAt: number | undefined): void {
    const expected = this.#schedule.timeOf(wait);
    if (expected === undefined && wait.step.kind === 'lock' && wait.step.signal?.aborted !== true) {
      // The read has requested the lock, and an immediate grant is not logged.
      this.followed.seen.add(wait.entry);
      this.followed.doubt(followedOf(wait)!);
    }
    if (expected === undefined || expected === endedAt) return;
    this.#schedule.delete(wait);
    this.#unscheduled.add(wait);
    this.#refuted.set(wait, expected);
    const id = followedOf(wait);
    if (id !== undefined) this.followed.doubt(id);
  }
}

const byBeginning = (a: OpenWait, b: OpenWait): number => a.entry.number - b.entry.number;

const isSameGroup = ({ step: a }: OpenWait, { step: b }: OpenWait): boolean =>
  a.kind === 'task' && b.kind === 'task' && a.group !== undefined && a.group === b.group;
