// Schemas of the approvals inbox: everything that waits for a person, and the decisions that were made.
import { z } from 'zod';
import { json } from '../../../base/json/value.js';
import { taskId } from '../../../base/names.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { approvalQuestion } from '../../../core/tasks/approvals/contract.js';
import { action } from '../../collaboration/sessions/contract.js';

const common = {
  id: z.string().meta({ description: 'The id of the task, or `<session>/<action>`.' }),
  name: z.string().meta({ description: 'The path or capability of the task, or the topic of the session.' }),
  since: z.string(),
};

export const inboxItem = gives(
  'InboxItem',
  z.discriminatedUnion('type', [
    z.strictObject({
      type: z.literal('task'),
      ...common,
      tenant: z.string().optional(),
      labels: z.record(z.string(), z.string()),
      questions: z.array(approvalQuestion),
    }),
    z.strictObject({ type: z.literal('action'), ...common, session: z.string(), action }),
  ]),
);
export type InboxItem = z.infer<typeof inboxItem>;

export const inbox = gives(
  'Inbox',
  z.strictObject({
    items: z.array(inboxItem),
    total: z.int().meta({
      description: 'The number of items on all pages. It may include approvals of later pages that have just expired.',
    }),
    next: z.string().optional().meta({ description: 'Set if there may be more items; pass it as `cursor`.' }),
  }),
);
export type Inbox = z.infer<typeof inbox>;

export const pastDecision = gives(
  'PastDecision',
  z.strictObject({
    id: z.string().meta({ description: 'The id of the journal entry.' }),
    at: z.string(),
    outcome: z.enum(['approved', 'refused', 'expired', 'rejected']).meta({
      description: 'rejected: it was approved with data that the handler did not accept, and was requested again.',
    }),
    by: z.string().meta({ description: 'The actor, as the journal records it.' }),
    by_label: z.string().optional().meta({ description: 'The label of the API key that was used.' }),
    name: z.string().meta({ description: 'The name of the task or session, or its id once it has expired.' }),
    task: taskId.optional(),
    tenant: z.string().optional(),
    session: z.string().optional(),
    key: z.string().optional().meta({ description: 'The key of the approval, or the number of the action.' }),
    question: z.string().optional(),
    comment: z.string().optional(),
    data: json.optional().meta({ description: 'The data that the approver gave, without secrets.' }),
    rejected: z.string().optional().meta({ description: 'Why the handler rejected that data.' }),
    unchecked: z.literal(true).optional().meta({ description: 'The handler has not read and accepted that data.' }),
  }),
);
export type PastDecision = z.infer<typeof pastDecision>;

/** The decision that an approval had before a request to decide it. */
export const earlierDecision = pastDecision.pick({ at: true, by: true, by_label: true }).extend({
  outcome: z.enum(['approved', 'refused']),
  own: z.boolean().meta({ description: 'True if the caller made it, as when a request is repeated.' }),
});
/** The decision that an approval had before a request to decide it. */
export type EarlierDecision = z.infer<typeof earlierDecision>;
