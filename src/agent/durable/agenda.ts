// The open waits of an attempt, and which of them a round has to read. Among many waits, sleeps and followed tasks are
// scheduled for the time at which they end, so that a round costs the same however many are open.
//
// Invariant: a scheduled wait does not end before its place in the schedule. The schedule only selects: the observer
// still decides whether and how a wait has ended.
import type { Cancel } from '../../base/time/clock.js';
import { byOrder, type OpenWait, type Order, orderOf } from './completions.js';
import type { FollowedTasks } from './followed-tasks.js';

/** Up to this many waits are cheaper to read in every round than to follow. */
const MAX_UNSCHEDULED = 16;
const NEVER = Number.POSITIVE_INFINITY;

interface Scheduled extends Order {
  readonly wait: OpenWait;
}

export interface Selection {
  /** In the order in which they began. */
  readonly waits: readonly OpenWait[];
  /** The first wait that has ended and is not selected. No later completion may be recorded in this round. */
  readonly horizon: Order | undefined;
}

export class Agenda {
  readonly #followed: FollowedTasks;
  readonly #waits = new Map<string, OpenWait>();
  readonly #unscheduled = new Set<OpenWait>();
  readonly #scheduled = new Map<OpenWait, Scheduled>();
  /** The scheduled waits that have a time, earliest first. */
  readonly #queue: Scheduled[] = [];
  /** The scheduled waits for each task. */
  readonly #byTask = new Map<string, Set<OpenWait>>();
  /** The time at which a wait was expected to end, and did not. */
  readonly #refuted = new WeakMap<OpenWait, number>();
  readonly stop: Cancel;

  constructor(followed: FollowedTasks) {
    this.#followed = followed;
    this.stop = followed.onChange((id) => {
      // A task that is no longer stored must be read first.
      for (const wait of [...this.waitsFor(id)]) this.#schedule(wait, this.#endOf(wait) ?? 0);
    });
  }

  /** By step, in the order in which they began. */
  get waits(): ReadonlyMap<string, OpenWait> {
    return this.#waits;
  }

  /** The waits that every round reads, in the order in which they began. */
  get unscheduled(): OpenWait[] {
    return [...this.#unscheduled].sort(byBeginning);
  }

  get followsTasks(): boolean {
    return this.#byTask.size > 0;
  }

  /** The next time at which a wait is known to end. */
  get nextEnd(): number {
    let next = this.#queue[0]?.happenedAt ?? NEVER;
    for (const { entry } of this.#unscheduled) next = Math.min(next, entry.until ?? NEVER);
    return next;
  }

  /** The scheduled waits for a task. */
  waitsFor(task: string): Iterable<OpenWait> {
    return this.#byTask.get(task) ?? [];
  }

  add(wait: OpenWait): void {
    this.delete(wait.step.name);
    this.#waits.set(wait.step.name, wait);
    this.#unscheduled.add(wait);
  }

  delete(step: string): void {
    const wait = this.#waits.get(step);
    if (wait === undefined) return;
    this.#waits.delete(step);
    this.#remove(wait);
  }

  /** Brings the schedule up to date, and adds to it those of `waits` whose end it can predict. */
  async update(waits: readonly OpenWait[]): Promise<void> {
    const candidates = this.#waits.size > MAX_UNSCHEDULED ? waits : [];
    const tasks = candidates.flatMap((wait) => taskOf(wait) ?? []);
    if (tasks.length > 0 || this.followsTasks) await this.#followed.update(tasks);
    for (const wait of candidates) {
      const end = this.#unscheduled.has(wait) ? this.#endOf(wait) : undefined;
      if (end !== undefined && end !== this.#refuted.get(wait)) this.#schedule(wait, end);
    }
  }

  /**
   * Selects those of `waits` that are still unscheduled, and the first `count` scheduled ones that have ended by `now`.
   * Adjacent tasks of a group are recorded together, so they are never separated.
   */
  select(waits: readonly OpenWait[], now: number, count: number): Selection {
    const due: OpenWait[] = [];
    let horizon: Order | undefined;
    for (const next of this.#queue) {
      if (next.happenedAt > now) break;
      if (due.length >= count && !isSameGroup(due.at(-1)!, next.wait)) {
        horizon = next;
        break;
      }
      due.push(next.wait);
    }
    return { waits: [...waits.filter((wait) => this.#unscheduled.has(wait)), ...due].sort(byBeginning), horizon };
  }

  /** Call with what a selected wait showed. If its task was replayed or lost since, it leaves the schedule. */
  verify(wait: OpenWait, endedAt: number | undefined): void {
    const expected = this.#scheduled.get(wait)?.happenedAt;
    if (expected === undefined || expected === endedAt) return;
    this.#remove(wait);
    this.#unscheduled.add(wait);
    this.#refuted.set(wait, expected);
    this.#followed.doubt(wait.entry.target!);
  }

  /** undefined: only a read can tell. */
  #endOf({ step, entry }: OpenWait): number | undefined {
    if (step.kind === 'sleep') return entry.until;
    const end = step.kind === 'task' ? this.#followed.endOf(entry.target!) : undefined;
    return end === undefined ? undefined : Math.min(end, entry.until ?? NEVER);
  }

  #schedule(wait: OpenWait, end: number): void {
    this.#remove(wait);
    const scheduled = { wait, ...orderOf(wait, { at: end }) };
    this.#scheduled.set(wait, scheduled);
    if (end !== NEVER) this.#queue.splice(this.#indexOf(scheduled), 0, scheduled);
    const task = taskOf(wait);
    if (task !== undefined) this.#byTask.set(task, (this.#byTask.get(task) ?? new Set()).add(wait));
  }

  #remove(wait: OpenWait): void {
    this.#unscheduled.delete(wait);
    const scheduled = this.#scheduled.get(wait);
    if (scheduled === undefined) return;
    this.#scheduled.delete(wait);
    if (scheduled.happenedAt !== NEVER) this.#queue.splice(this.#indexOf(scheduled), 1);
    const task = taskOf(wait);
    if (task === undefined) return;
    const others = this.#byTask.get(task)!;
    others.delete(wait);
    if (others.size === 0) this.#byTask.delete(task);
  }

  /** A binary search. No two waits have the same position. */
  #indexOf(order: Order): number {
    let low = 0;
    let high = this.#queue.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (byOrder(this.#queue[middle]!, order) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const byBeginning = (a: OpenWait, b: OpenWait): number => a.entry.number - b.entry.number;

const taskOf = ({ step, entry }: OpenWait): string | undefined => (step.kind === 'task' ? entry.target : undefined);

const isSameGroup = ({ step: a }: OpenWait, { step: b }: OpenWait): boolean =>
  a.kind === 'task' && b.kind === 'task' && a.group !== undefined && a.group === b.group;
