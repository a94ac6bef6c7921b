// The work that an agent takes beside its shared queues: the tasks in its pick lists, its cached workflows, and the
// messages of its inbox. Part of the scheduler.
//
// An inbox has all classes, so its messages do not wait here for a slot. One that cannot start is shelved: its task moves
// to the agent's list. Later messages of its class follow it there until the agent has counted it, which keeps their order.

import { PRIORITY_CLASSES, type PriorityClass } from '../../../base/priority.js';
import { afterPick, NO_PICKS, type PickCounts, type PickKind } from '../../queue/routing/pick-lists.js';
import { LocalWork } from './local-tasks.js';

export class OwnWork {
  /** By class, oldest first. */
  readonly #inbox: LocalWork[][] = [[], [], [], []];
  /** By class: how many messages are being shelved. */
  readonly #shelving = [0, 0, 0, 0];
  #picks: PickCounts = NO_PICKS;
  #version = 0;
  /** The cached workflows that can resume, oldest first. */
  readonly recalled = new Set<LocalWork>();

  /** By class: how many tasks that have run before wait for a slot. */
  started(): number[] {
    const counts = [...this.#picks.started];
    for (const { priority } of this.recalled) counts[priority]! += 1;
    return counts;
  }

  /** By class: how many other tasks do. */
  unstarted(): number[] {
    return this.#inbox.map((messages, priority) => messages.length + this.#picks.new[priority]!);
  }

  get isEmpty(): boolean {
    return !PRIORITY_CLASSES.some((priority) => this.has(priority));
  }

  has(priority: PriorityClass): boolean {
    const { started, new: unstarted } = this.#picks;
    if (this.#inbox[priority]!.length > 0 || started[priority]! > 0 || unstarted[priority]! > 0) return true;
    return this.recalled.size > 0 && this.recalled.values().some((work) => work.priority === priority);
  }

  /** Returns whether they may have changed. */
  setPicks(picks: PickCounts): boolean {
    const isSame = picks === this.#picks;
    this.#picks = picks;
    this.#version += 1;
    return !isSame;
  }

  addMessage(work: LocalWork): void {
    this.#inbox[work.priority]!.push(work);
  }

  /** undefined: the next task of the class is on its way to the list. */
  take(kind: PickKind, priority: PriorityClass): LocalWork | undefined {
    const cached = kind === 'started' && this.recalled.values().find((work) => work.priority === priority);
    if (cached) {
      this.recalled.delete(cached);
      return cached;
    }
    if (this.#picks[kind][priority] === 0)
      return this.#shelving[priority] === 0 ? this.#inbox[priority]!.shift() : undefined;
    this.#picks = afterPick(this.#picks, kind, priority);
    return LocalWork.ofPick(kind, priority, this.#version);
  }

  /** A pick has found no task. Newer counts may include one that has arrived since. */
  exhausted({ pick, priority }: LocalWork): void {
    if (pick!.counts === this.#version) this.#picks = afterPick(this.#picks, pick!.kind, priority, Infinity);
  }

  /** Removes the messages that must be shelved. `open`: by class, whether a slot is free. Call shelved() for each. */
  takeToShelve(open: readonly boolean[]): LocalWork[] {
    return this.#inbox.flatMap((messages, priority) => {
      if (messages.length === 0 || (open[priority] && this.#shelving[priority] === 0)) return [];
      this.#shelving[priority]! += messages.length;
      return messages.splice(0);
    });
  }

  shelved({ priority }: LocalWork): void {
    this.#shelving[priority]! -= 1;
  }

  /** Forgets the lists, and returns the messages. */
  clear(): LocalWork[] {
    this.#picks = NO_PICKS;
    return this.#inbox.flatMap((messages) => messages.splice(0));
  }
}
