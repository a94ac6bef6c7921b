// Errors of votes.
import { defineError } from '../../../base/errors/muster-error.js';

export const VoteNotFound = defineError(
  'VOTE_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) =>
    `Vote '${id}' was not found. It was never opened, or its retention period has ended. Run 'muster vote list' to list votes.`,
);
export const NotAVoter = defineError(
  'NOT_A_VOTER',
  { status: 403, retryable: false },
  (who: string, id: string) =>
    `'${who}' is not among the voters of '${id}', which were fixed when the vote was opened. The ballot was not counted; open another vote that includes '${who}'.`,
);
export const VoteOver = defineError(
  'VOTE_OVER',
  { status: 409, retryable: false },
  (id: string) =>
    `Vote '${id}' has ended, so this ballot was not counted. Run 'muster vote show ${id}' to see the result.`,
);
export const BallotCast = defineError(
  'BALLOT_CAST',
  { status: 409, retryable: false },
  (who: string, id: string) =>
    `'${who}' has already cast a different ballot in '${id}'. The first ballot counts and cannot be changed; open another vote if it was a mistake.`,
);
