// Tracks whether the code of a workflow is repeating what an earlier attempt did, so that it does not log it again.
//
// The code runs in turns: one from its start, and one after each delivery (deliveries.ts). A turn counts as a replay
// only if the history proves that an earlier attempt ran it. In doubt, a line is repeated rather than lost.
import type { Numbered, StepEntry } from '../histories/history.js';
import { versionOf } from '../histories/rules.js';
import type { History } from './history.js';

export class ReplayTracker {
  isReplaying: boolean;
  /** The steps that had ended before this attempt, and whose results an earlier attempt received. */
  readonly #received = new Set<StepEntry>();
  /** The steps that an earlier attempt began, and that start again. */
  readonly #restarted: ReadonlySet<string>;

  constructor({ workflow, progress }: History, capability: string) {
    // The first write of the workflow's code records its version.
    this.isReplaying = versionOf(workflow, capability) !== undefined;
    const { steps, waits, retries } = progress;
    const { places } = progress.repeats;
    const begun = new Map<string, number>(Object.entries(workflow.doing));
    for (const [name, { at }] of [...waits, ...retries]) begun.set(name, at);
    for (const [name, { beganAt }] of places) begun.set(name, beganAt);
    this.#restarted = new Set(begun.keys());
    // A task is suspended only after its code has received every result. A failed attempt may record results later.
    const hasWaited = retries.size > 0 || [...waits.values()].some((wait) => wait.for !== 'step');
    let ranUntil = hasWaited && places.size === 0 ? Number.POSITIVE_INFINITY : 0;
    for (const at of begun.values()) ranUntil = Math.max(ranUntil, at);
    for (const { at = 0, ms = 0 } of steps.values()) ranUntil = Math.max(ranUntil, at - ms);
    for (const step of steps.values()) if ((step.at ?? 0) <= ranUntil) this.#received.add(step);
  }

  onDelivered(step: Numbered<StepEntry>): void {
    this.isReplaying = this.#received.delete(step);
  }

  onStarted(name: string): void {
    if (!this.#restarted.has(name)) this.isReplaying = false;
  }
}
