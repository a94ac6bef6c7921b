// An attempt as a lock holder. Its locks are released when the attempt has ended and its handler has returned.
import type { PriorityClass } from '../../../base/priority.js';
import type { LockHolder, WorkflowLocks } from '../../policies/locks/keeper.js';
import { LeaseLost } from '../../queue/task/errors.js';

export class AttemptHolder implements LockHolder {
  readonly task: string;
  readonly priority: PriorityClass;
  readonly began: number;
  readonly within: readonly string[];
  workflow: WorkflowLocks | undefined;
  returned: LockHolder['returned'];
  waitFor: LockHolder['waitFor'];
  /** Whether the store has tickets for the sections of a workflow, which the end of the attempt may pass on. */
  hasSections: (() => boolean) | undefined;
  #over: AbortController | undefined;
  #ended = false;
  #why: Error | undefined;

  /**
   * `token`: the attempt's token, which is its start time in microseconds. `locks`: the locks that the task acquired
   * before it was dispatched.
   */
  constructor(task: string, priority: PriorityClass, token: number, locks: readonly string[] = []) {
    this.task = task;
    this.priority = priority;
    this.began = Math.floor(token / 1000);
    this.within = locks.map((_, i) => `${task}#${i + 1}`);
  }

  /** Whether the store keeps locks for the task, and would pass them on at the end of the attempt. */
  get hasStoredLocks(): boolean {
    return this.within.length > 0 || this.hasSections?.() === true;
  }

  /** Created on first access, since most handlers take no locks. */
  get signal(): AbortSignal {
    this.#over ??= new AbortController();
    if (this.#ended) this.#over.abort(this.#reason());
    return this.#over.signal;
  }

  /** `why`: the error that aborted the attempt. Omitted if the handler ended normally. */
  end(why?: Error): void {
    this.#ended = true;
    this.#why ??= why;
    this.#over?.abort(this.#reason());
  }

  #reason(): Error {
    this.#why ??= LeaseLost(this.task);
    return this.#why;
  }
}
