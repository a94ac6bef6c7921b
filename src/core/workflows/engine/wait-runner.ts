// Begins and resumes the waits of one attempt, and hands them to the sequencer.

import { afterMicrotasks } from '../../../base/async/event-loop.js';
import { beginsWait } from '../../policies/breakers/capability.js';
import type { Numbered, WaitEntry } from '../histories/history.js';
import type { Activity } from './activity.js';
import type { OpenWait } from './completions.js';
import type { Host } from './host.js';
import type { LogicalTime } from './logical-time.js';
import type { Registrar } from './registrar.js';
import type { Sequencer } from './sequencer.js';
import { isWork, type WaitStep } from './step.js';

export interface WaitRunnerDeps {
  readonly host: Host;
  readonly isWorkflow: boolean;
  readonly registrar: Registrar;
  readonly sequencer: Sequencer;
  readonly activity: Activity;
  readonly time: LogicalTime;
  /** By the clock of the task store. */
  readonly now: () => number;
  readonly beforeUndoable: () => Promise<void>;
  /** The attempt is not suspended until the work has ended, and is interrupted if it rejects. */
  readonly track: (work: () => Promise<void>) => void;
  /** Records that the task or vote of a step was refused. */
  readonly fail: (step: WaitStep, error: unknown, beganAt: number) => Promise<void>;
  readonly onOpened: () => void;
}

export class WaitRunner {
  /** No completion is recorded until the sequencer knows these waits, since one of them may have ended earlier. */
  readonly opening = new Set<Promise<unknown>>();
  readonly #deps: WaitRunnerDeps;
  /** Waits whose task or vote is being created. */
  readonly #creating = new Set<string>();

  constructor(deps: WaitRunnerDeps) {
    this.#deps = deps;
  }

  async start(step: WaitStep): Promise<void> {
    const { host, isWorkflow, registrar, activity, time, now, beforeUndoable } = this.#deps;
    beginsWait(host.client.instance.breakers, host, host.id);
    this.#creating.add(step.name);
    const wait = await this.#open(async () => {
      if (step.undo !== undefined) await beforeUndoable();
      // A plain handler may repeat effects between its steps, so its timers count from the present.
      const isLogical = isWorkflow && !isWork(step);
      // The code may begin work together with this timer.
      if (isLogical) await new Promise<void>(afterMicrotasks);
      const at = isLogical ? time.read(now()) : now();
      return registrar.register(step, at, (entry) => activity.began(step.name, entry));
    }, true);
    await this.#create(wait);
  }

  /** Continues a wait that an earlier attempt began. */
  resume(step: WaitStep, entry: Numbered<WaitEntry>): void {
    const { registrar, activity, time, track } = this.#deps;
    const wait = { step, entry };
    if (isWork(step)) time.onWorkBegan(entry.at);
    activity.began(step.name, entry);
    track(async () => {
      const exists = registrar.resume(wait);
      await this.#open(() => exists.then(() => wait));
      // The sequencer would notice this too, but not if the code ends without awaiting the step.
      if (!(await exists) && registrar.canCreate(wait)) this.repair(wait, 'missing');
    });
  }

  /** The wait cannot end as it is. See Finding in observer.ts. */
  repair(wait: OpenWait, problem: 'missing' | 'void'): void {
    const { registrar, sequencer, track } = this.#deps;
    const { step } = wait;
    if (this.#creating.has(step.name)) return;
    this.#creating.add(step.name);
    if (problem === 'missing' && registrar.canCreate(wait)) {
      track(() => this.#create(wait));
      return;
    }
    sequencer.remove(step.name);
    // A void decision does not extend the time limit.
    const { until } = wait.entry;
    const limit = problem === 'void' && until !== undefined ? new Date(until) : step.limit;
    track(() => this.start({ ...step, limit }));
  }

  /** `isNew`: #create() follows. */
  async #open(make: () => Promise<OpenWait>, isNew = false): Promise<OpenWait> {
    const { registrar, sequencer, onOpened } = this.#deps;
    const opening = make().then(async (wait) => {
      await registrar.subscribe(wait);
      // A time limit may pass while the task is being submitted.
      sequencer.add(wait, isNew && wait.entry.until === undefined && registrar.canCreate(wait));
      return wait;
    });
    this.opening.add(opening);
    try {
      return await opening;
    } finally {
      this.opening.delete(opening);
      onOpened();
    }
  }

  async #create(wait: OpenWait): Promise<void> {
    const { host, registrar, sequencer, activity, fail } = this.#deps;
    const { step, entry } = wait;
    try {
      const created = host.signal.aborted ? 'nothing' : await registrar.create(wait);
      if (created === 'created') sequencer.poke();
      else if (created === 'unfinished') sequencer.expect();
      else if (created !== 'nothing') {
        activity.began(step.name, created.entry);
        await this.#open(async () => created);
      }
    } catch (error) {
      if (host.signal.aborted) throw error;
      await fail(step, error, entry.at);
    } finally {
      this.#creating.delete(step.name);
    }
  }
}
