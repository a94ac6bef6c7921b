// Shows the question of a budget, and its answer, in the stream of the task at the top of the asker's tree.

import { BUDGET } from '../../../data/output/markers.js';
import { segmentId } from '../../../data/output/segments.js';
import { NOTICE_BATCH } from '../../../data/output/store.js';
import type { CoreStores } from '../../../stores.js';
import { approvalKeyOf } from '../rules.js';

type Notice = { readonly state: 'waiting'; readonly question: string } | { readonly state: 'raised' | 'refused' };

/** Safe to repeat: each state of an asker in a round is shown once. */
export async function showInStream(
  { tasks, output }: Pick<CoreStores, 'tasks' | 'output'>,
  asker: string | undefined,
  round: number,
  notice: Notice,
): Promise<void> {
  const [member] = asker === undefined ? [] : await tasks.findTreeTasks([asker]);
  const top = member && (await tasks.find(member.path[0] ?? member.id));
  if (top === undefined) return;
  const chunk = {
    type: BUDGET,
    id: `budget-${round + 1}`,
    data: { ...notice, task: asker, key: approvalKeyOf(round) },
  };
  // No attempt has the token 0.
  const segment = `${segmentId(0, round)}.${notice.state}.${asker}`;
  const changes = [{ segment, items: [JSON.stringify(chunk)], note: { done: true as const } }];
  await output.write({ id: top.id, token: 0, attempt: top.attempt, channel: 'chunks', batch: NOTICE_BATCH, changes });
}
