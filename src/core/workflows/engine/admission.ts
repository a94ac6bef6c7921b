// Decides whether a step that has neither a result nor an open wait starts now. StepRunner applies the decision.
import { runningSince, type Step } from './step.js';

/** In the order in which they are considered. */
const ADMISSIONS = [
  // The code may have changed, so the step may repeat an effect. See changes/code-changes.ts.
  'examine',
  // It waits until the workflow is resumed. See pause.ts.
  'pause',
  // It may be left to another agent. See hand-over.ts.
  'hand-over',
  // A check or rehearsal may answer in its place. See trial.ts.
  'trial',
  'start',
] as const;
export type Admission = (typeof ADMISSIONS)[number];

export interface Circumstances {
  readonly isDoubted: boolean;
  readonly isPaused: boolean;
  /** The agent is stopping, and no running code depends on the step. */
  readonly mayHandOver: boolean;
  readonly isOnTrial: boolean;
}

/** `from`: the first admission to consider. A step that was held back does not return to an earlier one. */
export function decideAdmission(step: Step, circumstances: Circumstances, from: Admission): Admission {
  const { isDoubted, isPaused, mayHandOver, isOnTrial } = circumstances;
  const considers = (admission: Admission): boolean => ADMISSIONS.indexOf(admission) >= ADMISSIONS.indexOf(from);
  const isRunning = runningSince(step) !== undefined;
  const isBookkeeping = step.kind === 'step' && step.isBookkeeping === true;
  if (considers('examine') && isDoubted && !isRunning) return 'examine';
  if (considers('pause') && isPaused && !isRunning) return 'pause';
  if (considers('hand-over') && mayHandOver && !isRunning && !isBookkeeping) return 'hand-over';
  if (considers('trial') && isOnTrial) return 'trial';
  return 'start';
}
