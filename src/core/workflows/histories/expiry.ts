// When histories are deleted. A history lasts as long as its task. Without one, it lasts for the retention period.
import type { CoreInstance } from '../../instance.js';
import type { Purge, Reviewed } from '../../ports/retention/contract.js';
import { deadLetterIdOf } from '../../queue/dead-letters/message.js';
import { recordEnd } from './outside.js';
import { canOutliveTask } from './ownership.js';
import { workflowOfReceipt } from './receipts.js';
import { isOver, mayHaveUnread } from './rules.js';
import type { StoredWorkflow } from './store.js';
import { keepUnreadMessages } from './unread-messages.js';

/** An unfinished workflow without a task is kept for at least this long after its last change. */
const UNFINISHED_MS = 30 * 86_400_000;

/** When a workflow without a task is deleted. */
export const expiresAt = ({ status, updatedAt }: StoredWorkflow, retentionMs: number): number =>
  updatedAt + (isOver(status) ? retentionMs : Math.max(retentionMs, UNFINISHED_MS));

/** A dead letter outlives its task, and its replay must not repeat the steps that have ended. */
export async function hasDeadLetter(
  { ports }: CoreInstance,
  { id, hasTask, status, ended }: StoredWorkflow,
): Promise<boolean> {
  if (!hasTask || status !== 'failed') return false;
  const letter = await ports.letters.find(deadLetterIdOf(id, ended?.death ?? 1));
  return letter !== undefined || (await ports.recovery?.isComplete()) === false;
}

/** A receipt lasts as long as the workflow that it names. */
export async function hasReceiver({ ports }: CoreInstance, workflow: StoredWorkflow): Promise<boolean> {
  const receiver = workflowOfReceipt(workflow);
  return receiver !== undefined && (await ports.workflows.find(receiver)) !== undefined;
}

/** Brings forward the checks that are later than the policy allows. Yields after each step. */
export async function* reviewHistories({ ports }: CoreInstance, retentionMs: number): AsyncGenerator<void> {
  for await (const page of ports.workflows.scan()) {
    const late = page.filter(({ workflow, checkAt }) => checkAt > expiresAt(workflow, retentionMs) + 1000);
    await Promise.all(
      late.map(({ workflow }) => ports.workflows.scheduleCheck(workflow.id, expiresAt(workflow, retentionMs))),
    );
    yield;
  }
}

/** Before a purge deletes tasks: a history without an end would look like that of a lost task, and be recovered. */
export async function* recordEnds(instance: CoreInstance): AsyncGenerator<void> {
  for await (const page of instance.ports.workflows.scan()) {
    const open = page.filter(({ workflow }) => workflow.hasTask && !isOver(workflow.status));
    await Promise.all(open.map(({ workflow }) => recordEnd(instance, workflow.id)));
    yield;
  }
}

/** Deletes the histories of deleted tasks, and the workflows without a task that ended before that time. */
export async function* purgeHistories(instance: CoreInstance, { before, dryRun }: Purge): AsyncGenerator<Reviewed> {
  const { workflows, tasks } = instance.ports;
  const purge = async (workflow: StoredWorkflow): Promise<Reviewed> => {
    const { id, hasTask, status, ended, updatedAt, startedAt, isHidden } = workflow;
    // The others are counted with their tasks.
    const count = hasTask || isHidden === true ? 0 : 1;
    if (!hasTask || canOutliveTask(instance, id)) {
      if (!isOver(status)) return { kept: { unfinished: count } };
      if ((ended?.at ?? updatedAt) >= before) return {};
    }
    if (hasTask && (dryRun || (await tasks.find(id)) !== undefined)) return {};
    if ((await hasDeadLetter(instance, workflow)) || (await hasReceiver(instance, workflow))) return {};
    if (!dryRun && mayHaveUnread(workflow)) await keepUnreadMessages(instance, id);
    if (!dryRun) await workflows.delete(id, startedAt);
    return { deleted: { workflows: count } };
  };
  for await (const page of workflows.scan()) yield* await Promise.all(page.map(({ workflow }) => purge(workflow)));
}
