// Redis keys and hashes of votes.
import { defineHash, json, number, text, time } from '../../../base/redis/fields.js';
import { type KeysOf, key } from '../../../base/redis/keys.js';

export const voteKeys = {
  vote: key(
    (id: string) => `vote:${id}`,
    'hash per vote; its question, voters, terms, counts and decision; kept for the retention period',
  ),
  ballots: key(
    (id: string) => `ballots:${id}`,
    'hash per vote; voter -> ballot as "<ms> <JSON>", or empty if not cast yet; deleted with the vote',
  ),
  votes: key('votes', 'zset; "<ms when it was opened> <vote>" for each vote; removed with the vote'),
  openVotes: key('open-votes', 'zset; open votes, with members as in the vote index'),
  votesDue: key(
    (voter: string) => `votes-due:${voter}`,
    'zset per voter; open votes that await a ballot, with members as in the vote index',
  ),
  voteTimes: key(
    'vote-times',
    'zset; vote -> ms when it ends; once it has ended, when a manager checks whether to delete it',
  ),
  votesDueChannel: key((voter: string) => `vote-opened:${voter}`, 'channel per voter; ids of new votes'),
  voteChannel: key('vote-ended', 'channel; ids of votes that have ended'),
};

export type VoteKeys = KeysOf<typeof voteKeys>;

export const VOTE = defineHash('VOTE', {
  question: text('q', 'the question'),
  tenant: text('tn', 'the tenant of the task that opened it'),
  session: text('se', 'the session that it was opened for'),
  voters: json('v', 'JSON list of the voters'),
  quorum: text('qu', 'majority, unanimous or threshold'),
  thousandths: number('th', 'for a threshold: the fraction of voters that must vote yes, in thousandths'),
  opened_by: text('ob', 'who opened it'),
  opened_at: time('o', 'ms when it was opened'),
  closes_at: time('c', 'ms when it ends, if it is not decided earlier'),
  digest: text('g', 'digest of the request, if it was opened with an idempotency key'),
  untrusted: json('ut', 'JSON of the mark, if untrusted work opened it'),
  untrusted_ballot: json('ub', 'JSON of the mark of the first ballot that untrusted work cast'),
  yes: number('y', 'number of yes ballots'),
  no: number('n', 'number of no ballots'),
  abstain: number('a', 'number of abstentions'),
  silent: number('s', 'voters without a ballot'),
  decision: text('d', 'approved, rejected or expired; not set while it is open'),
  readers: text('r', 'ids of tasks that have yet to read its result, each surrounded by spaces'),
  ended_at: time('e', 'ms when it ended'),
});
