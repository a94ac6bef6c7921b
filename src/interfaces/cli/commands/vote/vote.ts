// `muster vote open|cast|list|waiting|show|result`: questions that several agents or people decide.

import { redactPayload } from '../../../../base/telemetry/redact.js';
import type { Vote } from '../../../../core/ports/votes/contract.js';
import { checked, perform } from '../../../operations/operation.js';
import { castBallot, listVotes, openVote, showVote } from '../../../operations/votes.js';
import { readCount, readDuration } from '../../input/option-values.js';
import { type Output, paint, pairs, table } from '../../output/output.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { cliCaller, invoke } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { withStartingClient } from '../../runtime/starting.js';

export async function voteOpen(output: Output, words: Args, options: Options): Promise<number> {
  // Validate before connecting, so that invalid options fail immediately.
  const given = checked(
    openVote,
    {
      question: words[0],
      voters: options.voter,
      session: text(options, 'session'),
      quorum: text(options, 'quorum'),
      threshold: optional(options, 'threshold', asNumber),
      timeout_ms: optional(options, 'timeout', readDuration),
    },
    'The vote',
  );
  return withStartingClient(options, async (client) => {
    const caller = cliCaller(client, text(options, 'idempotencyKey'));
    const vote = await perform(openVote, caller, given);
    if (options.wait !== true) {
      output.result(vote, () => vote.id);
      return EXITS.ok.code;
    }
    output.note(`${vote.id} is open until ${vote.closes_at}`);
    return show(output, await client.votes.result(vote));
  });
}

export async function voteCast(output: Output, [id, choice]: Args, options: Options): Promise<void> {
  const ballot = { choice, confidence: optional(options, 'confidence', asNumber), reason: text(options, 'reason') };
  const given = checked(castBallot, { vote_id: id, ...ballot }, 'The ballot');
  return withClient(async (client) => {
    await perform(castBallot, cliCaller(client), given);
    output.result({ vote: id, voter: client.identity, choice }, () => `${client.identity}: ${choice}`);
  });
}

export async function voteList(output: Output, _: Args, options: Options): Promise<void> {
  const limit = readCount(text(options, 'limit') ?? '50', '--limit', 1000);
  const { items } = await invoke(listVotes, { open: options.open === true || undefined, limit });
  list(output, items);
}

export async function voteWaiting(output: Output): Promise<void> {
  return withClient(async (client) => {
    list(output, await client.votes.waiting());
  });
}

export async function voteShow(output: Output, words: Args): Promise<void> {
  const given = checked(showVote, { vote_id: words[0] }, 'The vote');
  show(output, await invoke(showVote, given));
}

export async function voteResult(output: Output, words: Args, options: Options): Promise<number> {
  const { vote_id: id } = checked(showVote, { vote_id: words[0] }, 'The vote');
  const timeout = text(options, 'waitTimeout');
  const wait = timeout === undefined ? {} : { timeoutMs: readDuration(timeout, '--wait-timeout') };
  return withClient(async (client) => show(output, await client.votes.result(id, wait)));
}

/** A non-numeric string is passed through for the schema to reject. */
const asNumber = (typed: string): unknown => (/^\d*\.?\d+$/.test(typed) ? Number(typed) : typed);

function list(output: Output, all: readonly Vote[]): void {
  output.redactedResult(all, (votes) =>
    votes.length === 0
      ? "No votes; 'muster vote open' opens one."
      : table(
          ['vote', 'state', 'ends', 'question'],
          votes.map((vote) => [vote.id, stateOf(vote), vote.ended_at ?? vote.closes_at, oneLine(vote.question)]),
        ),
  );
}

/** Prints the vote, and returns the exit code for its result. */
function show(output: Output, stored: Vote): number {
  const vote = redactPayload(stored) as Vote;
  const { yes, no, abstain, silent, ballots = [] } = vote;
  const counts = `${yes} yes, ${no} no, ${abstain} abstained, ${silent} silent`;
  output.result(vote, () => [
    ...pairs([
      ['vote', paint.bold(vote.id)],
      ['question', oneLine(vote.question)],
      ['state', stateOf(vote)],
      ['ballots', vote.decision === undefined ? 'hidden until the vote closes' : counts],
      ['voters', vote.voters.join(', ')],
      ['quorum', vote.threshold === undefined ? vote.quorum : `${vote.quorum} ${vote.threshold}`],
      ['opened', `${vote.opened_at} by ${vote.opened_by}`],
      ['ends', vote.decision === undefined ? vote.closes_at : undefined],
      ['ended', vote.ended_at],
    ]),
    ...(ballots.length === 0
      ? []
      : table(
          ['voter', 'choice', 'confidence', 'reason'],
          ballots.map(({ voter, choice, confidence, reason }) => [
            voter,
            choice,
            String(confidence ?? '-'),
            oneLine(reason ?? '-'),
          ]),
        )),
  ]);
  return vote.decision === 'approved' ? EXITS.ok.code : EXITS.failed.code;
}

/** Line breaks would corrupt the table. --json preserves them. */
const oneLine = (text: string): string => text.replace(/\s*\n\s*/g, ' ');

function stateOf({ decision }: Vote): string {
  if (decision === undefined) return paint.cyan('open');
  return decision === 'approved' ? paint.green(decision) : paint.yellow(decision);
}
