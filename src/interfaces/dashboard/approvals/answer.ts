// What the inbox shows of a request, and the API calls that decide it. Pure functions.

import { approveCommand } from '../../../core/tasks/approvals/command.js';
import type { ApprovalQuestion } from '../../../core/tasks/approvals/contract.js';
import type { Action } from '../../../modules/collaboration/sessions/contract.js';
import { actionText } from '../../../modules/collaboration/sessions/rules.js';
import type { InboxItem } from '../../../modules/views/approvals/contract.js';

/** One thing to approve or refuse. */
export type Request =
  | ({ readonly task: string } & ApprovalQuestion)
  | {
      readonly kind: 'action';
      readonly session: string;
      readonly key: string;
      readonly question: string;
      readonly parameters: object;
    };

export const requestsOf = (item: InboxItem): readonly Request[] =>
  item.type === 'task'
    ? item.questions.map((question) => ({ task: item.id, ...question }))
    : [requestOfAction(item.session, item.action)];

/** The request to decide a proposed action of a session. */
export function requestOfAction(session: string, action: Action): Request {
  return { kind: 'action', session, key: action.id, question: actionText(action), parameters: action.parameters };
}

export const KIND_LABELS: Readonly<Record<Request['kind'], string>> = {
  start: 'Before it runs',
  question: 'Question',
  tool: 'Tool call',
  untrusted: 'Untrusted work',
  budget: 'Budget',
  action: 'Session action',
};

/** A graph derives the key from the question and its id, and receives the comment as the answer. */
export const isOfGraph = ({ kind, key }: Request): boolean => kind === 'question' && /\([0-9a-f]{8}\)$/.test(key);

/** The question in words. The input of a tool call, or a question in JSON, is separate unless it was shortened. */
export function wordingOf(request: Request): { readonly text: string; readonly input?: unknown } {
  if (request.kind === 'action' && Object.keys(request.parameters).length > 0)
    return { text: request.question, input: request.parameters };
  const { kind, key, question } = request;
  if (question === undefined) return { text: kind === 'start' ? 'Run this task?' : `Approve '${key}'?` };
  const [, tool, input = /^[{[]/.test(question) ? question : ''] =
    (kind === 'tool' && /^Call (\S+) with (.*)\?$/s.exec(question)) || [];
  try {
    const value: unknown = JSON.parse(input);
    // Parsing could hide a repeated field, or round a number.
    if (JSON.stringify(value) !== input) return { text: question };
    return { text: tool === undefined ? 'Approve this request?' : `Call ${tool}?`, input: value };
  } catch {
    return { text: question };
  }
}

export interface Answer {
  readonly isApproved: boolean;
  readonly comment: string;
  readonly data?: unknown;
}

/** The call names the question and the risk, so it has no effect if either has changed. */
export function callOf(request: Request, { isApproved, comment, data }: Answer): { path: string; body: object } {
  const remark = isApproved ? { note: comment || undefined } : { reason: comment };
  if (request.kind === 'action') {
    const action = `/api/v1/collaboration/sessions/${encodeURIComponent(request.session)}/actions/${request.key}`;
    return { path: `${action}/${isApproved ? 'approve' : 'reject'}`, body: remark };
  }
  const { task, key, question, risk } = request;
  return {
    path: `/api/v1/tasks/${encodeURIComponent(task)}/${isApproved ? 'approve' : 'refuse'}`,
    body: { key, question, ...remark, ...(isApproved && { risk, data }) },
  };
}

export function commandOf(request: Request): string {
  if (request.kind === 'action') return `muster session approve ${request.session} ${request.key}`;
  return approveCommand(request);
}
