// Reads the Redis index of tasks awaiting approval, which the task scripts maintain.

import { loadReader, loadScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import type { TaskStore } from '../../stores.js';
import { aboutApprovals } from '../rules/approvals.js';
import { indexedTenant, taskPages } from './pages.js';
import type { WaitingForApproval } from './store.js';

const FOLDER = 'core/tasks/queries';
const read = loadReader(FOLDER, 'approvals');
const entriesOfTasks = loadScript(FOLDER, 'tenant-approvals');
/** The number of entries read per call. */
const PAGE = 200;
/** The maximum number of entries scanned per page. Some may belong to tasks that resumed without an approval. */
const MAX_SEEN = 1000;

export function readApprovals(
  connection: TaskConnection,
  limit: number,
  from = '',
  tenant?: string,
): ReturnType<TaskStore['approvals']> {
  const pages =
    tenant === undefined
      ? allEntries(connection, from, Math.min(limit, PAGE))
      : tenantEntries(connection, from, tenant);
  return withStoreErrors(() => readEntries(connection, pages, limit), 'approvals');
}

async function* allEntries(
  { redis, keys }: TaskConnection,
  from: string,
  firstSize = PAGE,
): AsyncGenerator<readonly string[]> {
  for (let last = from, size = firstSize; ; size = PAGE) {
    const entries = await redis.zrange(keys.approvals, last === '' ? '-' : `(${last}`, '+', 'BYLEX', 'LIMIT', 0, size);
    if (entries.length > 0) yield entries;
    if (entries.length < size) return;
    last = entries.at(-1)!;
  }
}

/** Reads the tenant's tasks or all approvals, whichever are fewer. */
async function* tenantEntries(
  connection: TaskConnection,
  from: string,
  tenant: string,
): AsyncGenerator<readonly string[]> {
  const { redis, keys, execute } = connection;
  const entriesOf = async (ids: readonly string[]) => (await execute(entriesOfTasks, [tenant, ...ids])) as string[];
  const isIndexed = (await indexedTenant(redis, keys, tenant)) !== undefined;
  if (isIndexed && (await redis.zcard(keys.tenantRuns(tenant))) < (await redis.zcard(keys.approvals))) {
    const entries: string[] = [];
    for await (const places of taskPages(redis, keys, { tenant }))
      entries.push(...(await entriesOf(places.map(({ id }) => id))).filter((entry) => entry > from));
    for (entries.sort(); entries.length > 0;) yield entries.splice(0, PAGE);
    return;
  }
  for await (const entries of allEntries(connection, from)) {
    const own = new Set(await entriesOf(entries.map((entry) => entry.split(' ')[1]!)));
    if (own.size > 0) yield entries.filter((entry) => own.has(entry));
  }
}

async function readEntries(
  { execute }: TaskConnection,
  pages: AsyncIterable<readonly string[]>,
  limit: number,
): ReturnType<TaskStore['approvals']> {
  const tasks: WaitingForApproval[] = [];
  let seen = 0;
  for await (const entries of pages) {
    const answers = (await execute(read, entries)) as (0 | [string, string, string, string, ...string[]])[];
    for (const [i, answer] of answers.entries()) {
      const last = entries[i]!;
      if (answer === 0) continue;
      const [capability, labels, risk, tenant, ...about] = answer;
      const asked = about.flatMap((key, n) =>
        n % 3 === 0 ? [{ key, risk: about[n + 1], question: about[n + 2] }] : [],
      );
      asked.sort((a, b) => (a.key < b.key ? -1 : 1));
      const approvals = asked.map(({ key }) => key);
      const risks = approvals.length === 0 ? [risk] : asked.map((one) => one.risk);
      const [since, id] = last.split(' ') as [string, string];
      // A task of format 1 has no copy of its run's labels.
      const [own, ofRun] = JSON.parse(labels);
      tasks.push({
        id,
        ...(tenant !== '' && { tenant }),
        capability,
        since: Number(since),
        labels: { ...own, ...ofRun },
        approvals,
        ...aboutApprovals(
          approvals,
          risks,
          asked.map(({ question }) => question),
        ),
      });
      if (tasks.length === limit) return { tasks, next: last };
    }
    seen += entries.length;
    if (seen >= MAX_SEEN) return { tasks, next: entries.at(-1)! };
  }
  return { tasks };
}
