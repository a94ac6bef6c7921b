// Words an open approval that a task's state does not show: that of a running handler, or of a descendant.

import { shellQuote } from '../../../../base/shell-quote.js';
import type { ApprovalQuestion } from '../approvals/contract.js';
import { APPROVAL } from './reserved-keys.js';
import { commandText, inFull, type WhySnapshot } from './why-snapshot.js';

export interface OpenApproval extends Pick<ApprovalQuestion, 'key' | 'question' | 'needs_data'> {
  readonly task: string;
  readonly path?: string | undefined;
}

/** Names the key, so that the command cannot answer a question that the task asks later under another one. */
export function answerCommand(verb: 'approve' | 'refuse', { task, key, needs_data }: OpenApproval): string {
  // Sentences enclose commands in single quotes.
  const word = /^[\w .:/#-]*[ #][\w .:/#-]*$/.test(key) ? `"${key}"` : shellQuote(key);
  const rest = verb === 'refuse' ? ' --reason TEXT' : needs_data === true ? ' --data JSON' : '';
  return `muster task ${verb} ${shellQuote(task)}${key === APPROVAL ? '' : ` --key ${word}`}${rest}`;
}

export const howToAnswer = (approval: OpenApproval): string =>
  `approve it with '${answerCommand('approve', approval)}', or refuse it with '${answerCommand('refuse', approval)}'`;

/** A sentence about the task `id`. The question comes last, so that it cannot pass for a part of the commands. */
export function openApprovalText(approval: OpenApproval, about: Pick<WhySnapshot, 'id' | 'plain'>): string {
  const { task, path, question } = approval;
  const who = task === about.id ? 'It' : `Its descendant ${task}${path === undefined ? '' : ` (${path})`}`;
  const asked = question === undefined ? '' : `. Question: ${inFull(question)}`;
  return `${who} is waiting for an approval${commandText(about, `: ${howToAnswer(approval)}`)}${asked}`;
}
