// How votes are decided. cast.lua implements the same rules.

import { objectInText } from '../../../base/wire/values.js';
import type { Choice, Decision, Quorum } from '../../../core/ports/votes/contract.js';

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

/** How many of the non-abstaining voters must vote yes. At least one. */
export function neededYes({ quorum, thousandths = 1000 }: Terms, voting: number): number {
  const needed =
    quorum === 'majority'
      ? Math.floor(voting / 2) + 1
      : quorum === 'unanimous'
        ? voting
        : Math.ceil((thousandths * voting) / 1000);
  return Math.max(1, needed);
}

/**
 * Returns the decision once the remaining ballots cannot change it, and undefined until then. A missing ballot is not a
 * yes. An abstention only lowers the number of yes ballots needed, so an approval is final, and it never helps more
 * than a yes would, so a rejection is final too.
 */
export function decide(
  terms: Terms,
  { yes, no, silent }: Omit<Counts, 'abstain'>,
): Exclude<Decision, 'expired'> | undefined {
  const needed = neededYes(terms, yes + no + silent);
  if (yes >= needed) return 'approved';
  return yes + silent < needed ? 'rejected' : undefined;
}
