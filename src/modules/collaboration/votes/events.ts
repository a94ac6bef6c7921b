// Events of votes. No event reveals a voter's ballot before the vote has ended.
import { event } from '../../../base/telemetry/define-event.js';
import type { Decision, Quorum } from '../../../core/ports/votes/contract.js';

export const voteEvents = {
  /** A vote was opened. See docs/guides/collaboration.md. */
  'vote.opened': event<{
    readonly vote: string;
    readonly voters: readonly string[];
    readonly quorum: Quorum;
    readonly closes_at: string;
    /** The task whose handler opened it. */
    readonly task?: string;
  }>({
    level: 'info',
    message: (e) => `vote ${e.vote} opened for ${e.voters.length} voters`,
  }),
  /** The vote ended. */
  'vote.ended': event<{
    readonly vote: string;
    readonly decision: Decision;
    readonly yes: number;
    readonly no: number;
    readonly abstain: number;
    readonly silent: number;
    readonly duration_ms: number;
  }>({
    level: 'info',
    message: (e) =>
      `vote ${e.vote} ${e.decision}: ${e.yes} yes, ${e.no} no, ${e.abstain} abstained, ${e.silent} silent`,
  }),
};
