// `muster vote open|cast|list|waiting|show|result`: questions that several agents or people decide.

import { redactPayload } from '../../../../base/telemetry/redact.js';
import type { Vote } from '../../../../core/ports/votes/contract.js';
import { checked } from '../../../operations/operation.js';
import { castBallot, listVotes, openVote, showVote, waitingVotes } from '../../../operations/votes.js';
import { readDuration } from '../../input/option-values.js';
import { type Output, paint, pairs, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { NO_FIELD } from '../../program/operation-input.js';
import { performs } from '../../program/performs.js';
import { withClient } from '../../runtime/connections.js';

export const voteOpen = performs(
  openVote,
  async ({ output, answer: vote, options, client }) => {
    if (options.wait !== true) return output.result(vote, () => vote.id);
    output.note(`${vote.id} is open until ${vote.closes_at}`);
    return showResult(output, await client.votes.result(vote));
  },
  { readers: { voter: 'voters', wait: NO_FIELD }, startsWork: true },
);

export const voteCast = performs(castBallot, ({ output, given: { vote_id: vote, choice }, client }) =>
  output.result({ vote, voter: client.identity, choice }, () => `${client.identity}: ${choice}`),
);

export const voteList = performs(listVotes, ({ output, answer }) => list(output, answer.items));

export const voteWaiting = performs(waitingVotes, ({ output, answer }) => list(output, answer.items));

export const voteShow = performs(showVote, ({ output, answer }) => show(output, answer));

export async function voteResult(output: Output, words: Args, options: Options): Promise<number> {
  const { vote_id: id } = checked(showVote, { vote_id: words[0] }, 'The vote');
  const timeout = text(options, 'waitTimeout');
  const wait = timeout === undefined ? {} : { timeoutMs: readDuration(timeout, '--wait-timeout') };
  return withClient(async (client) => showResult(output, await client.votes.result(id, wait)));
}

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
function showResult(output: Output, vote: Vote): number {
  show(output, vote);
  return vote.decision === 'approved' ? EXITS.ok.code : EXITS.failed.code;
}

function show(output: Output, stored: Vote): void {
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
}

/** Line breaks would corrupt the table. --json preserves them. */
const oneLine = (text: string): string => text.replace(/\s*\n\s*/g, ' ');

function stateOf({ decision }: Vote): string {
  if (decision === undefined) return paint.cyan('open');
  return decision === 'approved' ? paint.green(decision) : paint.yellow(decision);
}
