// The schema of a history: what has happened to some work, in order, and what is still open.
import { z } from 'zod';
import { limitKey, taskId } from '../../../base/names.js';
import { many } from '../../../base/paging.js';
import type { PointInTime } from '../../../base/time/temporal.js';
import { timestamp } from '../../../base/time/timestamp.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { sourceId } from '../../../core/tasks/contract.js';
import { why } from '../tasks/contract.js';

export const historyQuery = z.strictObject({
  id: sourceId.optional().meta({
    description: 'A task, run or workflow, with its descendants. It may also be a message id or idempotency key.',
  }),
  label: many(z.string().max(321).regex(/=/, 'write it as name=value')).meta({
    description:
      'Instead of `id`: every run or tree in which a task has this label, as `name=value`. If repeated, all must match.',
  }),
  since: timestamp.optional().meta({ description: 'With `label`: only work submitted at or after this time.' }),
  tenant: limitKey.optional().meta({ description: 'Only the work of this tenant.' }),
  limit: z.coerce.number().int().min(1).max(5000).default(500).meta({ description: 'The maximum number of tasks.' }),
});
export type HistoryQuery = z.output<typeof historyQuery>;

/** Selects the work of `client.history()` by its labels. */
export interface HistoryFilter {
  /** A run or tree is selected if it, or one of its tasks, has all of them. */
  readonly labels: Readonly<Record<string, string>>;
  /** Only work submitted at or after this time. */
  readonly since?: PointInTime;
  /** Only the work of this tenant. */
  readonly tenant?: string;
  /** The maximum number of tasks. Default: 500. */
  readonly limit?: number;
}

const EVENT_KINDS = [
  'submitted',
  'rejected',
  'waited',
  'step',
  'failed',
  'unrecorded',
  'completed',
  'died',
  'cancelled',
  'approved',
  'refused',
  'skipped',
  'supplied',
  'reprioritized',
  'moved',
  'hastened',
  'edited',
  'replayed',
  'discarded',
  'paused',
  'resumed',
  'replaced',
] as const;

const event = z.strictObject({
  at: z.string().meta({ description: 'The start of a wait, or else the end of what the event describes.' }),
  kind: z.enum(EVENT_KINDS).meta({
    description:
      'rejected: a message became a dead letter without being stored. failed: attempts. unrecorded: attempts or deaths of which only the number is known. refused: an approval. supplied: an operator completed the task. hastened: an operator ended its delay.',
  }),
  tasks: z.array(taskId).meta({ description: 'Several, if the same happened to them in succession.' }),
  name: z.string().meta({ description: 'The tasks, for people.' }),
  text: z.string().meta({ description: 'What happened, in one line.' }),
  attempts: z.strictObject({ first: z.int(), last: z.int() }).optional().meta({
    description: 'The numbers of the attempts. Consecutive attempts with the same error are one event.',
  }),
  error: z
    .strictObject({ code: z.string(), message: z.string() })
    .optional()
    .meta({ description: 'The error of the attempts or of the death.' }),
  by: z.string().optional().meta({ description: 'The person or program that acted, if the caller may know.' }),
  reason: z.string().optional().meta({ description: 'The reason that they gave, or why the task has ended.' }),
  changes: z
    .array(z.strictObject({ path: z.string(), before: z.string().optional(), after: z.string().optional() }))
    .optional()
    .meta({ description: 'The first 20 values that an edit has changed, as JSON without secrets.' }),
});
/** One line of a history. */
export type HistoryEvent = z.infer<typeof event>;

export const history = gives(
  'History',
  z.strictObject({
    events: z.array(event).meta({ description: 'Oldest first.' }),
    total: z.strictObject({ tasks: z.int(), attempts: z.int(), deaths: z.int(), replays: z.int() }).meta({
      description: 'The counts of all its tasks. A refused message is no death, and its replay is not counted.',
    }),
    open: z.array(why.pick({ id: true, reason: true, sentence: true, plain: true, hint: true })).meta({
      description: 'Why work is unfinished or needs a repair, for up to 20 tasks that wait for no other listed task.',
    }),
    truncated: z.literal(true).optional().meta({ description: 'Some tasks or events are omitted.' }),
  }),
);
/** What has happened to a task, a run, a workflow or the work with a label. */
export type History = z.infer<typeof history>;
