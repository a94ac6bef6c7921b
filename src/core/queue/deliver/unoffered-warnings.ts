// Warns about submitted tasks whose capability no agent offers, with one task.unoffered event per capability. The
// registry is checked 1 s after a submission, so that an agent started together with the client has time to register.

import { AsyncResource } from 'node:async_hooks';
import { reportFailure } from '../../../base/async/service.js';
import { within } from '../../../base/async/within.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { AgentStore } from '../../registry/store.js';
import { isFinal } from '../../tasks/contract.js';
import { isRunByManagers } from '../task/rules/of-managers.js';
import type { QueueStore } from '../task/store.js';
import { unofferedOf } from './rules/unoffered.js';

const CHECK_MS = 1000;
/** The minimum interval between checks of one capability. */
const RECHECK_MS = 60_000;
const MAX_REMEMBERED = 1000;

export interface OfferWatchDeps {
  readonly agents: Pick<AgentStore, 'all'>;
  readonly tasks: Pick<QueueStore, 'find'>;
  readonly clock: Clock;
  readonly emitter: Emitter;
}

export class OfferWatch {
  readonly #deps: OfferWatchDeps;
  /** When each capability was last checked, on the monotonic clock. */
  readonly #checkedAt = new Map<string, number>();
  /**
   * The capabilities to check next, each with its first task and that submission's async context, which gives the log
   * line its trace id.
   */
  #waiting = new Map<string, { readonly task: string; readonly context: AsyncResource }>();
  #cancel: Cancel | undefined;

  constructor(deps: OfferWatchDeps) {
    this.#deps = deps;
  }

  submitted(capability: string, task: string): void {
    if (isRunByManagers(capability)) return;
    const { clock } = this.#deps;
    const now = clock.monotonic();
    if (now - (this.#checkedAt.get(capability) ?? Number.NEGATIVE_INFINITY) < RECHECK_MS) return;
    if (this.#checkedAt.size >= MAX_REMEMBERED) this.#checkedAt.clear();
    this.#checkedAt.set(capability, now);
    this.#waiting.set(capability, { task, context: new AsyncResource('muster.submission') });
    this.#cancel ??= clock.after(CHECK_MS, () => void this.#check());
  }

  /**
   * Checks immediately, so that a program that submits and exits still gets its warnings. Waits at most 1 s for Redis.
   */
  async stop(): Promise<void> {
    if (this.#cancel === undefined) return;
    this.#cancel();
    await within(this.#deps.clock, CHECK_MS, this.#check());
  }

  async #check(): Promise<void> {
    const { agents, tasks, emitter } = this.#deps;
    const waiting = this.#waiting;
    this.#waiting = new Map();
    this.#cancel = undefined;
    try {
      for (const { capability, alike } of unofferedOf(waiting.keys(), await agents.all())) {
        const { task, context } = waiting.get(capability)!;
        // An agent may have started, run the task and stopped since.
        const { status } = (await tasks.find(task)) ?? {};
        if (status === undefined || status === 'running' || isFinal(status)) continue;
        context.runInAsyncScope(() => emitter.emit('task.unoffered', { task, capability, alike }));
      }
    } catch (error) {
      reportFailure(emitter, 'offer watch', error);
    }
  }
}
