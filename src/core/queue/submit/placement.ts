// Chooses the id of a new run, and with it the partition that stores the run.

import { InvalidInput } from '../../../base/errors/errors.js';
import { colocatedId, globalNeed, type PlacedTask, spreadId } from '../../../base/partitions.js';
import type { Names } from '../../../base/time/clock.js';
import type { Partitioning } from '../../stores.js';
import type { Origin } from '../task/origin.js';

export interface PlacementDeps {
  readonly names: Names;
  readonly partitions?: Partitioning | undefined;
  /** Whether the tasks of a capability may be in any partition. */
  readonly spreads: (capability: string) => boolean;
  readonly isTenantLimited: (tenant: string) => Promise<boolean>;
}

/** The id of a new run without an idempotency key. If the run may be in any partition, the id encodes the partition. */
export function newRunId(
  { names, partitions, spreads }: PlacementDeps,
  tasks: readonly PlacedTask[],
  { hops = 0, root }: Origin,
): string {
  const id = names.runId();
  if (partitions === undefined) return id;
  // Handlers wait for the tasks they submit, and a script sees only one partition, usually the root's.
  if (hops > 0 && root !== undefined) return colocatedId(root, id);
  const mayMove = (task: PlacedTask): boolean => spreads(task.capability) && globalNeed(task) === undefined;
  return partitions.used > 1 && tasks.every(mayMove) ? spreadId(id, partitions.used) : id;
}

/**
 * Limits apply only in the first partition, so the new run of a tenant with a limit gets an id that is not spread.
 * Throws INVALID_INPUT if the run cannot move. A tree that began before its tenant had a limit may continue.
 */
export async function atTenantLimits(
  deps: PlacementDeps,
  run: string,
  tasks: readonly PlacedTask[],
  origin: Origin,
  isNew: boolean,
): Promise<string> {
  const isBelow = (origin.hops ?? 0) > 0 && origin.root !== undefined;
  for (const tenant of new Set(tasks.map((task) => task.tenant ?? origin.tenant))) {
    if (tenant === undefined || (isBelow && tenant === origin.tenant)) continue;
    if (!(await deps.isTenantLimited(tenant))) continue;
    if (isNew && !isBelow) return deps.names.runId();
    throw InvalidInput(
      `The task of the tenant '${tenant}'`,
      `the tenant's limit has no effect because run '${run}' may be in any partition; submit the task as a new run`,
    );
  }
  return run;
}
