// flow.patched(): whether a change of the code applies at this point of a workflow.
//
// Invariant: a call has the same result in every replay. It is false where an earlier attempt had continued without
// the patch, which stays so because a history only grows. The first call that is true records how many were false.
import { type Numbered, placeOf, type StepEntry } from '../../histories/history.js';
import type { Patch } from '../../histories/notes.js';
import type { Progress } from '../../histories/progress/progress.js';
import type { StoredWorkflow } from '../../histories/store.js';
import { Frontier, type Landmark } from './frontier.js';

export interface PatchesDeps {
  readonly progress: Progress;
  readonly capability: string;
  readonly landmarks: readonly Landmark[];
  readonly doing: StoredWorkflow['doing'];
  /** Appends the marker before any later entry. */
  readonly record: (patch: Patch) => void;
}

/** The steps that show where an earlier attempt has continued, in the order of their places. */
export function patchLandmarks(
  progress: Progress,
  landmarks: readonly Landmark[],
  doing: StoredWorkflow['doing'],
): Landmark[] {
  // Code that was interrupted has no entry. A restore drops it.
  const interrupted = Object.entries(doing).flatMap(([name, beganAt]): Landmark[] =>
    (progress.knows(name) && !progress.retries.has(name)) || beganAt < progress.times.continuedAt
      ? []
      : [{ name, kind: 'step', place: Number.MAX_SAFE_INTEGER, number: Infinity, beganAt, hasResult: false }],
  );
  return [...landmarks, ...interrupted];
}

/** The place that the code has reached when it receives the end of a step. 0: the step does not show that. */
export function placeAfter({ code, repeats }: Progress, step: Numbered<StepEntry>): number {
  if (step.within !== undefined || code.mismatches.get(step.name) === 'behind') return 0;
  return repeats.askedAgain.get(step.name) ?? placeOf(step);
}

/** clients/python/src/muster/_changes.py has the same rule, since a turn would take too long. */
export class Patches {
  readonly #deps: PatchesDeps;
  readonly #frontier: Frontier;
  /** By patch. */
  readonly #calls = new Map<string, number>();
  readonly #applied = new Set<string>();
  #place = 0;

  constructor(deps: PatchesDeps) {
    this.#deps = deps;
    this.#frontier = new Frontier(patchLandmarks(deps.progress, deps.landmarks, deps.doing));
  }

  onAsked(name: string): void {
    this.#frontier.reach(name);
  }

  onDelivered(step: Numbered<StepEntry>): void {
    this.#place = Math.max(this.#place, placeAfter(this.#deps.progress, step));
  }

  applies(name: string): boolean {
    if (this.#applied.has(name)) return true;
    const { progress, capability, record } = this.#deps;
    const skips = this.#calls.get(name) ?? 0;
    this.#calls.set(name, skips + 1);
    const marker = progress.code.patches.find((each) => each.name === name && each.capability === capability);
    if (marker === undefined ? this.#frontier.extendsBeyond(this.#place) : skips < marker.skips) return false;
    if (marker === undefined) record({ name, capability, skips });
    this.#applied.add(name);
    return true;
  }
}
