// Records the waits of an attempt through any client, and which of them it has failed because of. A replay of dead
// letters decides by these records whether the awaited work is still wanted.

import { afterMicrotasks } from '../../../base/async/event-loop.js';
import { markHandled } from '../../../base/async/mark-handled.js';
import { untilStored } from '../../../base/async/retry-call.js';
import { inBackground } from '../../../base/async/service.js';
import { propertyOf } from '../../../base/errors/record.js';
import { splitTaskId } from '../../../base/names.js';
import type { Clock } from '../../../base/time/clock.js';
import { currentWork } from '../../context/running-work.js';
import type { Emitter } from '../../emitter.js';
import { isIdOfKey } from '../../queue/submit/prepare.js';
import type { Grant } from '../../queue/task/store-types.js';
import type { Outcomes } from '../../queue/waits/outcomes.js';
import type { TaskStore } from '../../stores.js';
import {
  forgetWait,
  isFailure,
  mayHaveLeft,
  recordWait,
  recordWaitEnd,
  type WaitEnd,
} from '../../tasks/replay/client-waits.js';
import type { Lifetime } from './lifetime.js';
import type { OrderedWork, WaitOrder } from './wait-order.js';

export interface RecordedWaitsDeps {
  readonly tasks: TaskStore;
  readonly outcomes: Pick<Outcomes, 'invalidate'>;
  readonly clock: Clock;
  readonly emitter: Emitter;
}

interface Begun {
  readonly work: OrderedWork;
  /** Undefined once the handler has stopped waiting, so that another wait is recorded again. */
  stored: Promise<void> | undefined;
}

function isStartedWithoutParent(id: string): boolean {
  const started = currentWork()?.started;
  return started !== undefined && (started.has(id) || [...started].some((task) => splitTaskId(task).run === id));
}

export class RecordedWaits {
  readonly #deps: RecordedWaitsDeps;
  readonly #grant: Grant;
  readonly #lifetime: Lifetime;
  /** By id. A task is removed when it completes. */
  readonly #waits = new Map<string, Begun>();
  /** The tasks and runs of recorded calls. Like those with a key, the next attempt waits for the same ones. */
  readonly submitted = new Set<string>();
  readonly #order: WaitOrder;
  #turn = Promise.resolve();

  constructor(deps: RecordedWaitsDeps, grant: Grant, lifetime: Lifetime, order: WaitOrder) {
    this.#deps = deps;
    this.#grant = grant;
    this.#lifetime = lifetime;
    this.#order = order;
  }

  /** `id`: a task, run or vote. A result does not wait for the record, since only a failure can be replayed. */
  async during<T>(id: string, read: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    if (!this.#lifetime.isOpen) return read();
    const wait = this.#begin(id);
    try {
      const outcome = await read();
      const status = propertyOf(outcome, 'status');
      if (status === 'completed') this.#forget(id, wait);
      if (!isFailure(status) || this.#lifetime.isAborted) return outcome;
      await wait.stored;
      this.#deps.outcomes.invalidate(id);
      const current = await read();
      // One failure at a time, so that a Promise.all() has thrown before the next counts as received.
      this.#turn = this.#turn.then(() => new Promise<void>(afterMicrotasks));
      await this.#turn;
      return current;
    } catch (error) {
      const hasGivenUp = signal?.aborted === true || propertyOf(error, 'code') === 'WAIT_TIMEOUT';
      if (hasGivenUp && !this.#lifetime.isAborted) {
        await wait.stored;
        wait.stored = undefined;
        await this.#end(id, 'stopped');
      }
      throw error;
    } finally {
      this.#order.receive(wait.work);
    }
  }

  /** Call before the attempt is settled. `blamed`: the tasks that the handler's error names, if it has thrown. */
  async close(blamed?: readonly string[]): Promise<void> {
    const waits = new Map(this.#waits);
    await Promise.all([...waits.values()].map(({ stored }) => stored));
    if (blamed === undefined) return;
    const isExplained = blamed.some((id) => waits.has(id));
    const fatal = blamed.filter((id) => !this.#order.mayHaveReplaced(waits.get(id)?.work, this.#grant.id));
    for (const id of blamed) waits.delete(id);
    const endBeside = async ([id, { work }]: [string, Begun]): Promise<void> => {
      const isLeft = !isExplained || this.#order.mayHaveLeft(work, false);
      if (!(await this.#store(() => mayHaveLeft(this.#deps.tasks, this.#grant, id, isLeft))))
        await this.#end(id, 'fatal');
    };
    await Promise.all([...fatal.map((id) => this.#end(id, 'fatal')), ...[...waits].map(endBeside)]);
  }

  #begin(id: string): Begun {
    const { tasks, clock } = this.#deps;
    const work = this.#order.beginWait(id, clock.monotonic());
    const wait = this.#waits.getOrInsert(id, { work, stored: undefined });
    const record = { isKeyed: isIdOfKey(id) || this.submitted.has(id), attempt: this.#grant.attempt };
    const adopts = wait.stored === undefined && isStartedWithoutParent(id);
    wait.stored ??= markHandled(this.#store(() => recordWait(tasks, this.#grant, id, record, adopts)));
    return wait;
  }

  #forget(id: string, { stored }: Begun): void {
    const { tasks, emitter } = this.#deps;
    if (!this.#waits.delete(id)) return;
    const forget = async (): Promise<void> => {
      await stored;
      await forgetWait(tasks, this.#grant.id, id);
    };
    inBackground(emitter, 'forget a wait', forget());
  }

  #end(id: string, end: WaitEnd): Promise<void> {
    return this.#store(() => recordWaitEnd(this.#deps.tasks, this.#grant, id, end));
  }

  #store<T>(call: () => Promise<T>): Promise<T> {
    const { clock, emitter } = this.#deps;
    const isOver = (): boolean => this.#lifetime.isAborted || !this.#lifetime.isOpen;
    return untilStored({ what: 'record a wait', clock, emitter, isOver }, call);
  }
}
