// Decodes the replies of the scripts that accept tasks.

import type { Reply } from '../../../base/redis/script.js';
import { type Building, grant } from '../task/answers.js';
import type { ReadyTask } from '../task/store-types.js';
import type { AboveWatermark, NewTask, Refused, SubmitAnswer, SubmitContext } from './store.js';

const RUNNING = /^(running|sent|unheard) (\S+) (.*)$/s;

/** The reply of watermark.lua. */
export const fullAnswer = ([, used, max, lossy, isEmbedded]: readonly Reply[]): AboveWatermark => ({
  outcome: 'full',
  memory: {
    used: Number(used),
    max: Number(max),
    lossy: (lossy as string | null) ?? undefined,
    ...(isEmbedded === 1 && { isEmbedded: true }),
  },
});

/** A reply of the hook in refusal.lua. */
export const refusedAnswer = ([, policy, ...details]: readonly Reply[]): Refused => ({
  outcome: 'refused',
  policy: policy as string,
  details: details as Refused['details'],
});

export function submitAnswer(reply: Reply, task: NewTask, context: SubmitContext): SubmitAnswer {
  if (typeof reply !== 'string') {
    if (Array.isArray(reply) && reply[0] === 'tree_cancelled') return { outcome: reply[0], top: reply[1] as string };
    if (Array.isArray(reply) && reply[0] === 'full') return fullAnswer(reply);
    if (Array.isArray(reply) && reply[0] === 'refused') return refusedAnswer(reply);
    if (Array.isArray(reply) && reply[0] === 'duplicate' && typeof reply[1] === 'string')
      return { outcome: reply[0], traceparent: reply[1] };
    const [outcome, id] = reply as
      | ['deduplicated' | 'merged', string]
      | ['duplicate' | 'conflict' | 'ended' | 'erased' | 'early' | 'order_full' | 'too_many', undefined];
    if (outcome === 'merged') return { outcome: 'deduplicated', id, isRepeat: true };
    return outcome === 'deduplicated' ? { outcome, id } : { outcome };
  }
  if (reply === 'waits') return { outcome: 'accepted' };
  const ready = describe(task, context);
  if (task.hasMessage === true) ready.hasMessage = true;
  if (reply === 'listed') ready.isListed = true;
  const [, delivery, holder, granted] = RUNNING.exec(reply) ?? [];
  if (holder !== undefined) ready.assigned = { holder, grant: grant(task.id, granted!) };
  if (delivery === 'sent' || delivery === 'unheard') ready.delivery = delivery;
  return { outcome: 'accepted', ready };
}

/** Builds the ready task from the submission, so that the script need not return it. */
function describe(task: NewTask, context: SubmitContext): Building<ReadyTask> {
  const ready: Building<ReadyTask> = {
    id: task.id,
    capability: task.capability,
    priority: task.priority,
    attempt: 1,
    body: task.body,
    traceparent: context.traceparent,
    root: context.root,
    hops: context.hops,
    assignedTo: task.assignedTo,
  };
  if (task.reply !== undefined) ready.reply = task.reply;
  return ready;
}
