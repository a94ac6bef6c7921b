// Redis keys and hashes of votes.
import { defineHash, json, number, text, time } from '../../base/redis/fields.js';
import { key } from '../../base/redis/keys.js';

export const voteKeys = {
  vote: key(
    (id: string) => `vote:${id}`,
    'hash per vote; its question, voters, terms, counts and decision; until its retention is over',
  ),
  ballots: key(
    (id: string) => `ballots:${id}`,
    'hash per vote; voter -> "<ms> <JSON>", their ballot; empty if they have not cast one; with the vote',
  ),
  votes: key('votes', 'zset; "<ms when it was opened> <vote>" for each vote; with the vote'),
  openVotes: key('open-votes', 'zset; the same for open votes'),
  votesDue: key(
    (voter: string) => `votes-due:${voter}`,
    'zset per voter; the same for open votes that wait for their ballot',
  ),
  voteTimes: key('vote-times', 'zset; vote -> ms when it ends; once it is over, when it is deleted'),
  votesDueChannel: key((voter: string) => `vote-opened:${voter}`, 'channel per voter; ids of new votes for them'),
  voteChannel: key('vote-ended', 'channel; ids of votes that are over'),
};

export const VOTE = defineHash('VOTE', {
  question: text('q', 'what is decided'),
  voters: json('v', 'JSON list of who may vote'),
  quorum: text('qu', 'majority, unanimous or threshold'),
  thousandths: number('th', 'for a threshold: the part of the voters who must say yes, in thousandths'),
  opened_by: text('ob', 'who opened it'),
  opened_at: time('o', 'ms when it was opened'),
  closes_at: time('c', 'ms when it ends, if it is not decided earlier'),
  digest: text('g', 'digest of what was asked for, if it was opened with an idempotency key'),
  yes: number('y', 'ballots that say yes'),
  no: number('n', 'ballots that say no'),
  abstain: number('a', 'ballots that abstain'),
  silent: number('s', 'voters without a ballot'),
  decision: text('d', 'approved, rejected or expired; not set while it is open'),
  readers: text('r', 'ids of tasks that have yet to read its result, each between spaces'),
  ended_at: time('e', 'ms when it was over'),
});
