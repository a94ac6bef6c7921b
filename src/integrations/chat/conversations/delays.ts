// What the stream of an open turn cannot show, because no agent is running the task that would write it.
import { membersOf } from '../../../core/queue/tasks/cancellation/members.js';
import { APPROVAL, REFUSAL } from '../../../core/queue/tasks/rules/reserved-keys.js';
import { DEFERRING_CODES, RATE_LIMIT_WAIT } from '../../../core/queue/tasks/rules/verdict.js';
import type { MessagePart } from './contract.js';
import type { ChatDeps } from './ports.js';

const DELAYED = 'The answer is delayed. It continues automatically.';

export const delayPart = (isDelayed: boolean): MessagePart => ({
  type: 'data-delay',
  id: 'delay',
  data: { isDelayed, message: isDelayed ? DELAYED : '' },
});

/** Whether a task of the turn is deferred, for example because a deployment holds it. */
export async function isDelayed(deps: ChatDeps, task: string): Promise<boolean> {
  const retrying = (await membersOf(deps.tasks, task)).filter(({ status }) => status === 'retrying');
  const found = await Promise.all(retrying.map(({ id }) => deps.tasks.find(id)));
  return found.some((each) => [...DEFERRING_CODES, RATE_LIMIT_WAIT].includes(each?.error?.code));
}

/** The part of an approval with the decision that its task has yet to receive. Any other part is returned as it is. */
export async function withDecision(deps: ChatDeps, part: MessagePart): Promise<MessagePart> {
  const { state, task, key } = Object(part.data);
  if (part.type !== 'data-approval' || state !== 'waiting' || typeof task !== 'string') return part;
  const seen = await deps.tasks.observe({ id: task, keys: [`${APPROVAL}:${key}`, `${REFUSAL}:${key}`] });
  const [approval, refusal] = seen.outcome === 'seen' ? seen.values : [];
  if ((approval ?? refusal) === undefined) return part;
  return { ...part, data: { ...Object(part.data), state: approval === undefined ? 'refused' : 'approved' } };
}
