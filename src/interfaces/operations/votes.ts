// Operations on votes: open, list and show them, and cast ballots.
import { z } from 'zod';
import { runId } from '../../base/names.js';
import { chronologicalCursor, flag, fromCursor, pageQuery, toCursor } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { requireAccess } from '../../core/permissions.js';
import { ballotSpec, vote, voteSpec } from '../../core/ports/votes/contract.js';
import { toVote } from '../../modules/collaboration/votes/client.js';
import { VoteNotFound } from '../../modules/collaboration/votes/errors.js';
import { isAgent, operation, storeQuery, unlessAgent } from './operation.js';

const stored = gives('Vote', vote);
const params = z.strictObject({ vote_id: runId });
/** Below one minute, since some proxies close connections that are idle for that long. */
const MAX_WAIT_S = 55;

export const openVote = operation({
  id: 'openVote',
  path: 'POST /api/v1/collaboration/votes',
  command: 'vote open',
  role: 'agent',
  summary: 'Open a vote',
  description: 'The vote ends as soon as the remaining ballots cannot change its result, or after `timeout_ms`.',
  input: takes('VoteSpec', voteSpec),
  output: stored,
  answer: 'The vote.',
  creates: { location: '/api/v1/collaboration/votes/{id}', locationMeans: 'The path of the vote.' },
  idempotency: 'Repeating a request with the same key returns the same vote. Keys are scoped to the caller.',
  errors: ['IDEMPOTENCY_CONFLICT'],
  async run(caller, { question, timeout_ms: timeoutMs, ...options }) {
    const { client, actor, idempotencyKey } = caller;
    if (!isAgent(caller)) await requireAccess(client.instance.ports, 'journal', "'vote.open'");
    const opened = await client.votes.open(question, { ...options, timeoutMs, idempotencyKey });
    if (!isAgent(caller)) {
      const { id: object, voters, quorum, threshold } = opened;
      const details = { question, voters, quorum, threshold };
      await client.instance.ports.journal.append({ actor, action: 'vote.open', object, outcome: 'done', details });
    }
    return opened;
  },
});

export const listVotes = storeQuery({
  id: 'listVotes',
  path: 'GET /api/v1/collaboration/votes',
  command: 'vote list',
  role: 'viewer',
  summary: 'List votes, newest first',
  input: z.strictObject({
    open: flag.meta({ description: 'true: only open votes. false: only votes that have ended.' }),
    ...pageQuery,
  }),
  output: page('VotePage', stored),
  answer: 'A page of votes, without their ballots.',
  async run({ votes }, { open, limit, cursor }) {
    const after = fromCursor('votes', chronologicalCursor, cursor);
    const found = await votes.list({ isOpen: open === true, after, limit });
    const last = found.at(-1);
    return {
      items: found
        .filter(({ result }) => open === undefined || open === (result === undefined))
        .map((one) => toVote(one)),
      ...(last !== undefined && found.length === limit
        ? { next: toCursor('votes', { id: last.id, openedAt: last.openedAt }) }
        : {}),
    };
  },
});

export const waitingVotes = operation({
  id: 'waitingVotes',
  path: 'GET /api/v1/collaboration/waiting-votes',
  command: 'vote waiting',
  role: 'agent',
  summary: 'List the open votes that await your ballot, newest first',
  input: z.strictObject({ limit: pageQuery.limit.unwrap().optional().meta({ description: 'Default: all of them.' }) }),
  output: gives('WaitingVotes', z.strictObject({ items: z.array(stored) })),
  answer: 'The votes.',
  run: async ({ client }, { limit }) => ({ items: [...(await client.votes.waiting({ limit }))] }),
});

export const showVote = storeQuery({
  id: 'showVote',
  path: 'GET /api/v1/collaboration/votes/{vote_id}',
  command: 'vote show',
  role: 'viewer',
  summary: 'Show a vote, with its result and ballots once it has ended',
  params,
  output: stored,
  answer: 'The vote.',
  errors: ['VOTE_NOT_FOUND'],
  async run({ votes }, { vote_id: id }) {
    const found = await votes.find(id);
    if (found === undefined) throw VoteNotFound(id);
    return toVote(found, await votes.ballots(found));
  },
});

const voteResult = operation({
  id: 'voteResult',
  path: 'GET /api/v1/collaboration/votes/{vote_id}/result',
  command: 'vote result',
  role: 'viewer',
  summary: 'Wait for the result of a vote',
  params,
  input: z.strictObject({
    wait: z.coerce
      .number()
      .min(0)
      .max(MAX_WAIT_S)
      .default(MAX_WAIT_S)
      .meta({ description: 'How many seconds to wait.' }),
  }),
  output: stored,
  answer: 'The vote. If it has no `decision`, it is still open: repeat the request.',
  errors: ['VOTE_NOT_FOUND', 'CLOSED'],
  async run({ client, signal }, { vote_id: id, wait }) {
    try {
      return await client.votes.result(id, { timeoutMs: wait * 1000, signal });
    } catch (error) {
      if ((error as { code?: unknown }).code !== 'WAIT_TIMEOUT' && signal?.aborted !== true) throw error;
      const found = await client.votes.get(id);
      if (found === undefined) throw VoteNotFound(id);
      return found;
    }
  },
});

export const castBallot = operation({
  id: 'castBallot',
  path: 'POST /api/v1/collaboration/votes/{vote_id}/ballots',
  command: 'vote cast',
  role: 'agent',
  summary: 'Cast your ballot',
  description:
    'The voter is the agent of the credentials, or otherwise the caller as named in the journal. Only the first ballot counts; sending the same ballot again has no effect.',
  params,
  input: takes('Ballot', ballotSpec),
  answer: 'The ballot was counted.',
  errors: ['VOTE_NOT_FOUND', 'NOT_A_VOTER', 'BALLOT_CAST', 'VOTE_OVER'],
  // Omits the choice, which is hidden until the vote has ended.
  changes: unlessAgent(({ vote_id: object }) => ({ action: 'vote.cast', object })),
  run: ({ client }, { vote_id: id, ...ballot }) => client.votes.cast(id, ballot),
});

export const operations = [openVote, listVotes, waitingVotes, showVote, voteResult, castBallot];
