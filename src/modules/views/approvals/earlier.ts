// Finds the decision that an approval already has, so that a caller who has lost a response learns its outcome.
import { isoTime } from '../../../base/time/clock.js';
import { APPROVAL } from '../../../core/queue/task/rules/reserved-keys.js';
import { questionsOf } from '../../../core/tasks/approvals/questions.js';
import { keyLabelsOf } from '../overview/key-labels.js';
import type { EarlierDecision } from './contract.js';
import type { InboxStores } from './ports.js';

/** undefined: the approval is open, or nobody has decided it. Without a key, the latest decision of the task counts. */
export async function readEarlierDecision(
  { tasks, overviews }: Pick<InboxStores, 'tasks' | 'overviews'>,
  { id, key, caller }: { readonly id: string; readonly key: string | undefined; readonly caller: string },
  now: number,
): Promise<EarlierDecision | undefined> {
  const [task, log] = await Promise.all([tasks.find(id), tasks.log(id)]);
  const isMeant = (other = APPROVAL): boolean => key === undefined || key === other;
  if (task === undefined || (await questionsOf(tasks, task, now)).some((open) => isMeant(open.key))) return undefined;
  for (const entry of log.toReversed()) {
    if (!('act' in entry) || (entry.act !== 'approved' && entry.act !== 'refused') || !isMeant(entry.key)) continue;
    const { act: outcome, by = '', at } = entry;
    const label = (await keyLabelsOf(overviews, [by])).get(by);
    return { outcome, by, ...(label && { by_label: label }), at: isoTime(at), own: by === caller };
  }
  return undefined;
}
