// Records the reply that a message, delivery or row is owed: the outcome of its task, or a refusal.

import type { IncomingMessage } from '../../../base/bus/port.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import { taskMessage } from '../../tasks/contract.js';
import type { DeadLetter } from '../dead-letters/contract.js';
import type { TaskBackup } from '../task/backup.js';
import { ReplyUnavailable, RunReplyUnavailable } from '../task/errors.js';
import type { Refusal } from './contract.js';
import { type ReplyRequest, replyRequestOf } from './request.js';
import { NO_TASK, type ReplyStore } from './store.js';

export const refusalOf = (
  id: string | undefined,
  { code, message }: Pick<ErrorRecord, 'code' | 'message'>,
): Refusal => ({
  id,
  status: 'refused',
  error: { code, message },
});

export async function oweRefusal(tasks: ReplyStore, request: ReplyRequest, refusal: Refusal): Promise<void> {
  await tasks.oweReply(NO_TASK, JSON.stringify({ ...request, refusal }));
}

/** For valid work. `traceparent` and `whyMissing` are for the refusal, if it has no task of its own. */
export async function oweOutcome(
  tasks: ReplyStore,
  id: string,
  request: ReplyRequest,
  traceparent = request.traceparent,
  whyMissing = 'another task holds its unique key',
): Promise<void> {
  const { outcome } = await tasks.oweReply(id, JSON.stringify(request));
  if (outcome === 'unknown')
    await oweRefusal(tasks, { ...request, traceparent }, refusalOf(id, ReplyUnavailable(id, whyMissing)));
}

/** For a repeated run, or one that was merged into `holder`. */
export async function oweOutcomeOfRun(
  tasks: ReplyStore,
  id: string,
  request: ReplyRequest,
  holder?: string,
): Promise<void> {
  const { outcome } = await tasks.oweReply(id, JSON.stringify(request));
  if (outcome !== 'unknown') return;
  const why = holder === undefined ? 'it is no longer stored' : `the run '${holder}' holds its unique key`;
  await oweRefusal(tasks, { ...request, isRun: true }, refusalOf(id, RunReplyUnavailable(id, why, holder ?? id)));
}

/** For a message on the dead-letter exchange. Does nothing unless its publisher has asked for a reply. */
export async function oweForDeadLetter(
  tasks: ReplyStore,
  prefix: string,
  message: IncomingMessage,
  { reason, error, source, task, published_as }: DeadLetter,
): Promise<void> {
  const request = source === 'subscription' ? undefined : replyRequestOf(prefix, message);
  if (request === undefined) return;
  const id = published_as?.id ?? task ?? message.messageId;
  // A task that is stored outlives its message, and replies with its outcome.
  const mayBeStored = id !== undefined && (reason === 'expired' || reason === 'delivery_limit');
  if (mayBeStored && (await tasks.oweReply(id, JSON.stringify(request))).outcome === 'owed') return;
  const traceparent = taskMessage.shape.traceparent.safeParse(message.headers.traceparent).data;
  const traced = { ...request, traceparent: request.traceparent ?? traceparent };
  await oweRefusal(tasks, source === 'submit' ? { ...traced, isRun: true } : traced, refusalOf(id, error));
}

/** For a repeated delivery or row, whose request need not be the one that the task keeps. */
export async function oweStored(
  tasks: ReplyStore,
  backup: TaskBackup | undefined,
  { id, capability }: { readonly id: string; readonly capability: string },
  request: ReplyRequest,
): Promise<void> {
  await backup?.replyOwed(id, capability, JSON.stringify(request));
  await oweOutcome(tasks, id, request, request.traceparent, 'it is no longer stored');
}
