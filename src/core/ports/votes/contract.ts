// Schemas of votes: the question, the voters and the decision. schemas/vote.json is generated from this file.

import { z } from 'zod';
import { identity, MAX_PARTICIPANTS, runId } from '../../../base/names.js';
import type { Duration } from '../../../base/time/temporal.js';
import { untrusted } from '../../queue/task/untrusted/contract.js';

export const MAX_QUESTION = 4000;
export const QUORUMS = ['majority', 'unanimous', 'threshold'] as const;
export const CHOICES = ['yes', 'no', 'abstain'] as const;
export const DECISIONS = ['approved', 'rejected', 'expired'] as const;
export type Quorum = (typeof QUORUMS)[number];
export type Choice = (typeof CHOICES)[number];
export type Decision = (typeof DECISIONS)[number];

/** Converts a threshold to an integer, to avoid floating-point error: 0.07 * 100 is 7.000000000000001. */
export const toThousandths = (threshold: number): number => Math.round(threshold * 1000);

const voters = z
  .array(identity)
  .min(1)
  .max(MAX_PARTICIPANTS)
  .refine((all) => new Set(all).size === all.length, { error: 'a voter is listed twice' })
  .meta({ description: 'The voters: agent ids, or names as they appear in the journal. Fixed once the vote is open.' });
const threshold = z
  .number()
  .gt(0)
  .max(1)
  .refine((part) => Math.abs(toThousandths(part) / 1000 - part) < 1e-9, { error: 'use at most three decimals' })
  .meta({ description: 'For the quorum `threshold`: the fraction of voters that must vote yes, such as 0.7.' });

/** The input for opening a vote. */
export const voteSpec = z
  .strictObject({
    question: z.string().trim().min(1).max(MAX_QUESTION).meta({ description: 'The question to decide.' }),
    voters: voters.optional().meta({
      description:
        "Agent ids, or names as in the journal. Default: the session's participants, or else all live agents.",
    }),
    session: runId.optional().meta({ description: 'Without `voters`: the session whose participants vote.' }),
    quorum: z.enum(QUORUMS).default('majority').meta({
      description:
        'How many voters must vote yes. majority: more than half; unanimous: all; threshold: the fraction in `threshold`. Abstentions are not counted.',
    }),
    threshold: threshold.optional(),
    timeout_ms: z
      .int()
      .min(1)
      .max(2_592_000_000)
      .default(300_000)
      .meta({ description: 'The maximum time that the vote stays open, in ms. Default: 5 minutes.' }),
  })
  .refine(({ quorum, threshold: part }) => part === undefined || quorum === 'threshold', {
    path: ['threshold'],
    error: "it applies only to the quorum 'threshold'",
  });

export const ballotSpec = z.strictObject({
  /** The voter's answer. */
  choice: z.enum(CHOICES),
  confidence: z.number().min(0).max(1).optional().meta({ description: 'The confidence of the voter, from 0 to 1.' }),
  reason: z.string().max(4000).optional().meta({ description: 'The reason for the choice.' }),
});
export type BallotSpec = z.infer<typeof ballotSpec>;

const ballot = z.strictObject({ voter: identity, ...ballotSpec.shape, at: z.string() });
const count = z.int().min(0).optional();

/** A vote as the API and CLI return it. */
export const vote = z.strictObject({
  /** The id of the vote. */
  id: runId,
  /** What the voters decide. */
  question: z.string(),
  /** The session that it was opened for. */
  session: runId.optional(),
  /** The agents and people that may vote. */
  voters: z.array(identity),
  /** How many voters must vote yes. */
  quorum: z.enum(QUORUMS),
  /** For the quorum 'threshold': the fraction that must vote yes. */
  threshold: z.number().optional(),
  /** Who opened it. */
  opened_by: identity,
  /** When it was opened. */
  opened_at: z.string(),
  closes_at: z.string().meta({ description: 'When the vote ends, unless it is decided earlier.' }),
  decision: z.enum(DECISIONS).optional().meta({
    description:
      'Absent while the vote is open. approved: the quorum voted yes. rejected: the quorum could no longer be reached. expired: the vote timed out undecided, which is not an approval.',
  }),
  action: z.string().optional().meta({ description: 'The `action` of the proposal, if the vote has approved it.' }),
  /** When it ended. */
  ended_at: z.string().optional(),
  yes: count.meta({ description: 'The number of yes ballots. All counts are absent while the vote is open.' }),
  /** The number of no ballots. */
  no: count,
  /** The number of abstentions. */
  abstain: count,
  silent: count.meta({ description: 'How many voters cast no ballot.' }),
  ballots: z
    .array(ballot)
    .optional()
    .meta({ description: 'In voter order. Absent in lists, and while the vote is open.' }),
  tenant: z.string().optional().meta({ description: 'The tenant of the work that it belongs to.' }),
  untrusted: untrusted.optional(),
});
export type Vote = z.infer<typeof vote>;

export interface VoteOptions {
  /**
   * The voters: agent ids, or the names of people and programs as they appear in the journal. At most 100, and fixed
   * once the vote is open. Default: the participants of `session`, or else all live agents.
   */
  readonly voters?: readonly string[] | undefined;
  /** Without `voters`: the session whose participants vote, unless they are offline. */
  readonly session?: string | undefined;
  /** How many voters must vote yes: 'majority' (default), 'unanimous' or 'threshold'. Abstentions are not counted. */
  readonly quorum?: Quorum;
  /**
   * For the quorum 'threshold': the fraction of voters that must vote yes, with at most three decimals. Default: 0.7.
   */
  readonly threshold?: number;
  /** The maximum time that the vote stays open. Default: 5 minutes. */
  readonly timeoutMs?: Duration;
  /** Opening a vote again with the same key returns the original vote. */
  readonly idempotencyKey?: string;
}
