// A task can be in an agent long before its handler runs, and duplicates and cancellations must find it there. This
// table has every such task, in one of these states:
//
//   message, slot free:     waiting -> claiming ----------------------+
//   message, no slot yet:   prefetching -> prefetched -> verifying ---+-> running -> finished
//   assigned by the store:                 prefetched -> verifying ---+
//   picked:                                              granted -----+
//
// A task also passes through 'verifying' after 'claiming' or 'granted' if there is reason to doubt the grant. A
// cancellation returns it from there to 'granted'.

import { InFlightMap } from '../../../base/async/in-flight-map.js';
import type { Delivery } from '../../../base/bus/port.js';
import type { PriorityClass } from '../../../base/priority.js';
import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import type { PickKind } from '../../queue/routing/pick-lists.js';
import type { Turn } from '../../tasks/rules/turns.js';
import type { Attempt } from '../attempt/attempt.js';

export type WorkState =
  'waiting' | 'claiming' | 'prefetching' | 'prefetched' | 'verifying' | 'granted' | 'running' | 'finished';

/**
 * A message to claim, a claimed task, both, or the turn of a pick list. A class, for the reason given in
 * base/async/in-flight-map.ts.
 */
export class LocalWork {
  readonly priority: PriorityClass;
  /** The capability whose pause holds it back; undefined for the inbox, which is read during a pause too. */
  readonly capability: string | undefined;
  /** The unacknowledged message, if there is one. */
  delivery: Delivery | undefined;
  /** Set once the store has granted the task to this agent. */
  task: ClaimedTask | undefined;
  attempt: Attempt | undefined;
  /** Set if the store chooses the task. `counts` is the version of the counts from which it was planned. */
  pick: { readonly kind: PickKind; readonly counts: number } | undefined;
  /** Set for a cached workflow, which takes the slot itself. */
  resume: (() => void) | undefined;
  /** The turn in which it got its slot. */
  turn: Turn | undefined;
  /** Its pick found no task. */
  foundNoTask = false;
  /** When it began to wait for a slot, on the monotonic clock. */
  queuedAt = 0;
  /** For a duplicate message of a task that runs elsewhere: when that was first seen, on the monotonic clock. */
  duplicateSince: number | undefined;
  /** Its slow queue has lost a turn before. It waits here for the next slot instead of being returned. */
  isOverdue = false;
  /** Its attempt was abandoned because Redis has lost the task. */
  isLost = false;
  /** Written by LocalTasks only. The id is unknown until the message is read. */
  state: WorkState | undefined;
  id: string | undefined;

  private constructor(priority: PriorityClass, capability: string | undefined) {
    this.priority = priority;
    this.capability = capability;
  }

  static ofMessage(delivery: Delivery, priority: PriorityClass, capability: string | undefined): LocalWork {
    const work = new LocalWork(priority, capability);
    work.delivery = delivery;
    return work;
  }

  static ofTask(task: ClaimedTask, priority: PriorityClass): LocalWork {
    const work = new LocalWork(priority, task.message.capability);
    work.task = task;
    return work;
  }

  static ofPick(kind: PickKind, priority: PriorityClass, counts: number): LocalWork {
    const work = new LocalWork(priority, undefined);
    work.pick = { kind, counts };
    return work;
  }

  static ofCached(priority: PriorityClass, resume: () => void): LocalWork {
    const work = new LocalWork(priority, undefined);
    work.resume = resume;
    return work;
  }

  /** Acknowledges the message. If the task has not ended, only the agent's lease protects it from then on. */
  acknowledge(): void {
    this.delivery?.ack();
    this.delivery = undefined;
  }
}

export class LocalTasks {
  /** A task has several entries if duplicates of its message arrive. */
  readonly #byId = new InFlightMap<string, LocalWork[]>();
  readonly #counts: Record<WorkState, number> = {
    waiting: 0,
    claiming: 0,
    prefetching: 0,
    prefetched: 0,
    verifying: 0,
    granted: 0,
    running: 0,
    finished: 0,
  };

  set(work: LocalWork, state: WorkState): void {
    if (work.state !== undefined) this.#counts[work.state] -= 1;
    this.#counts[state] += 1;
    work.state = state;
    if (work.task !== undefined) this.identify(work, work.task.grant.id);
  }

  identify(work: LocalWork, id: string): void {
    if (work.id === id) return;
    this.#forgetId(work);
    work.id = id;
    const entries = this.#byId.get(id);
    if (entries === undefined) this.#byId.set(id, [work]);
    else entries.push(work);
  }

  remove(work: LocalWork): void {
    if (work.state !== undefined) this.#counts[work.state] -= 1;
    work.state = undefined;
    this.#forgetId(work);
  }

  #forgetId(work: LocalWork): void {
    if (work.id === undefined) return;
    const entries = this.#byId.get(work.id)!;
    if (entries.length === 1) this.#byId.delete(work.id);
    else entries.splice(entries.indexOf(work), 1);
    work.id = undefined;
  }

  /** A check of the task's grant that has already begun no longer counts. */
  unverify(id: string): void {
    for (const work of this.#byId.get(id) ?? []) if (work.state === 'verifying') this.set(work, 'granted');
  }

  count(state: WorkState): number {
    return this.#counts[state];
  }

  /** Whether the task is here, in an entry other than `except`. */
  has(id: string, except?: LocalWork): boolean {
    return this.#byId.get(id)?.some((work) => work !== except) === true;
  }

  /** The latest running attempt of the task. */
  running(id: string): LocalWork | undefined {
    return this.#byId.get(id)?.findLast((work) => work.state === 'running');
  }

  /** An attempt whose number a new grant repeats. Numbers repeat only after Redis has lost data. */
  forgotten({ id, attempt }: ClaimedTask['grant']): LocalWork | undefined {
    return this.#byId.get(id)?.find((work) => work.attempt !== undefined && work.attempt.attempt >= attempt);
  }

  allRunning(): LocalWork[] {
    return [...this.#byId.values()].flat().filter((work) => work.state === 'running');
  }
}
