// Schemas of patterns: multi-agent workflows defined in YAML. schemas/pattern.json is generated from this file.
import { z } from 'zod';
import { json } from '../../../base/json/value.js';
import { name } from '../../../base/names.js';
import { priorityInput } from '../../../base/priority.js';

/** The strategies for merging several results into one. */
export const MERGES = ['combine', 'union', 'intersection', 'majority'] as const;
export type Merge = (typeof MERGES)[number];

const expression = z.string().min(1).max(1000);
/**
 * Trimmed, since a YAML block scalar ends with a newline, and a template keeps its type only if it is the whole string.
 */
const condition = z.string().trim().min(1).max(1000);
const duration = z.int().min(1).max(2_592_000_000);

/** The kinds of steps. Each step has exactly one of these fields. */
export const KINDS = ['task', 'approval', 'vote', 'session', 'merge', 'gate', 'value', 'repeat'] as const;

const common = {
  after: z.array(name).max(100).optional().meta({
    description: 'The steps that must finish first. Default: the previous step. With [], the step starts immediately.',
  }),
  when: condition.optional().meta({ description: 'If false, the step is skipped and its result is null.' }),
  task: expression
    .optional()
    .meta({ description: 'The capability of a task to submit. The step returns the result of the task.' }),
  input: json.optional().meta({ description: 'The input of the task.' }),
  each: expression.optional().meta({
    description:
      'A list. The step submits one task per item, and returns the list of their results. Templates can read `item` and `index`.',
  }),
  agent: expression.optional().meta({ description: 'The only agent that may run the task.' }),
  priority: priorityInput.optional(),
  timeout_ms: duration.optional().meta({ description: 'The timeout of a task attempt, an approval or a vote.' }),
  deadline_ms: duration.optional().meta({
    description: 'The tasks fail unless they finish within this time, including time in the queue and retries.',
  }),
  on_failure: z.enum(['fail', 'continue', 'as_null']).optional().meta({
    description:
      'continue: the result of a failed task is null, or is omitted from a list. as_null: the result is null, even in a list. Default: the pattern fails.',
  }),
  approval: expression.optional().meta({ description: 'The question for the approver. The result is true or false.' }),
  vote: expression.optional().meta({ description: 'The question to vote on. The result is the vote.' }),
  voters: z.union([expression, z.array(expression).min(1).max(100)]).optional(),
  quorum: z.enum(['majority', 'unanimous', 'threshold']).optional(),
  threshold: z.number().gt(0).max(1).optional(),
  session: expression.optional().meta({
    description: 'The topic of a session, in which agents share their findings. The result has its `session_id`.',
  }),
  merge: z.enum(MERGES).optional().meta({ description: 'How to merge the results in `of` into one.' }),
  of: json.optional().meta({ description: 'A list of results.' }),
  gate: z.record(name, condition).optional().meta({
    description:
      'Named conditions that must hold before the next phase starts. Otherwise the pattern fails, and reports the unmet conditions.',
  }),
  value: json.optional().meta({ description: 'Any value with templates.' }),
};

const innerStep = z.strictObject(common);
export const patternStep = z.strictObject({
  ...common,
  repeat: z
    .strictObject({
      most: z.int().min(1).max(100).meta({ description: 'The maximum number of rounds.' }),
      until: condition.meta({ description: 'The loop ends after the first round in which this is true.' }),
      steps: z.record(name, innerStep),
    })
    .optional()
    .meta({
      description: 'Repeats steps. The result has `rounds`, `is_met`, and the step results of the last round by name.',
    }),
});
export type PatternStep = z.output<typeof patternStep>;

export const pattern = z.strictObject({
  pattern: name.meta({ description: 'The name of the pattern.' }),
  description: z.string().max(2000).optional(),
  input: z
    .record(z.string(), json)
    .default({})
    .meta({ description: 'The input: a JSON Schema, or the short form {"task": "str", "reviews": "int?"}.' }),
  steps: z.record(name, patternStep).meta({ description: 'Steps run in file order, unless they set `after`.' }),
  output: json.optional().meta({ description: 'The result of the pattern. Default: the result of the last step.' }),
});
export type Pattern = z.output<typeof pattern>;
