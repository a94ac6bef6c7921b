// Metrics of votes.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter, histogram, LONG } from '../../../base/telemetry/define-metric.js';
import { DECISIONS, QUORUMS } from '../../../core/ports/votes/contract.js';
import type { voteEvents } from './events.js';

export const votesOpened = counter('muster_votes_opened_total', 'Votes that were opened.', { quorum: QUORUMS });
export const votesEnded = counter('muster_votes_ended_total', 'Votes that have ended, by decision.', {
  decision: DECISIONS,
});
export const voteSeconds = histogram('muster_vote_duration_seconds', 'How long votes were open.', LONG);

export const counts: Counts<typeof voteEvents> = {
  'vote.opened': (e, m) => m.add(votesOpened, { quorum: e.quorum }),
  'vote.ended': (e, m) => {
    m.add(votesEnded, { decision: e.decision });
    m.observeMs(voteSeconds, {}, e.duration_ms);
  },
};
