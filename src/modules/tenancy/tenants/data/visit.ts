// What the stages of a walk share.

import { NotSupported } from '../../../../base/errors/errors.js';
import type { TaskCursor } from '../../../../core/queue/task/lookup.js';
import type { Task } from '../../../../core/tasks/contract.js';
import type { PageFilter } from '../../../../core/tasks/queries/store.js';
import type { TenantHost } from '../ports.js';
import type { Kind, Problem } from './contract.js';
import type { Ownership } from './ownership.js';
import type { TenantData } from './redis-store.js';
import type { Found } from './store.js';

export interface Visitor {
  readonly purpose: 'count' | 'export' | 'erase';
  /** Recorded as the one who cancels and revokes. */
  readonly actor: string;
  /** Counts, exports or erases. The walk continues when it resolves. */
  found(kind: Kind, found: Found): Promise<void>;
  problem(problem: Problem): void;
  /** What the reader of an export gets of a line, if not all of it. undefined: nothing. */
  readonly shown?: (line: object) => object | undefined;
}

export interface Visit extends Visitor {
  readonly instance: TenantHost;
  readonly owns: Ownership;
  /** By partition. */
  readonly data: readonly [TenantData, ...TenantData[]];
}

export interface TenantVisit extends Visit {
  readonly tenant: string;
}

export function dataOf({ ports }: { readonly ports: Pick<TenantHost['ports'], 'tenantData'> }): Visit['data'] {
  if (ports.tenantData !== undefined) return ports.tenantData as Visit['data'];
  throw NotSupported(
    'An installation in memory cannot export or erase data',
    'Stop the process, which discards all its data, or use Redis and RabbitMQ',
  );
}

/** Reads every task, in Redis and in the archive. It uses no index of tenants, since versions before 0.2 wrote none. */
export async function* taskPages(
  { ports }: TenantHost,
  filter: Omit<PageFilter, 'limit'>,
): AsyncGenerator<readonly Task[]> {
  let from: TaskCursor | undefined;
  do {
    const page = await ports.tasks.page({ ...filter, limit: 500 }, from);
    yield page.tasks;
    from = page.next;
  } while (from !== undefined);
}
