// Finds the approval that a task or one of its descendants is waiting for.

import type { ApproveOptions, Client } from '../../../app/client/client.js';
import { storeReader } from '../../../app/stores.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import type { ApprovalQuestion } from '../../../core/tasks/approvals/contract.js';
import { isFinal } from '../../../core/tasks/contract.js';
import { taskItems } from '../../../modules/views/approvals/inbox.js';

const PAGE = 100;

export interface PendingApproval extends ApprovalQuestion {
  /** The id of the task that waits. */
  readonly task: string;
  /** Approves it. Rejects with INVALID_INPUT if it is no longer pending. */
  approve(options?: Pick<ApproveOptions, 'by' | 'note' | 'data'>): Promise<void>;
  /** Refuses it. Rejects with INVALID_INPUT if it is no longer pending. */
  refuse(options?: { readonly by?: string; readonly reason?: string }): Promise<void>;
}

/** The approval that has waited longest, if any. Rejects if `task` has ended and none is left in its tree. */
export async function pendingApproval(client: Client, task?: string): Promise<PendingApproval | undefined> {
  const { ports } = client.instance;
  const awaited = task === undefined ? undefined : await client.task(task);
  const isInTree = async (id: string | undefined): Promise<boolean> =>
    id !== undefined && (id === awaited?.id || isInTree((await ports.tasks.find(id))?.parent));
  let after: string | undefined;
  do {
    const { items, next } = await taskItems(storeReader(client.instance), PAGE, after);
    for (const item of items)
      if (item.type === 'task' && (awaited === undefined || (await isInTree(item.id))))
        return decidable(client, item.id, item.questions[0]!);
    after = next;
  } while (after !== undefined);
  if (awaited === undefined || !isFinal(awaited.status)) return undefined;
  const cause = awaited.error ? ` Its error: ${awaited.error.message}` : '';
  const error = InvalidInput(`The task ${task}`, `it is ${awaited.status}, and no approval is pending`);
  error.message += cause;
  throw error;
}

function decidable(client: Client, task: string, asked: ApprovalQuestion): PendingApproval {
  const which = asked.kind === 'start' ? {} : { key: asked.key };
  const check = (wasPending: boolean): void => {
    if (!wasPending) throw InvalidInput(`The approval '${asked.key}' of ${task}`, 'it is no longer pending');
  };
  return {
    ...asked,
    task,
    approve: (options) => client.approve(task, { ...options, ...which }).then(check),
    refuse: (options) => client.refuse(task, { reason: 'Refused by the test', ...options, ...which }).then(check),
  };
}
