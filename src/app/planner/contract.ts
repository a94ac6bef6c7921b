// Schemas of the planner: its input, its plans, its state while it runs, and its result.
import { z } from 'zod';
import { json } from '../../base/json/value.js';
import { name } from '../../base/names.js';
import { cost } from '../../core/policies/costs/contract.js';
import { patternStep } from '../../modules/automation/patterns/contract.js';

/** The capability of the planner. */
export const PLAN_AND_RUN = 'plan-and-run';
export const MAX_STEPS = 30;

/** The key of a plan's approval. */
export const approvalKey = (plan: number): string => `approve plan #${plan}`;
export const isApprovalKey = (key: string): boolean => /^approve plan #\d+$/.test(key);

export const planRequest = z.strictObject({
  request: z.string().trim().min(1).max(10_000).meta({ description: 'What to do, in plain language.' }),
  capabilities: z.array(name).min(1).max(256).optional().meta({
    description: 'The only capabilities that a plan may use. Default: all that are offered.',
  }),
  max_replans: z.int().min(0).max(5).default(2).meta({
    description: 'The maximum number of new plans after a task has failed.',
  }),
  dry_run: z.boolean().default(false).meta({ description: 'Return the plan without running it.' }),
});
export type PlanRequest = z.output<typeof planRequest>;

/** A plan is a pattern whose steps are all tasks, so that an approver sees every capability that can run. */
export const planSteps = z.record(
  name,
  patternStep.pick({ input: true, after: true, when: true, each: true }).extend({
    task: name,
    again: z.boolean().optional().meta({
      description: 'In a new plan: whether a task that an earlier plan has completed runs again.',
    }),
  }),
);
export type PlanSteps = z.output<typeof planSteps>;
export type PlanStep = PlanSteps[string];

export const estimate = z.strictObject({
  cost: cost.meta({ description: 'The sum over the steps whose cost is known, if all conditions hold.' }),
  unknown: z.array(name).meta({ description: 'The steps whose cost or number of tasks is unknown.' }),
});
export type Estimate = z.output<typeof estimate>;

export const proposal = z.strictObject({
  number: z.int().meta({ description: '1 for the first plan.' }),
  explanation: z.string().meta({ description: 'Written by the model. Only `steps` determines what runs.' }),
  steps: planSteps,
  done: z.array(name).meta({ description: 'The steps whose tasks an earlier plan has completed.' }),
  repeated: z.array(name).optional().meta({ description: 'The steps that may repeat a task of an earlier plan.' }),
  estimate,
});
export type Proposal = z.output<typeof proposal>;

/** The state of the workflow, which `muster workflow show` and the dashboard display. */
export const plannerState = z.object({
  plan: proposal.optional(),
  question: z.string().optional().meta({ description: 'The question of the approval that the plan waits for.' }),
});

export const stepReport = z.strictObject({
  plan: z.int(),
  step: name,
  capability: name,
  status: z.enum(['completed', 'reused', 'skipped', 'failed', 'not_started']).meta({
    description:
      '`reused`: an earlier plan completed the same tasks. `skipped`: the condition was false, or the step needed a skipped one.',
  }),
  result: json.optional(),
  result_start: z.string().optional().meta({ description: 'Replaces a long `result`: the start of its JSON.' }),
  error: z.string().optional(),
});
export type StepReport = z.output<typeof stepReport>;

export const planResult = z.strictObject({
  status: z.enum(['completed', 'planned', 'refused', 'no_plan', 'failed']).meta({
    description:
      '`planned`: a dry run. `refused`: the last plan was not approved. `no_plan`: the model found no valid first plan.',
  }),
  /** The outcome, for people. */
  summary: z.string(),
  /** The plans that were proposed. */
  plans: z.array(proposal),
  /** The outcome of each step. */
  steps: z.array(stepReport),
});
export type PlanResult = z.output<typeof planResult>;
