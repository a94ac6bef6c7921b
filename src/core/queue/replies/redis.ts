// The Redis implementation of ReplyStore.

import { loadReader, loadScript } from '../../../base/redis/script.js';
import type { TaskConnection } from '../task/connection.js';
import {
  type FailedReply,
  FIRST_CHECK_MS,
  MAX_BATCH_BYTES,
  MAX_FAILED,
  MAX_TRIES,
  RESERVED_MS,
  type ReplyStore,
  type ReservedReply,
} from './store.js';

const FOLDER = 'core/queue/replies';
const scripts = {
  oweReply: loadScript(FOLDER, 'owe-reply'),
  oweEvent: loadScript(FOLDER, 'owe-event'),
  reserveReplies: loadScript(FOLDER, 'reserve-replies'),
  settleReplies: loadScript(FOLDER, 'settle-replies'),
  failedReplies: loadReader(FOLDER, 'failed-replies'),
};

type Reserved = [
  id: string,
  request: string,
  until: string,
  tries: number,
  ofTask: string,
  outcome: string,
  traceparent: string,
  isRun: 0 | 1,
];

export function replyOutbox({ execute }: TaskConnection): ReplyStore {
  async function readFailed(...id: string[]): Promise<FailedReply[]> {
    const found = (await execute(scripts.failedReplies, [MAX_FAILED, ...id])) as [request: string, problem: string][];
    return found.map(([request, problem]) => ({ request, problem }));
  }

  return {
    failedReplies: () => readFailed(),

    failedReply: async (id) => (await readFailed(id))[0],

    async oweReply(id, request) {
      const isOwed = (await execute(scripts.oweReply, [id, request, FIRST_CHECK_MS])) === 1;
      return { outcome: isOwed ? 'owed' : 'unknown' };
    },

    oweEvent: async (id, event, entry) => (await execute(scripts.oweEvent, [id, event, entry])) === 1,

    async reserveReplies(limit) {
      const found = await execute(scripts.reserveReplies, [limit, MAX_BATCH_BYTES, RESERVED_MS, MAX_TRIES]);
      return (found as Reserved[]).map(
        ([id, request, until, tries, ofTask, outcome, traceparent, isRun]): ReservedReply => ({
          id,
          request,
          until: Number(until),
          tries,
          ofTask: ofTask || undefined,
          outcome: outcome || undefined,
          traceparent: traceparent || undefined,
          ...(isRun === 1 && { isRun: true }),
        }),
      );
    },

    async settleReplies(replies) {
      const args = replies.flatMap(({ id, request, until, tries, retryInMs, problem }) => [
        id,
        request,
        until,
        tries,
        retryInMs ?? '',
        problem ?? '',
      ]);
      await execute(scripts.settleReplies, args);
    },
  };
}
