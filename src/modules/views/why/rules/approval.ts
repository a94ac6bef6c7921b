// Words the open approval of a task or of its descendant. Part of why.ts.

import { APPROVAL } from '../../../../core/queue/task/rules/reserved-keys.js';
import { type Answerable, answerCommand, approveCommand } from '../../../../core/tasks/approvals/command.js';
import type { DataTerms } from '../../../../core/tasks/approvals/contract.js';
import type { OpenApproval } from './snapshot.js';
import { commandText, inFull, type StoredTaskSnapshot, type WhySnapshot } from './snapshot.js';

/** The approval whose question is shown for a suspended task. It may be that of the task which asks for more budget. */
export function shownApproval({ task, budgetAsk, question, dataTerms }: StoredTaskSnapshot): OpenApproval | undefined {
  if (budgetAsk !== undefined) return { ...budgetAsk, question };
  const key = task.waiting_for.find((target) => target.startsWith(`${APPROVAL}:`))?.slice(APPROVAL.length + 1);
  return key === undefined ? undefined : { task: task.id, key, question, ...dataTerms };
}

export const approveText = (about: Pick<WhySnapshot, 'plain'>, approval: Answerable): string =>
  commandText(about, `: approve it with '${approveCommand(approval)}'`);

export const howToAnswer = (approval: OpenApproval): string =>
  `approve it with '${approveCommand(approval)}', or refuse it with '${answerCommand('refuse', approval)}'`;

export const rejectionText = ({ rejected }: DataTerms = {}): string =>
  rejected === undefined ? '' : `. The last approval was rejected: ${inFull(rejected).replace(/\.$/, '')}`;

/** A sentence about the task `id`. The question comes last, so that it cannot pass for a part of the commands. */
export function openApprovalText(approval: OpenApproval, about: Pick<WhySnapshot, 'id' | 'plain'>): string {
  const { task, path, question } = approval;
  const who = task === about.id ? 'It' : `Its descendant ${task}${path === undefined ? '' : ` (${path})`}`;
  const asked = question === undefined ? '' : `. Question: ${inFull(question)}`;
  return `${who} is waiting for an approval${commandText(about, `: ${howToAnswer(approval)}`)}${rejectionText(approval)}${asked}`;
}
