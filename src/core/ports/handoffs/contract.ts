// Schemas of handoffs, in which an agent transfers a running task to another capability or agent.

import { z } from 'zod';
import { json } from '../../../base/json/value.js';
import { agentName, identity, name, RUN_PATTERN, show, TASK_ID_PATTERN, taskId } from '../../../base/names.js';
import { untrusted } from '../../queue/task/untrusted/contract.js';

export const MAX_REASON = 2000;
const HANDOFF_ID = /^(.+):(\d{1,9})$/;

export const toHandoffId = (task: string, number: number): string => `${task}:${number}`;

/** undefined: the string is not a handoff id. */
export function readHandoffId(id: string): { readonly task: string; readonly number: number } | undefined {
  const [, task, number] = HANDOFF_ID.exec(id) ?? [];
  return task === undefined || !TASK_ID_PATTERN.test(task) ? undefined : { task, number: Number(number) };
}

export const handoffId = z.string().refine((id) => readHandoffId(id) !== undefined, {
  error: (issue) => `${show(issue.input)} is not a handoff id: use '<task>:<number>'`,
});

/** A handoff's id, or the id of its thread. */
export const handoffAddress = z.string().refine((id) => readHandoffId(id) !== undefined || RUN_PATTERN.test(id), {
  error: (issue) => `${show(issue.input)} is not a handoff id: use '<task>:<number>', or the id of its thread`,
});

const reason = z.string().trim().min(1).max(MAX_REASON);
const terms = {
  capability: name.meta({ description: 'The capability that takes over the task.' }),
  agent: agentName
    .optional()
    .meta({ description: 'The receiving agent. Default: any agent that offers the capability.' }),
  reason: reason.meta({ description: 'The reason for the handoff, shown to the receiver.' }),
  context: json.optional().meta({ description: 'JSON context for the receiving agent.' }),
};

export const handoffTerms = z.strictObject(terms);
export type HandoffTerms = z.infer<typeof handoffTerms>;

export const handoff = z.strictObject({
  /** The id of the handoff. */
  id: handoffId,
  /** The task that is handed off. */
  task: taskId,
  /** The agent that asked for it. */
  from: identity,
  ...terms,
  status: z
    .enum(['requested', 'accepted', 'declined', 'expired'])
    .meta({ description: 'expired: the request got no response before its time limit.' }),
  /** Who accepted or declined it. */
  answered_by: identity.optional(),
  answer: z.string().optional().meta({ description: 'The reason for declining.' }),
  /** When it was requested. */
  requested_at: z.string(),
  /** When it was accepted or declined. */
  answered_at: z.string().optional(),
  untrusted: untrusted.optional().meta({ description: 'Set if untrusted work gave the answer.' }),
});
export type Handoff = z.infer<typeof handoff>;
