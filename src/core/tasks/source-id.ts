// Finds work by its source id: the id of the message or webhook from which a trigger started it, or its idempotency key.
//
// Invariant: a lookup reads only an index, sees only the caller's scope, and never chooses between several matches.
import { RANDOM_KEY_PREFIX } from '../../base/wire/random-key.js';
import type { Scope } from '../access/contract.js';
import { DELIVERY_CAPABILITY } from '../ports/reserved-names.js';
import { runIdOfKey } from '../queue/submit/prepare.js';
import { findOwner } from '../queue/submit/tenant-keys.js';
import { newName } from '../queue/submit/tenant-names.js';
import { IdAmbiguous } from '../queue/task/errors.js';
import type { TaskLookup } from '../queue/task/lookup.js';
import type { Origin } from '../queue/task/origin.js';
import { sourceId, type Task } from './contract.js';
import type { TaskListing } from './queries/store.js';
import { isInScope } from './scope.js';
import { eachTask } from './views/list.js';

type Tasks = TaskListing & TaskLookup;

export interface SourceMatch {
  /** A task, or a run. */
  readonly id: string;
  readonly tenant?: string | undefined;
  readonly capability?: string;
}

export interface SourceQuery {
  readonly scope?: Scope | undefined;
  readonly tenant?: string | undefined;
  readonly states?: readonly Task['status'][];
  /** Default: MAX_MATCHES. */
  readonly limit?: number;
}

const MAX_MATCHES = 20;

/** The keys of steps, and those that a client makes up for its retries, mean nothing to an operator. */
export function sourceIdOfKey(key: string | undefined, origin: Pick<Origin, 'parent' | 'payer'>): string | undefined {
  if (key === undefined || (origin.parent ?? origin.payer) !== undefined || key.startsWith(RANDOM_KEY_PREFIX))
    return undefined;
  return sourceId.safeParse(key).data;
}

/** Newest first. */
export async function findBySourceId(tasks: Tasks, wanted: string, query: SourceQuery = {}): Promise<SourceMatch[]> {
  const { scope, tenant, states, limit = MAX_MATCHES } = query;
  const found: SourceMatch[] = [];
  const add = async (match: SourceMatch): Promise<void> => {
    if ((tenant !== undefined && match.tenant !== tenant) || found.some(({ id }) => id === match.id)) return;
    if (scope === undefined || (await isInScope(tasks, scope, match.id))) found.push(match);
  };
  for await (const task of eachTask(tasks, { sourceId: wanted, states, outline: true, limit: 1000 })) {
    // A stored delivery that has completed has passed its id on to its work.
    if (task.capability !== DELIVERY_CAPABILITY || task.status !== 'completed') await add(task);
    if (found.length === limit) return found;
  }
  // Runs, merged submissions, the tasks of handlers and those of release 0.6.0 record no key, but it determines their id.
  const owners = states === undefined ? [undefined, ...(tenant === undefined ? (scope?.tenants ?? []) : [tenant])] : [];
  for (const owner of owners) {
    const id = runIdOfKey(newName('idempotency key', wanted, { tenant: owner }));
    const stored = await findOwner(tasks, id);
    if (stored !== undefined) await add({ id: (await tasks.survivorOf(id)) ?? id, tenant: stored.tenant });
  }
  return found;
}

/** For filters: the ids of all tasks and runs with this source id. */
export async function idsOfSource(tasks: Tasks, wanted: string, tenant: string | undefined): Promise<string[]> {
  const found = await findBySourceId(tasks, wanted, { tenant, limit: Number.POSITIVE_INFINITY });
  return found.map(({ id }) => id);
}

/** The id of the only work with this source id, if any has it. Rejects with ID_AMBIGUOUS. */
export async function resolveSourceId(tasks: Tasks, wanted: string, query?: SourceQuery): Promise<string | undefined> {
  const found = await findBySourceId(tasks, wanted, query);
  if (found.length <= 1) return found[0]?.id;
  throw IdAmbiguous(wanted, matchesText(found), { details: { ids: found.map(({ id }) => id) } });
}

/** Such as 'key-7d31 (book, tenant acme), key-90ab (book)'. */
export const matchesText = (found: readonly SourceMatch[]): string =>
  found
    .map(
      ({ id, capability = 'run', tenant }) =>
        `${id} (${capability}${tenant === undefined ? '' : `, tenant ${tenant}`})`,
    )
    .join(', ');
