// Reports what fit.ts finds: once per step, in the history, in the task's log and to operators.

import type { StepNames } from '../../../ports/modules.js';
import { WorkflowHeld } from '../../histories/errors.js';
import { type Mismatch, mismatchText } from '../../histories/mismatch.js';
import { encodeNote } from '../../histories/notes.js';
import { reportMismatches } from '../../histories/report-mismatch.js';
import type { History } from '../history.js';
import type { Host } from '../host.js';

/** A step that was added to a loop is behind in every past round. */
const MAX_LINES = 20;

const CONSEQUENCES = {
  behind: 'It runs, and repeats the effect if it was only renamed. Put code for new work under flow.patched()',
  unreached: 'If it is a wait, its outcome is ignored. If it was renamed, its effect is repeated under the new name',
};

/** For the task's log. `before`: how many mismatches the attempt has reported already. */
export const mismatchLines = (
  found: readonly Mismatch[],
  before: number,
  shownStep: StepNames['shownStep'],
): string[] =>
  found
    .slice(0, Math.max(0, MAX_LINES + 1 - before))
    .map((mismatch, index) =>
      before + index < MAX_LINES
        ? `The code has changed: ${mismatchText(mismatch, shownStep)}. ${CONSEQUENCES[mismatch.kind]}.`
        : 'The code has changed in further steps, which are not logged.',
    );

export interface MismatchesDeps {
  readonly host: Host;
  readonly history: History;
  /** Logs even during a replay. */
  readonly warn: (line: string) => void;
  readonly onError: (error: unknown) => void;
}

export class Mismatches {
  readonly #deps: MismatchesDeps;
  #lines = 0;

  constructor(deps: MismatchesDeps) {
    this.#deps = deps;
  }

  report(found: readonly Mismatch[]): void {
    const { host, history, warn, onError } = this.#deps;
    history.append([encodeNote('mismatches', found)]).catch(onError);
    const { shownStep } = host.client.instance.modules.stepNames;
    for (const line of mismatchLines(found, this.#lines, shownStep)) warn(line);
    this.#lines += found.length;
    this.#announce(found, false);
  }

  /**
   * Returns the error that defers a strict workflow. `next`: the recorded step that the code has not reached. `within`:
   * the step around both.
   */
  hold(found: readonly Mismatch[], next: string | undefined, within?: string): Error {
    const { host, history, warn, onError } = this.#deps;
    const { step } = found[0]!;
    const isApproval = history.progress.steps.get(step)?.kind === 'approval';
    const { shownStep } = host.client.instance.modules.stepNames;
    const error = WorkflowHeld(host.capability, shownStep(step), next && shownStep(next), isApproval, within);
    if (history.progress.code.heldAt !== step) {
      history.append([encodeNote('heldAt', step)]).catch(onError);
      warn(error.message);
    }
    this.#announce(found, true);
    return error;
  }

  #announce(found: readonly Mismatch[], isHeld: boolean): void {
    const { id: workflow, capability: workflow_type, client } = this.#deps.host;
    reportMismatches(client.instance, { workflow, workflow_type }, found, isHeld);
  }
}
