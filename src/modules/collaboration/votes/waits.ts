// Lets a step wait for a vote.
import type { VoteWaits } from '../../../core/ports/modules.js';
import { findVote } from './client.js';
import { VoteNotFound } from './errors.js';
import type { VoteStore } from './redis-store.js';

export const voteWaits = (votes: VoteStore): VoteWaits => ({
  openedAt: async (id) => (await votes.find(id))?.openedAt,
  read: (id) => findVote(votes, id),
  notFound: (id) => VoteNotFound(id),
  onEnded: (listener) => votes.onEnded(listener),
  keep: (id, reader, isNeeded) => votes.keep(id, reader, isNeeded),
});
