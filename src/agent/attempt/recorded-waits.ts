// Records the waits of an attempt through any client, and which of them it has failed because of. A replay of dead
// letters decides by these records whether the awaited work is still wanted.
import { markHandled } from '../../base/async/mark-handled.js';
import { untilStored } from '../../base/async/retry-call.js';
import { inBackground } from '../../base/async/service.js';
import { propertyOf } from '../../base/errors/record.js';
import { splitTaskId } from '../../base/names.js';
import type { Clock } from '../../base/time/clock.js';
import type { Emitter } from '../../features/emitter.js';
import type { Outcomes } from '../../features/tasks/outcomes.js';
import { isIdOfKey } from '../../features/tasks/prepare.js';
import { isBeside, type Wait } from '../../features/tasks/replay/blame.js';
import {
  forgetWait,
  isFailure,
  recordWait,
  recordWaitEnd,
  type WaitEnd,
} from '../../features/tasks/replay/client-waits.js';
import type { TaskStore } from '../../features/tasks/store.js';
import type { Grant } from '../../features/tasks/store-types.js';
import { currentWork } from '../../features/tasks/untrusted/work.js';
import type { Lifetime } from './lifetime.js';

export interface RecordedWaitsDeps {
  readonly tasks: TaskStore;
  readonly outcomes: Pick<Outcomes, 'invalidate'>;
  readonly clock: Clock;
  readonly emitter: Emitter;
}

interface Begun {
  readonly beganAt: number;
  ended: number;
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
  #ends = 0;

  constructor(deps: RecordedWaitsDeps, grant: Grant, lifetime: Lifetime) {
    this.#deps = deps;
    this.#grant = grant;
    this.#lifetime = lifetime;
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
      return await read();
    } catch (error) {
      const hasGivenUp = signal?.aborted === true || propertyOf(error, 'code') === 'WAIT_TIMEOUT';
      if (hasGivenUp && !this.#lifetime.isAborted) {
        await wait.stored;
        wait.stored = undefined;
        await this.#end(id, 'stopped');
      }
      throw error;
    } finally {
      this.#ends += 1;
      wait.ended = this.#ends;
    }
  }

  /** Call before the attempt is settled. `blamed`: the tasks that the handler's error names. */
  async close(blamed: readonly string[] = []): Promise<void> {
    const waits = new Map([...this.#waits].map(([id, wait]) => [id, { ...wait }]));
    await Promise.all([...waits.values()].map(({ stored }) => stored));
    const causes = blamed.filter((id) => waits.has(id));
    const beside = causes.length > 0 && waits.size > causes.length ? await this.#beside(waits, causes) : [];
    await Promise.all([...new Set([...blamed, ...beside])].map((id) => this.#end(id, 'fatal')));
  }

  async #beside(waits: ReadonlyMap<string, Begun>, causes: readonly string[]): Promise<string[]> {
    const found = await this.#store(() => this.#deps.tasks.findTreeTasks([...waits.keys()]));
    const capabilities = new Map(found.map(({ id, capability }) => [id, capability]));
    const waitOf = (id: string): Wait => ({ ...waits.get(id)!, capability: capabilities.get(id) });
    const fatal = causes.map(waitOf);
    return [...capabilities.keys()].filter((id) => fatal.some((cause) => isBeside(waitOf(id), cause)));
  }

  #begin(id: string): Begun {
    const { tasks, clock } = this.#deps;
    const wait = this.#waits.get(id) ?? { beganAt: clock.monotonic(), ended: Infinity, stored: undefined };
    this.#waits.set(id, wait);
    wait.ended = Infinity;
    const record = { isKeyed: isIdOfKey(id), attempt: this.#grant.attempt };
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
