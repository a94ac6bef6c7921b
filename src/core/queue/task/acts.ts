// An act is what a person or program has done to a task, such as an approval, an edit or a replay. The script that applies
// it appends it to the history of the task (history.lua), so it expires, is archived and is erased with the task.

import { clip } from '../../../base/clip.js';
import { redactText } from '../../../base/telemetry/redact.js';
import type { Decision } from '../../journal/decisions.js';
import type { PastAttempt, TaskOutcome } from '../../tasks/contract.js';

/** A changed value of an input, as JSON. It may be truncated, and has no secrets. Absent: the field did not exist. */
export interface ValueChange {
  readonly path: string;
  readonly before?: string | undefined;
  readonly after?: string | undefined;
}

export interface Act {
  readonly act:
    | 'approved'
    | 'refused'
    | 'skipped'
    | 'supplied'
    | 'cancelled'
    | 'reprioritized'
    | 'moved'
    | 'hastened'
    | 'edited'
    | 'replayed'
    | 'discarded'
    | 'paused'
    | 'resumed';
  readonly by?: string | undefined;
  readonly reason?: string | undefined;
  /** The previous and the new priority, capability or agent. */
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  /** The key of a handler's approval. */
  readonly key?: string | undefined;
  readonly changes?: readonly ValueChange[] | undefined;
  /** The number of dead letters that were selected together, if there were several. */
  readonly among?: number | undefined;
  /** For a replay that has stored the task again: the dead letter. */
  readonly letter?: string | undefined;
  /** With `letter`, if that was a refused message: what has happened before the task was stored. */
  readonly refusal?: PastRefusal | undefined;
}

/** Times are in Unix ms. */
export interface PastRefusal {
  readonly at: number;
  readonly error: { readonly code: string; readonly message: string };
  readonly edits: readonly (Pick<Act, 'by' | 'reason' | 'changes'> & { readonly at: number })[];
}

/** A death that a replay, skip or completion has taken back. The record of a task has only its current end. */
interface Death {
  readonly act: 'died';
  readonly outcome: TaskOutcome;
}

/** `at` is in Unix ms. */
export type StoredAct = (Act | Death) & { readonly at: number };

/** Oldest first: the last 20 failed or lost attempts, and the last 100 acts. */
export type TaskLog = readonly (PastAttempt | StoredAct)[];

export const MAX_ACTS = 100;
const MAX_REASON = 1000;

/** The argument of add_act in history.lua. */
export function actArgument(act: Act | undefined): string {
  if (act === undefined) return '';
  return JSON.stringify({ ...act, reason: act.reason && storableText(act.reason) });
}

/** A reason or a message as an act stores it. */
export const storableText = (text: string): string => clip(redactText(text), MAX_REASON);

const DECIDED: Partial<Record<Decision['action'], Act['act']>> = {
  'task.approve': 'approved',
  'task.refuse': 'refused',
  'task.skip': 'skipped',
  'task.complete': 'supplied',
};

export function actOfDecision(decision: Decision | undefined): Act | undefined {
  const act = decision && DECIDED[decision.action];
  if (decision === undefined || act === undefined) return undefined;
  return { act, by: decision.actor, reason: decision.reason };
}
