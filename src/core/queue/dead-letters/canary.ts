// The canary of a replay: the first few dead letters, whose outcome decides whether the rest are replayed.

import type { MusterError } from '../../../base/errors/muster-error.js';
import { truncateError } from '../tasks/attempts/dead-letter.js';
import type { TaskOutcome } from '../tasks/contract.js';
import type { DeadLetter } from './contract.js';
import type { LetterDeps } from './find.js';
import { fingerprintOf } from './letter.js';

/** A replayed dead letter. `task`: the task or run to wait for, if any. */
export interface ReplayedLetter {
  readonly letter: DeadLetter;
  readonly task: string | undefined;
}

export interface CanaryResult {
  readonly canary: { readonly completed: number; readonly failed: number; readonly undecided: number };
  readonly stopped?: 'canary';
  readonly why?: string;
}

type End = 'completed' | TaskOutcome;

/** Waits for the outcome of a replayed task or run. For a run, reports only whether it completed. */
export async function waitForEnd(outcomes: LetterDeps['outcomes'], id: string): Promise<End> {
  try {
    return await outcomes.wait(id);
  } catch (error) {
    if ((error as Partial<MusterError>).code !== 'INVALID_INPUT') throw error;
    const { status } = await outcomes.waitForRun(id);
    return status === 'completed' ? 'completed' : { id, status: 'dead', attempt: 0 };
  }
}

/** Stops the replay unless every task completed in time. */
export function judgeCanary(
  ends: readonly { readonly letter: DeadLetter; readonly how: End | 'late' }[],
  timeoutMs: number,
): CanaryResult {
  const canary = { completed: 0, failed: 0, undecided: 0 };
  let why: string | undefined;
  for (const { letter, how } of ends) {
    if (how === 'late') canary.undecided += 1;
    else if (how === 'completed' || how.status === 'completed') canary.completed += 1;
    else {
      canary.failed += 1;
      why ??= failureText(letter, how);
    }
  }
  if (canary.undecided > 0) why ??= `${canary.undecided} of the canary tasks did not finish within ${timeoutMs} ms`;
  return why === undefined ? { canary } : { canary, stopped: 'canary', why };
}

function failureText({ id, fingerprint }: DeadLetter, { status, reason, error }: TaskOutcome): string {
  if (status === 'cancelled') return `${id} was cancelled`;
  if (error === undefined) return `${id} failed again`;
  const isSame = fingerprintOf(reason ?? 'unknown', truncateError(error)) === fingerprint;
  return `${id} failed again with ${isSame ? 'the same' : 'a different'} error: ${error.message}`;
}
