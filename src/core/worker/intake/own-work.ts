// The work that an agent takes beside its shared queues: the messages of its inbox, which it reads ahead to sort them by
// class, the tasks in its pick lists, and its cached workflows. Part of the scheduler.

import type { PriorityClass } from '../../../base/priority.js';
import { isSubmittedBefore } from '../../../base/time/clock.js';
import { afterPick, NO_PICKS, type PickCounts, type PickKind } from '../../policies/routing/pick-lists.js';
import { LocalWork } from './local-tasks.js';

export class OwnWork {
  /** By class, oldest first. */
  readonly #inbox: LocalWork[][] = [[], [], [], []];
  #size = 0;
  picks: PickCounts = NO_PICKS;
  /** The cached workflows that can resume, oldest first. */
  readonly recalled = new Set<LocalWork>();

  /** By class: how many tasks that have run before wait for a slot. */
  get started(): readonly number[] {
    if (this.recalled.size === 0) return this.picks.started;
    const counts = [...this.picks.started];
    for (const { priority } of this.recalled) counts[priority]! += 1;
    return counts;
  }

  /** The number of inbox messages that wait for a slot. */
  get size(): number {
    return this.#size;
  }

  get isEmpty(): boolean {
    if (this.#size > 0 || this.recalled.size > 0) return false;
    return this.picks === NO_PICKS || !this.#inbox.some((_, priority) => this.has(priority));
  }

  has(priority: number): boolean {
    return this.addressed(priority) > 0 || this.started[priority]! > 0;
  }

  /** The pick list also has the tasks that are beyond the part of the inbox that was read. */
  addressed(priority: number): number {
    return Math.max(this.#inbox[priority]!.length, this.picks.addressed[priority]!);
  }

  /** A task whose message has expired is sent again, and must not lose its position. */
  add(work: LocalWork): void {
    const buffer = this.#inbox[work.priority]!;
    const id = newTaskOf(work);
    let at = buffer.length;
    while (at > 0 && isSubmittedBefore(id, newTaskOf(buffer[at - 1]!))) at -= 1;
    buffer.splice(at, 0, work);
    this.#size += 1;
  }

  take(kind: PickKind, priority: PriorityClass): LocalWork {
    const cached = kind === 'started' && [...this.recalled].find((work) => work.priority === priority);
    if (cached) {
      this.recalled.delete(cached);
      return cached;
    }
    if (this.picks[kind][priority]! > 0) this.picks = afterPick(this.picks, kind, priority);
    const message = kind === 'addressed' ? this.#inbox[priority]!.shift() : undefined;
    if (message === undefined) return LocalWork.ofPick(kind, priority);
    this.#size -= 1;
    return message;
  }

  /** A pick has found no task. */
  exhausted(kind: PickKind, priority: PriorityClass): void {
    this.picks = afterPick(this.picks, kind, priority, Number.POSITIVE_INFINITY);
  }

  /** Removes and returns these inbox messages. */
  evict(isSurplus: (work: LocalWork) => boolean): LocalWork[] {
    const surplus: LocalWork[] = [];
    for (const buffer of this.#inbox)
      for (const work of buffer.splice(0)) (isSurplus(work) ? surplus : buffer).push(work);
    this.#size -= surplus.length;
    return surplus;
  }
}

/** The id of the task; empty for a later attempt. */
function newTaskOf({ delivery }: LocalWork): string {
  const { messageId = '', headers } = delivery!.message;
  return Number(headers['x-muster-attempt'] ?? 1) > 1 ? '' : messageId;
}
