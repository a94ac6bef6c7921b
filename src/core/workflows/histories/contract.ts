// Schemas of workflow states and timelines. schemas/workflow.json is generated from this file.

import { z } from 'zod';
import { errorRecord } from '../../../base/errors/schema.js';
import { json } from '../../../base/json/value.js';
import { identity, name, taskId } from '../../../base/names.js';
import { valueRef } from '../../data/values/contract.js';
import { untrusted } from '../../queue/task/untrusted/contract.js';

export const STATUSES = ['running', 'paused', 'completed', 'failed'] as const;
export type Status = (typeof STATUSES)[number];

/** Finer than the status, which calls a wait for approval 'paused' and a cancellation 'failed'. */
export const PHASES = ['running', 'waiting', 'paused', 'completed', 'failed', 'cancelled'] as const;
export type Phase = (typeof PHASES)[number];

/** The steps of a workflow's code. */
export const STEP_KINDS = ['step', 'task', 'approval', 'sleep', 'event', 'vote', 'update', 'lock'] as const;
/** The other kinds of timeline entries: external changes, and the invalidation of steps. */
const OTHER_KINDS = ['checkpoint', 'change', 'restore', 'repeat', 'undo'] as const;
export type StepKind = (typeof STEP_KINDS)[number];

export const stepName = z.string().min(1).max(100);
export const stepOrPosition = z
  .union([stepName, z.int().min(0)])
  .meta({ description: 'The name of a step or checkpoint, or its number in the timeline; 0: the beginning.' });
export const messageKey = z.string().min(1).max(256);
export const conversationKey = z.string().min(1).max(240);
export const stateData = z.record(z.string(), json);
export type StateData = Record<string, unknown>;

const activeStep = z.strictObject({
  name: z.string(),
  since: z.string(),
  waits_for: z.enum(['approval', 'event', 'task']).optional().meta({
    description: 'What the step is waiting for. Absent for brief waits.',
  }),
  task: taskId.optional().meta({ description: 'The task that the step is waiting for.' }),
  kind: z.enum(STEP_KINDS).optional().meta({ description: 'The kind of the step, if it is a wait.' }),
  inbox: z.string().optional().meta({ description: 'The inbox from which the step is waiting for a message.' }),
  until: z.string().optional().meta({ description: 'When the wait expires.' }),
});

const decision = z.strictObject({
  outcome: z.enum(['approved', 'refused', 'expired']),
  by: z.string().optional().meta({ description: 'The approver.' }),
  at: z.string(),
  comment: z.string().optional().meta({ description: 'The note of an approval, or the reason for a refusal.' }),
  data: json.optional(),
});
/** How an approval ended. */
export type RecordedDecision = z.infer<typeof decision>;

export const workflow = z.strictObject({
  workflow_id: taskId.meta({ description: 'The id of its task, or the id that it was created with.' }),
  /** The name of the workflow. */
  type: name,
  pattern: name.optional().meta({ description: 'The name of the pattern that it runs.' }),
  tenant: z.string().optional().meta({ description: 'The tenant of its task.' }),
  status: z.enum(STATUSES).meta({ description: 'paused: the workflow is waiting to be resumed or approved.' }),
  phase: z.enum(PHASES).optional().meta({
    description:
      'waiting: every step in progress is a wait, including approvals. paused: an operator paused it. cancelled: its task was cancelled.',
  }),
  code_version: z.string().optional().meta({ description: 'The version of the code that runs it.' }),
  release: z.string().optional().meta({ description: 'The release to which it is pinned, or that ran it last.' }),
  forked_from: z
    .strictObject({
      workflow_id: taskId,
      number: z.int().min(0).meta({ description: 'The position in the timeline of the original; 0: the beginning.' }),
      step: z.string().optional().meta({ description: 'The name of the step or checkpoint at that position.' }),
    })
    .optional()
    .meta({ description: 'For a fork: its original, and the point up to which it was copied.' }),
  paused: z
    .boolean()
    .meta({ description: 'Whether it was paused. A paused workflow starts no step until it is resumed.' }),
  current_step: z.string().optional().meta({ description: 'The current step, or the most recent one.' }),
  doing: z
    .array(activeStep)
    .meta({ description: 'The steps in progress, at most 100. Between two steps, the most recent step.' }),
  state: stateData.meta({ description: 'The state that the workflow publishes to other clients.' }),
  version: z.int().meta({ description: 'Increases with each change of `state`.' }),
  agents: z.array(identity).meta({ description: 'The participants so far.' }),
  steps: z.int().meta({ description: 'The number of history entries. The timeline shows some of them.' }),
  /** When it started. */
  started_at: z.string(),
  /** When it last changed. */
  updated_at: z.string(),
  /** When it ended. */
  completed_at: z.string().optional(),
  error: errorRecord.optional().meta({ description: 'The error with which it failed.' }),
  output: json.optional().meta({ description: 'The result of the workflow. Absent in lists.' }),
  untrusted: untrusted.optional(),
});
export type WorkflowState = z.infer<typeof workflow>;

export const entryNumber = z.coerce.number().int().min(1).max(1_000_000_000);

export const workflowStep = z.strictObject({
  number: z.int().min(1).meta({ description: 'The position in the timeline.' }),
  kind: z.enum([...STEP_KINDS, ...OTHER_KINDS]).meta({
    description:
      'checkpoint, change and restore: external changes. repeat and undo: the steps in `names` are invalidated, and run again if the workflow continues.',
  }),
  /** The name of the step or checkpoint. */
  name: z.string().optional(),
  label: z
    .string()
    .optional()
    .meta({ description: 'For a model call: the key of its conversation, or else the step around it.' }),
  /** For repeat and undo: the steps that are invalidated. */
  names: z.array(z.string()).optional(),
  at: z.string().meta({ description: 'When the step ended.' }),
  /** How long the step took. */
  duration_ms: z.number().optional(),
  /** The task that the step submitted. */
  task: taskId.optional(),
  agent: identity.optional().meta({ description: 'The agent or caller that performed the step.' }),
  /** For a step with a retry policy: how often its code ran. */
  attempts: z.int().optional(),
  /** The recorded result. */
  output: json.optional(),
  output_blob: valueRef.optional().meta({ description: 'Replaces a large `output`, which timelines do not load.' }),
  /** The recorded error. */
  error: errorRecord.optional(),
  question: z.string().optional().meta({ description: 'For an approval: the question.' }),
  /** For an approval: the risk, from 0 (harmless) to 1. */
  risk: z.number().optional(),
  decision: decision.optional().meta({ description: 'For an approval: the outcome, approver and time.' }),
  state: stateData.optional().meta({ description: 'The new state, if the step changed it.' }),
  to: z
    .int()
    .optional()
    .meta({ description: 'For a restore: all steps between this number and this entry are invalidated.' }),
  fork_of: taskId
    .optional()
    .meta({ description: 'For a restore: the earlier entries were copied from this workflow.' }),
});
export type WorkflowStep = z.infer<typeof workflowStep>;

/** 'tool': the code, the task or the approval of a tool call. 'bookkeeping': another step of a library, without an effect. */
export type StepRole = 'application' | 'model' | 'tool' | 'bookkeeping';
