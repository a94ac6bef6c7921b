// Records the reply that a published message is owed: the outcome of its task, or a refusal.

import type { IncomingMessage } from '../../../../base/bus/port.js';
import type { ErrorRecord } from '../../../../base/errors/record.js';
import type { DeadLetter } from '../../dead-letters/contract.js';
import { ReplyUnavailable } from '../errors.js';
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

async function oweRefusal(tasks: ReplyStore, request: ReplyRequest, refusal: Refusal): Promise<void> {
  await tasks.oweReply(NO_TASK, JSON.stringify({ ...request, refusal }));
}

/** For a valid message. It has no task of its own if another task holds its unique key. */
export async function oweOutcome(tasks: ReplyStore, id: string, request: ReplyRequest): Promise<void> {
  const { outcome } = await tasks.oweReply(id, JSON.stringify(request));
  if (outcome === 'unknown')
    await oweRefusal(tasks, request, refusalOf(id, ReplyUnavailable(id, 'another task holds its unique key')));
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
  await oweRefusal(tasks, request, refusalOf(id, error));
}
