// The outbox of replies. The model of owe-reply.lua, reserve-replies.lua and settle-replies.lua.

import {
  FIRST_CHECK_MS,
  MAX_BATCH_BYTES,
  MAX_TRIES,
  NO_TASK,
  RESERVED_MS,
  type ReservedReply,
  type SettledReply,
} from '../replies/store.js';
import { earliest, type TaskModel } from './model.js';

/** The fraction of a score counts the tries. */
const PER_TRY = 1 / 1024;

const entryOf = (id: string, request: string): string => `${id} ${request}`;

export function addReply(model: TaskModel, id: string, request: string, dueAt: number): void {
  const entry = entryOf(id, request);
  const record = model.tasks.get(id);
  if (record !== undefined && !model.replies.has(entry)) record.repliesOwed = (record.repliesOwed ?? 0) + 1;
  model.replies.set(entry, dueAt);
}

export const owesReply = (model: TaskModel, id: string): boolean => (model.tasks.get(id)?.repliesOwed ?? 0) > 0;

export function oweReply(
  model: TaskModel,
  { id, request }: { id: string; request: string },
): { readonly outcome: 'owed' | 'unknown' } {
  const record = model.tasks.get(id);
  if (record === undefined && id !== NO_TASK) return { outcome: 'unknown' };
  const isDueAtEnd = record?.task.reply === request && record.finishedAt === undefined;
  addReply(model, id, request, isDueAtEnd ? model.now + FIRST_CHECK_MS : model.now);
  return { outcome: 'owed' };
}

export function reserveReplies(model: TaskModel, { limit }: { limit: number }): readonly ReservedReply[] {
  const found: ReservedReply[] = [];
  const until = model.now + RESERVED_MS;
  let bytes = 0;
  for (const entry of earliest(model.replies, model.now, limit)) {
    const id = entry.slice(0, entry.indexOf(' '));
    const tries = Math.min(MAX_TRIES, (model.replies.get(entry)! % 1) / PER_TRY + 1);
    const { task, outcome } = model.tasks.get(id) ?? {};
    model.replies.set(entry, until + tries * PER_TRY);
    found.push({ id, request: entry.slice(id.length + 1), until, tries, ofTask: task?.reply, outcome });
    bytes += Buffer.byteLength(outcome ?? '');
    if (bytes >= MAX_BATCH_BYTES) break;
  }
  return found;
}

export function settleReplies(model: TaskModel, { replies }: { replies: readonly SettledReply[] }): void {
  for (const { id, request, until, tries, retryInMs } of replies) {
    const entry = entryOf(id, request);
    if (model.replies.get(entry) !== until + tries * PER_TRY) continue;
    if (retryInMs !== undefined) {
      model.replies.set(entry, model.now + retryInMs + tries * PER_TRY);
      continue;
    }
    model.replies.delete(entry);
    const record = model.tasks.get(id);
    if (record?.repliesOwed) record.repliesOwed -= 1;
  }
}
