// Keeps workflows and graphs from starting in a process that cannot use the database with their histories.
import { errorMessage } from '../../base/errors/record.js';
import type { Instance } from '../instance.js';
import { DatabaseUnavailable } from '../recovery/errors.js';
import { GRAPH_TAG } from '../tasks/rules/of-workflow.js';
import { WORKFLOW_TAG } from './rules.js';

/** Short, since another agent may have the database. */
const DEFERRED_MS = 2000;

export const needsDatabase = (tags: readonly string[] = []): boolean =>
  tags.includes(WORKFLOW_TAG) || tags.includes(GRAPH_TAG);

export const deferralFor = (problem: unknown): Error =>
  DatabaseUnavailable(errorMessage(problem), { details: { retry_after_ms: DEFERRED_MS } });

/** The error that defers such a task, or undefined if it may start. Never rejects. */
export async function databaseRefusal({ ports }: Instance): Promise<Error | undefined> {
  const problem = await ports.database?.problem();
  return problem && deferralFor(problem);
}
