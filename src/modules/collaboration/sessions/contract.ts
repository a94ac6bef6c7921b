// Schemas of sessions: the findings, questions and proposed actions of a shared investigation.

import { z } from 'zod';
import { json } from '../../../base/json/value.js';
import { RUN_PATTERN, show } from '../../../base/names.js';
import { untrusted } from '../../../core/queue/task/untrusted/contract.js';

export const MAX_EVIDENCE = 10;
/** The maximum JSON size of a session's context, and of each finding or action. */
export const MAX_BYTES = 65_536;
/** The maximum page size. */
export const MAX_READ = 100;
/** Equal to the maximum number of findings in a session. */
export const MAX_RIGHT = 100_000;
const MAX_CLAIM_S = 86_400;

export const CATEGORIES = ['observation', 'hypothesis', 'conclusion'] as const;
export type Category = (typeof CATEGORIES)[number];
export const category = z.enum(CATEGORIES).meta({
  description: 'observation: an observed fact. hypothesis: a possible cause, to be tested. conclusion: an inference.',
});

export const sessionId = z
  .string()
  .regex(RUN_PATTERN, {
    error: (issue) =>
      `${show(issue.input)} is not a session id: use letters, digits, '-' and '_', at most 64 characters`,
  })
  .meta({ description: 'The id of the session.' });
/** Findings and actions are numbered from 1 in each session. */
export const entryId = z.string().regex(/^[1-9]\d{0,9}$/, {
  error: (issue) => `${show(issue.input)} is not the id of a finding or an action, which is a number`,
});
/** A cursor: the id after which to continue reading. */
export const place = z.string().regex(/^\d{1,10}$/, { error: 'it is not the `next` cursor of an earlier response' });

export const topic = z.string().min(1).max(500).meta({ description: 'The subject of the investigation.' });
export const question = z
  .string()
  .trim()
  .min(1)
  .max(500)
  .meta({ description: "The question, such as 'errors by route'. Case and extra whitespace are ignored." });
export const context = z
  .record(z.string(), json)
  .meta({ description: 'Data shared with all participants, as a JSON object of at most 64 KiB.' });
export const claimSeconds = z
  .number()
  .positive()
  .max(MAX_CLAIM_S)
  .default(600)
  .meta({ description: 'How long the question stays claimed without an answer.' });

export const evidence = z.strictObject({
  source: z.string().min(1).max(500).meta({ description: 'The origin of the evidence: a system, a file or a URL.' }),
  query: z.string().max(4000).optional().meta({ description: 'The query sent to the source.' }),
  result: json.optional().meta({ description: 'The result of the query, or its relevant part.' }),
});
const evidenceList = z.array(evidence).max(MAX_EVIDENCE);
const content = z.string().min(1).max(10_000).meta({ description: 'A description of the finding.' });
const confidence = z.number().min(0).max(1).meta({ description: 'From 0 to 1.' });

/** A finding as an agent reports it. */
export const newFinding = z.strictObject({
  category,
  content,
  confidence: confidence
    .optional()
    .meta({ description: "From 0 to 1. Without it, the finding does not count in the session's." }),
  evidence: evidenceList.default([]).meta({ description: 'At most 10 items. More evidence gives it more weight.' }),
  answers: question.optional().meta({ description: 'The question that it answers, as it was claimed.' }),
});
export type NewFinding = z.input<typeof newFinding>;

/** The test of a hypothesis. It is stored as a finding with the category conclusion. */
export const newTest = z.strictObject({
  holds: z.boolean().meta({ description: 'Whether the hypothesis turned out to be true.' }),
  content,
  confidence,
  evidence: evidenceList.min(1).meta({ description: '1 to 10 items.' }),
});
export type NewTest = z.input<typeof newTest>;

/** A stored finding. */
export const finding = z.strictObject({
  /** The id of the finding in its session. */
  id: entryId,
  /** When it was reported. */
  at: z.string(),
  by: z.string().meta({ description: 'The agent or client that reported it.' }),
  category,
  /** What was found. */
  content: z.string(),
  /** The reporter's confidence, from 0 to 1. */
  confidence: z.number().optional(),
  /** What supports it. */
  evidence: z.array(evidence),
  /** The question that it answers. */
  answers: z.string().optional(),
  tests: entryId.optional().meta({ description: 'The hypothesis that it confirms or refutes.' }),
  holds: z.boolean().optional().meta({ description: 'With `tests`: whether the hypothesis is true.' }),
  status: z
    .enum(['proposed', 'validated', 'refuted'])
    .optional()
    .meta({ description: 'For a hypothesis, the result of its latest test.' }),
});
export type Finding = z.infer<typeof finding>;

export const ACTION_TYPES = ['query', 'modify', 'notify', 'escalate'] as const;
export type ActionType = (typeof ACTION_TYPES)[number];
/** The types of actions that need approval, unless the session has its own policy. propose.lua has the same default. */
export const DEFAULT_POLICY: readonly ActionType[] = ['modify', 'notify', 'escalate'];
export const policy = z.array(z.enum(ACTION_TYPES)).max(ACTION_TYPES.length).meta({
  description:
    'The types of actions that need approval. Default: all but `query`. An agent can add that, but omit none.',
});
export const ACTION_STATUSES = ['proposed', 'approved', 'rejected', 'completed', 'failed'] as const;
export type ActionStatus = (typeof ACTION_STATUSES)[number];

/** An action as an agent proposes it. */
export const newAction = z.strictObject({
  type: z.enum(ACTION_TYPES).meta({ description: 'What it does to the target.' }),
  target: z.string().min(1).max(500).meta({ description: 'The system, service or person that it concerns.' }),
  /** The details of the action. */
  parameters: z.record(z.string(), json).default({}),
  requires_approval: z
    .boolean()
    .optional()
    .meta({ description: 'true: ask for approval although the session does not require it. false has no effect.' }),
  ask_again: z.boolean().optional().meta({
    description: 'true: if the same action was rejected, ask for a new decision instead of returning the rejection.',
  }),
});
export type NewAction = z.input<typeof newAction>;

/** A stored action. */
export const action = z.strictObject({
  /** The id of the action in its session. */
  id: entryId,
  /** When it was proposed. */
  at: z.string(),
  /** The agent or client that proposed it. */
  by: z.string(),
  task: z.string().optional().meta({ description: 'The task whose handler proposed it.' }),
  /** The kind of action, which decides whether it needs approval. */
  type: z.enum(ACTION_TYPES),
  /** What it acts on. */
  target: z.string(),
  /** The details of the action. */
  parameters: z.record(z.string(), json),
  /** Whether it needed approval when it was proposed. */
  requires_approval: z.boolean(),
  status: z.enum(ACTION_STATUSES).meta({
    description: 'proposed: awaiting approval. approved: may be carried out. rejected, completed and failed are final.',
  }),
  decided_by: z.string().optional().meta({ description: 'Who approved or rejected it.' }),
  reason: z.string().optional().meta({ description: 'Why it was rejected.' }),
  ended_by: z.string().optional().meta({ description: 'Who carried it out.' }),
  /** The result that finish() reported. */
  result: json.optional(),
  /** The failure that finish() reported. */
  error: z.string().optional(),
});
export type Action = z.infer<typeof action>;

export const reason = z.string().min(1).max(2000).meta({ description: 'The reason.' });
/** The outcome of an action. */
export const actionEnd = z.strictObject({
  result: json.optional().meta({ description: 'The result of the action.' }),
  error: z
    .string()
    .min(1)
    .max(2000)
    .optional()
    .meta({ description: 'Why it failed. Without it, the action is completed.' }),
});

const readLimit = z.coerce
  .number()
  .int()
  .min(1)
  .max(MAX_READ)
  .default(50)
  .meta({ description: 'The maximum number of items to return.' });
const after = place.default('0');
export const actionQuery = z.strictObject({ after, limit: readLimit });
export const findingQuery = z.strictObject({ after, limit: readLimit, category: category.optional() });

export const outcome = z.string().min(1).max(10_000).meta({ description: 'The result of the investigation.' });

export const completion = z.strictObject({
  outcome,
  right: z.array(entryId).max(MAX_RIGHT).optional().meta({
    description:
      'The ids of the correct findings. If given, all findings of the session are graded and count toward the expertise of their authors.',
  }),
});

const summary = {
  id: sessionId,
  /** The subject of the investigation. */
  topic: z.string(),
  /** Whether complete() has been called. */
  state: z.enum(['open', 'completed']),
  /** Who started it. */
  started_by: z.string(),
  /** When it was started. */
  started_at: z.string(),
  changed_at: z.string().meta({ description: 'The time of the last change, from which the retention period runs.' }),
  findings: z.int().meta({ description: 'The number of findings.' }),
  /** The number of proposed actions. */
  actions: z.int(),
  untrusted: untrusted.optional(),
};
export const sessionSummary = z.strictObject(summary);
export type SessionSummary = z.infer<typeof sessionSummary>;

export const participant = z.strictObject({
  name: z.string().meta({ description: 'The id of an agent, or the name of a client.' }),
  joined_at: z.string(),
  is_agent: z.literal(true).optional().meta({ description: 'Set if it was a registered agent when it joined.' }),
  focus: z.string().optional().meta({ description: 'The aspect that the participant is investigating.' }),
});

export const claimed = z.strictObject({
  /** The question, as it was claimed. */
  question: z.string(),
  /** The participant that claimed it. */
  by: z.string(),
  until: z.string().optional().meta({ description: 'When the claim expires if the question is still unanswered.' }),
  finding: entryId.optional().meta({ description: 'The finding that answers it.' }),
});
export type Claimed = z.infer<typeof claimed>;

export const session = z.strictObject({
  ...summary,
  context,
  version: z.int().meta({ description: 'The version of the context, incremented by each update.' }),
  confidence: z
    .number()
    .meta({ description: 'The mean confidence of the findings, weighted by expertise and evidence; 0 without any.' }),
  require_approval: policy
    .optional()
    .meta({ description: 'The types of actions that need approval. Default: all but `query`.' }),
  /** The agents and clients that take part. */
  participants: z.array(participant),
  questions: z.array(claimed).meta({ description: 'Up to 100 questions that are claimed and not yet answered.' }),
  /** The outcome that complete() recorded. */
  outcome: z.string().optional(),
  /** Who completed it. */
  completed_by: z.string().optional(),
  /** When it was completed. */
  completed_at: z.string().optional(),
});
export type SessionRecord = z.infer<typeof session>;
