// Compares the code of a workflow with its history: answers flow.patched(), and reports or holds the steps that do not
// fit.

import type { Cancel } from '../../../../base/time/clock.js';
import { beganAtLevel02 } from '../../../queue/task/rules/level.js';
import type { Numbered, StepEntry } from '../../histories/history.js';
import type { Mismatch } from '../../histories/mismatch.js';
import { encodeNote } from '../../histories/notes.js';
import type { Roles } from '../roles.js';
import type { Trial } from '../trial.js';
import { Fit, type ResumedFit } from './fit.js';
import { landmarksOf } from './frontier.js';
import { Mismatches, type MismatchesDeps } from './mismatches.js';
import { NestedEffects } from './nested-effects.js';
import { Patches } from './patches.js';

export interface ComparisonDeps extends MismatchesDeps {
  readonly isStrict: boolean;
  /** Set in a turn of an HTTP agent, which passes the steps that the code begins to `fit` itself. */
  readonly resumed?: ResumedFit | undefined;
  readonly trial: Trial | undefined;
  readonly roles: Roles;
  /** Keeps the task from being suspended. */
  readonly hold: () => Cancel;
  /** Fails the attempt, whatever the code does. */
  readonly fail: (error: Error) => void;
}

export class Comparison {
  readonly fit: Fit;
  readonly patches: Patches;
  readonly nested: NestedEffects | undefined;
  readonly #deps: ComparisonDeps;
  readonly #mismatches: Mismatches;
  #isHeld = false;

  constructor(deps: ComparisonDeps) {
    this.#deps = deps;
    const { host, history, isStrict, resumed, trial, roles, hold, warn, onError } = deps;
    const { progress, workflow } = history;
    const { capability } = host;
    const landmarks = resumed?.landmarks ?? landmarksOf(progress, capability, workflow.type);
    const known = { progress, landmarks, doing: workflow.doing };
    this.#mismatches = new Mismatches({ host, history, onError, warn });
    // At level 0.2, the code could pass a recorded effect, and the history does not show whether it has.
    const owesEffects = isStrict && !beganAtLevel02(host);
    this.fit = new Fit({
      ...known,
      clock: host.client.instance.ports.clock,
      hold: isStrict || trial !== undefined ? hold : undefined,
      owesEffects,
      resumed,
      roles,
      stallMs: trial?.stallMs,
      onFound: (found, isHeld) => this.#onFound(found, isHeld),
    });
    this.patches = new Patches({
      ...known,
      capability,
      record: (patch) => {
        this.fit.onPatched();
        history.append([encodeNote('patch', patch)]).catch(onError);
      },
    });
    const { instance } = host.client;
    const seesNested = owesEffects && resumed === undefined && trial === undefined;
    this.nested = seesNested ? new NestedEffects(progress, instance.ports.clock, instance.id) : undefined;
  }

  /** A held attempt must leave `doing` as it found it, or the earlier code would not recognize its interrupted steps. */
  get keepsDoing(): boolean {
    return this.#deps.isStrict && (!this.fit.hasCaughtUp || this.#isHeld);
  }

  onAsked(name: string): void {
    if (this.#deps.resumed !== undefined) return;
    this.patches.onAsked(name);
    this.fit.onAsked(name);
  }

  /** The code asks another question under a decided approval. Another decision would run the other branch as well. */
  onAskedAgain({ name, at = 0, number }: Numbered<StepEntry>): void {
    const { isStrict, fail } = this.#deps;
    if (!isStrict) return;
    const acted = this.fit.unreached.find(
      (each) => (each.kind === 'step' || each.kind === 'task') && each.number > number && each.beganAt >= at,
    );
    if (acted === undefined) return;
    this.#isHeld = true;
    fail(this.#mismatches.hold([{ kind: 'behind', step: name }], acted.name));
  }

  /** A library drops a step. It withdraws an open approval only because the code can no longer make that call. */
  onDropped(name: string): void {
    this.onAsked(name);
    if (this.#deps.history.progress.waits.get(name)?.for === 'approval')
      this.#onFound([{ kind: 'unreached', step: name }], false);
  }

  /** Whether admit() would do more than start the step. */
  doubts(name: string): boolean {
    return this.#deps.resumed === undefined ? this.fit.doubts(name) : this.fit.holds(name);
  }

  /** Calls `start` when a step that has not ended may start. */
  admit(name: string, start: () => void): void {
    if (this.#deps.resumed === undefined) this.fit.admit(name, start);
    else this.fit.readmit(name, start);
  }

  /** admit() for a step inside another. `abandon`: the step around it will not continue in this attempt. */
  admitNested(name: string, within: string, start: () => void, abandon: () => void): void {
    if (this.nested === undefined) return void start();
    this.nested.admit(name, within, start, (unreached) => {
      abandon();
      if (!this.#deps.host.signal.aborted)
        this.#deps.fail(this.#mismatches.hold([{ kind: 'behind', step: name }], unreached, within));
    });
  }

  onDelivered(step: Numbered<StepEntry>): void {
    this.patches.onDelivered(step);
    this.fit.onDelivered(step);
  }

  #onFound(found: readonly Mismatch[], isHeld: boolean): void {
    const { history, isStrict, trial, fail } = this.#deps;
    this.#isHeld ||= isHeld;
    if (trial !== undefined) trial.onMismatches(found, isStrict);
    else if (isHeld) fail(this.#mismatches.hold(found, (this.fit.next() ?? this.fit.missed())?.name));
    else {
      // A repeated turn finds them again.
      const fresh = found.filter(({ step }) => !history.progress.code.mismatches.has(step));
      if (fresh.length > 0) this.#mismatches.report(fresh);
    }
  }
}
