// The terms and counts by which cast.lua decides a vote.

import { objectInText } from '../../../base/wire/values.js';
import type { Choice, Quorum } from '../../../core/ports/votes/contract.js';

export interface Terms {
  readonly quorum: Quorum;
  /** For the quorum 'threshold': the fraction of voters that must vote yes, in thousandths. */
  readonly thousandths?: number;
}

/** `silent`: voters without a ballot. */
export type Counts = Readonly<Record<Choice | 'silent', number>>;

/** The `action` of a question that is a proposal, as JSON. */
export function proposedAction(question: string): string | undefined {
  const action = objectInText(question)?.action;
  return typeof action === 'string' ? action : undefined;
}
