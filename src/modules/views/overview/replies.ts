// The reply queues that do not accept their replies.

import { count } from '../../../base/wording.js';
import { queueOfRequest } from '../../../core/queue/replies/request.js';
import { type FailedReply, MAX_FAILED } from '../../../core/queue/replies/store.js';
import type { Need } from './contract.js';

export function replyNeeds(failed: readonly FailedReply[]): Need[] {
  const isMore = failed.length >= MAX_FAILED;
  return [...Map.groupBy(failed, ({ request }) => queueOfRequest(request))].map(([queue, replies]) => ({
    kind: 'reply_failing',
    title: `Queue ${queue} has not accepted the replies to ${isMore ? 'at least ' : ''}${count(replies.length, 'message')}`,
    detail: replies[0]!.problem,
    note: 'Managers keep the replies and their tasks, and retry at least every five minutes. To discard the replies, declare the queue, and delete it once they have arrived. For the queue of a single process, muster purge discards them with their tasks.',
    count: replies.length,
    ...(isMore && { count_is_more: true as const }),
    command: 'muster doctor',
  }));
}
