// Keeps a process that cannot use the database with the histories from starting workflows and graphs, or sending to them.

import { inBackground } from '../../../base/async/service.js';
import { errorMessage } from '../../../base/errors/record.js';
import { isStoreOutage } from '../../../base/errors/store-outage.js';
import type { CoreInstance } from '../../instance.js';
import { DatabaseUnavailable } from '../../ports/recovery/errors.js';
import { GRAPH_TAG, WORKFLOW_TAG } from '../../queue/task/rules/of-workflow.js';
import type { Grant } from '../../queue/task/store-types.js';

/** Short, since another agent may have the database. */
const DEFERRED_MS = 2000;

export const needsDatabase = (tags: readonly string[] = []): boolean =>
  tags.includes(WORKFLOW_TAG) || tags.includes(GRAPH_TAG);

export const deferralFor = (problem: unknown): Error =>
  DatabaseUnavailable(errorMessage(problem), { details: { retry_after_ms: DEFERRED_MS } });

/** The error that defers such a task, or undefined if it may start. Never rejects. */
export async function databaseRefusal({ ports, emitter, id }: CoreInstance): Promise<Error | undefined> {
  if (ports.database === undefined) return undefined;
  const problem = await ports.database.problem();
  inBackground(
    emitter,
    'announce',
    ports.database.announce(problem && `'${id}' cannot use PostgreSQL: ${errorMessage(problem)}`),
  );
  return problem && deferralFor(problem);
}

/** The same for a plain task that an outage has deferred, so that its handler runs again only after that outage. */
export async function outageRefusal({ ports }: CoreInstance, grant: Grant): Promise<Error | undefined> {
  if (ports.postgres === undefined || grant.attempt - 1 <= grant.failedAttempts) return undefined;
  const error = (await ports.tasks.find(grant.id))?.error;
  if (!isStoreOutage(error) && error?.code !== DatabaseUnavailable.code) return undefined;
  const problem = (await ports.database!.problem()) ?? (await ports.database!.probe());
  return problem && deferralFor(problem);
}

/**
 * Rejects with STORE_UNAVAILABLE if this process would write to Redis, and the workflow would read from PostgreSQL. Only
 * a history that has begun in Redis is certain to stay there (joined-store.ts).
 */
export async function requireStoreOf({ ports }: CoreInstance, id: string): Promise<void> {
  if (ports.postgres !== undefined) return;
  const problem = await ports.database?.problem();
  if (problem !== undefined && ((await ports.workflows.find(id))?.token ?? 0) === 0) throw problem;
}
