// Maps runs to partitions. The id of a spread run ends with its partition number, as in '-_3'. All other runs are in
// partition 0, along with all installation-wide state.
import { InvalidInput, StoreUnreachable } from './errors/errors.js';
import { slotOf } from './redis/slot.js';

/** Only generated ids carry a partition: a user may name a run 'build-_3'. */
const SPREAD = /^(?:[0-9a-z]{20}|key-[0-9a-f]{40})-_(\d{1,2})$/;

/** Maximum partitions per installation. */
export const MAX_PARTITIONS = 64;

/** The partition in the id of a run, task or dead letter, or in '#run:<id>'. Undefined if the run is not spread. */
function spreadTo(id: string): number | undefined {
  if (!id.includes('-_')) return undefined;
  const [run] = id.replace(/^#run:/, '').split(/[.:]/, 1) as [string];
  const partition = SPREAD.exec(run)?.[1];
  return partition === undefined ? undefined : Number(partition);
}

export const partitionOf = (id: string): number => spreadTo(id) ?? 0;

/** Whether this process knows the partition of a task. `partitions`: undefined if it knows only one. */
export const isKnown = (id: string, partitions: { readonly count: number } | undefined): boolean =>
  partitionOf(id) < (partitions?.count ?? 1);

/**
 * The error for a task in an unknown partition, as when this process has a smaller MUSTER_PARTITIONS than the others.
 */
export const PartitionUnknown = (id: string) =>
  StoreUnreachable(
    `Task '${id}' is in a partition that this process does not know`,
    'restart it, with the same MUSTER_PARTITIONS as the others',
  );

/** Whether a run is spread over the partitions. A spread run may also land in partition 0. */
export const isSpread = (id: string): boolean => spreadTo(id) !== undefined;

/** The id of a new run that is spread over `partitions` partitions. */
export const spreadId = (run: string, partitions: number): string => `${run}-_${slotOf(run) % partitions}`;

/** The id of a new run in the same partition as another one. */
export const colocatedId = (other: string, run: string): string =>
  isSpread(other) ? `${run}-_${partitionOf(other)}` : run;

/** The fields that determine whether a task can be spread. */
export interface PlacedTask {
  readonly capability: string;
  readonly tenant?: string | undefined;
  readonly limits?: readonly unknown[] | undefined;
  readonly locks?: readonly string[] | undefined;
  readonly unique?: unknown;
  readonly order_key?: string | undefined;
  readonly route?: string | undefined;
}

/** The first option of a task that requires installation-wide state, if any. */
export function globalNeed({ limits = [], locks = [], unique, order_key, route }: PlacedTask): string | undefined {
  if (limits.length > 0) return 'limits';
  if (locks.length > 0) return 'locks';
  if (unique !== undefined) return 'unique';
  if (order_key !== undefined) return 'order_key';
  return route === undefined ? undefined : 'route';
}

/** Throws INVALID_INPUT if a task in, or submitted on behalf of, a spread run requires installation-wide state. */
export function checkColocated(run: string, tasks: readonly PlacedTask[]): void {
  if (!isSpread(run)) return;
  for (const task of tasks) {
    const need = globalNeed(task);
    if (need === undefined) continue;
    throw InvalidInput(
      `The task for '${task.capability}'`,
      `it has '${need}', which has no effect because run '${run}' may be in any partition; remove the option, or remove that run's capability from MUSTER_SPREAD`,
    );
  }
}

/** Limits are enforced in partition 0 only. */
export const LimitsSpread = (capability: string, cause: string) =>
  InvalidInput(
    `The capability '${capability}'`,
    `it declares limits, which apply only in the first partition, but ${cause}; remove the limits, or remove it and the capabilities that submit it from MUSTER_SPREAD`,
  );
