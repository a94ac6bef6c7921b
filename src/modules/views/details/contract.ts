// Schemas of the details of a task or step: everything that the dashboard shows beside an execution.
import { z } from 'zod';
import { json } from '../../../base/json/value.js';
import { taskId } from '../../../base/names.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { artifact } from '../../../core/data/artifacts/contract.js';
import { budget } from '../../../core/policies/budgets/contract.js';
import { cost } from '../../../core/policies/costs/contract.js';
import { approvalQuestion } from '../../../core/tasks/approvals/contract.js';
import { workflow, workflowStep } from '../../../core/workflows/histories/contract.js';
import { CALL_OUTCOMES, CHOICE_REASONS } from '../../../integrations/ai/models/contract.js';
import { shownTask, why } from '../tasks/contract.js';

const toolCall = z.strictObject({
  type: z.literal('tool'),
  name: z.string(),
  input: json.optional(),
  output: json.optional().meta({ description: 'Absent until the call has completed. A large result is its size.' }),
  error: z.string().optional(),
  decision: workflowStep.shape.decision,
  step: z.int().optional().meta({ description: 'The number of the step that called the tool.' }),
  task: taskId.optional().meta({ description: 'The task that ran the call, if the tool is a capability.' }),
});
export type ToolCall = z.infer<typeof toolCall>;

const turn = z.strictObject({
  round: z.int().meta({ description: 'The position in the conversation, from 1.' }),
  step: z.int(),
  messages: z.array(z.strictObject({ role: z.string(), text: z.string() })).meta({
    description: 'The instructions and user messages since the previous answer, each shortened to 4,000 characters.',
  }),
  answer: z.array(z.union([z.strictObject({ type: z.enum(['text', 'reasoning']), text: z.string() }), toolCall])),
  provider: z.string(),
  model: z.string(),
  reason: z.enum(CHOICE_REASONS),
  tokens: z.strictObject({ input: z.number(), output: z.number(), cache_read: z.number() }),
  estimated: z.literal(true).optional().meta({ description: 'The model did not report its usage.' }),
  ending: z
    .string()
    .optional()
    .meta({ description: 'Why the answer ended, such as stop, tool-calls, length or context-full.' }),
  cost,
  saved: cost.optional().meta({ description: 'Set if the answer came from the cache: what it had cost.' }),
  tries: z.array(z.strictObject({ model: z.string(), outcome: z.enum(CALL_OUTCOMES) })).optional(),
});
export type Turn = z.infer<typeof turn>;

export const taskDetails = gives(
  'TaskDetails',
  z.strictObject({
    task: shownTask.meta({ description: 'An input or result above 1 MiB is not loaded from the blob store.' }),
    why,
    workflow: workflow.optional(),
    questions: z.array(approvalQuestion).meta({ description: 'The approvals that can be answered now.' }),
    conversation: z.array(turn).optional().meta({ description: 'What led to the first tool call among `questions`.' }),
    artifacts: z.array(artifact),
    budget: budget.optional().meta({ description: 'The budget of its root.' }),
    trace: z
      .strictObject({ id: z.string(), url: z.string().optional().meta({ description: 'From MUSTER_TRACE_URL.' }) })
      .optional(),
    threads: z
      .array(
        z.strictObject({
          id: z.string(),
          subject: z.string(),
          messages: z.array(z.strictObject({ from: z.string(), text: z.string(), sent_at: z.string() })),
        }),
      )
      .meta({ description: 'Up to 5 threads about the task, each with its first 100 messages.' }),
  }),
);
export type TaskDetails = z.infer<typeof taskDetails>;

export const stepDetails = gives(
  'StepDetails',
  z.strictObject({
    by_label: z.string().optional().meta({ description: 'The label of the API key that decided its approval.' }),
    step: workflowStep.optional().meta({ description: 'Absent if the entry is not the end of a step.' }),
    conversation: z.array(turn).optional().meta({
      description:
        'For a model call, a tool call or its approval: the calls of its loop up to that one, at most the last 50.',
    }),
  }),
);
export type StepDetails = z.infer<typeof stepDetails>;
