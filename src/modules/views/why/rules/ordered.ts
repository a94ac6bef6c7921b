// Explains a task that waits for the earlier tasks of its order key.

import { count, shorten } from '../../../../base/wording.js';
import { APPROVAL } from '../../../../core/queue/task/rules/reserved-keys.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { durationSince, type Explained, msSince, type StoredTaskSnapshot } from './snapshot.js';

export function explainOrdered({ task, order, nowMs }: StoredTaskSnapshot): Explained {
  const approval = task.waiting_for.includes(APPROVAL);
  const start = `Blocked for ${durationSince(task.submitted_at, nowMs)} on order key '${shorten(task.order_key ?? '')}'`;
  const also = approval ? '; then it needs an approval' : '';
  const facts = { order_key: task.order_key, approval, waited_ms: msSince(task.submitted_at, nowMs) };
  // The task received its turn between the two reads.
  if (order === undefined) return { reason: 'blocked_on_order', sentence: `${start}${also}`, facts };
  const { head, ahead } = order;
  const earlier =
    ahead === 1
      ? `task ${head.id} (${stateName(head.status)}) is ahead of it`
      : `${count(ahead, 'task')} are ahead of it, starting with ${head.id} (${stateName(head.status)})`;
  return {
    reason: 'blocked_on_order',
    sentence: `${start}: ${earlier}${also}`,
    facts: { ...facts, ahead, head: head.id, head_status: head.status },
  };
}
