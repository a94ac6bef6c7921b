// Lists everything that waits for a person: tasks with open approvals, and proposed actions of sessions.
//
// Invariant: the pages together hold each waiting item exactly once, ordered by its position '<since> <id>'.

import { splitTaskId } from '../../../base/names.js';
import { chronologicalKey } from '../../../base/paging.js';
import { isoTime } from '../../../base/time/clock.js';
import { handlerQuestions, startQuestion } from '../../../core/tasks/approvals/questions.js';
import type { WaitingForApproval } from '../../../core/tasks/queries/store.js';
import { pendingActions } from '../../collaboration/sessions/pending.js';
import { joinPath } from '../tree/names.js';
import { withPaths } from '../tree/paths.js';
import type { Inbox, InboxItem } from './contract.js';
import type { InboxReader } from './ports.js';

type Stores = Pick<InboxReader, 'tasks' | 'sessions' | 'overviews' | 'now'>;

const EXACT_COUNT = 100;
const COUNTED_PER_READ = 1000;

const positionOf = ({ id, since }: InboxItem): string => chronologicalKey({ id, openedAt: Date.parse(since) });

/** `after` and `next` are positions. Sessions belong to no tenant. */
export async function readInbox(stores: Stores, limit: number, after?: string, tenant?: string): Promise<Inbox> {
  const [page, actions] = await Promise.all([
    taskItems(stores, limit, after, tenant),
    tenant === undefined ? actionItems(stores) : [],
  ]);
  // Unread tasks may precede an action that lies beyond the end of the page of tasks.
  const isInPage = (position: string): boolean => position > (after ?? '') && position <= (page.next ?? position);
  const all = [...page.items, ...actions.filter((item) => isInPage(positionOf(item)))];
  all.sort((a, b) => (positionOf(a) < positionOf(b) ? -1 : 1));
  const items = all.slice(0, limit);
  const next = all.length > limit ? positionOf(items.at(-1)!) : page.next;
  const hasAllTasks = after === undefined && page.next === undefined;
  const counted = hasAllTasks ? page.items.length : await countTasks(stores, tenant);
  return { items, total: counted + actions.length, ...(next && { next }) };
}

/** A page of the inbox without the actions of sessions. */
export async function taskItems(stores: Stores, limit: number, after?: string, tenant?: string) {
  const [page, now] = await Promise.all([stores.tasks.approvals(limit, after, tenant), stores.now()]);
  const named = await withPaths(stores.tasks, page.tasks, ({ id }) => id, tenant);
  const items = await Promise.all(named.map((task) => taskItem(stores, task, now)));
  return { items: items.flat(), next: page.next };
}

/** The index also has expired and withdrawn questions, so its size is used only for a long list. */
async function countTasks({ tasks, overviews }: Stores, tenant: string | undefined): Promise<number> {
  if (tenant !== undefined) return countOfTenant(tasks, tenant);
  const { tasks: first, next } = await tasks.approvals(EXACT_COUNT);
  return next === undefined ? first.length : overviews.countApprovals();
}

async function countOfTenant(tasks: Stores['tasks'], tenant: string): Promise<number> {
  let count = 0;
  let from: string | undefined;
  do {
    const page = await tasks.approvals(COUNTED_PER_READ, from, tenant);
    count += page.tasks.length;
    from = page.next;
  } while (from !== undefined);
  return count;
}

/** Empty if the task's questions were answered since it was listed. */
async function taskItem(
  { tasks }: Stores,
  { id, tenant, capability, since, labels, approvals, risks, path }: WaitingForApproval & { readonly path?: string },
  now: number,
): Promise<InboxItem[]> {
  const questions =
    approvals.length === 0 ? [startQuestion(risks?.[''])] : await handlerQuestions(tasks, id, approvals, now);
  if (questions.length === 0) return [];
  const name = path ?? joinPath([...new Set([capability, splitTaskId(id).key || capability])]);
  return [
    {
      type: 'task',
      id,
      name,
      since: isoTime(since),
      ...(tenant !== undefined && { tenant }),
      labels: { ...labels },
      questions,
    },
  ];
}

export async function actionItems({ sessions }: Stores): Promise<InboxItem[]> {
  return (await pendingActions(sessions)).map(({ session, topic, action }) => ({
    type: 'action',
    id: `${session}/${action.id}`,
    name: topic,
    since: action.at,
    session,
    action,
  }));
}
