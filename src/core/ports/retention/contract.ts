// What a purge reports, and the terms on which stores review what they hold.
//
// A store's index says only when to check an entry. Whether to delete it follows from its end time and the policy at
// that moment. A sweep checks the entries that are due. A review checks all of them, because the policy has changed, a
// process has scheduled a check by its own setting, or an operator purges.
import { z } from 'zod';
import { gives } from '../../../base/validation/named-schemas.js';

/** Makes a review delete what ended before a time, instead of applying the policy. */
export interface Purge {
  /** Unix time in ms. */
  readonly before: number;
  /** Only count. */
  readonly dryRun: boolean;
  /** The capabilities whose queues are known to be empty. */
  readonly drained?: readonly string[];
}

/** The counts of one step of a review. */
export interface Reviewed {
  readonly deleted?: Partial<PurgeReport['deleted']>;
  readonly kept?: Partial<PurgeReport['kept']>;
}

const count = (description: string) => z.int().meta({ description });

export const purgeReport = gives(
  'PurgeReport',
  z.strictObject({
    before: z.string().meta({ description: 'Work that finished before this time was selected.' }),
    dry_run: z.boolean().meta({ description: 'If true, nothing was changed, and the counts are a forecast.' }),
    deleted: z.strictObject({
      runs: count('Runs. A standalone task counts as one.'),
      tasks: count('Their tasks, each with its result, logs, chunks, history and checkpoints.'),
      workflows: count('Workflows that no task runs.'),
      votes: count('Votes that had ended.'),
      threads: count('Closed and archived threads.'),
      sessions: count('Completed sessions.'),
      events: count('Entries of the event feed.'),
    }),
    kept: z.strictObject({
      unfinished: count('Runs and workflows that have not finished, and open votes, threads and sessions.'),
      needed: count('Finished runs and votes that unfinished or newer work may still read.'),
      replayable: count('Finished runs that a dead letter needs for its replay.'),
      queued: count('Runs with a task that ended in a queue, until an agent has dropped its message.'),
      dead_letters: count('Dead letters from before that time. They contain the inputs of their tasks.'),
    }),
  }),
);
export type PurgeReport = z.output<typeof purgeReport>;
