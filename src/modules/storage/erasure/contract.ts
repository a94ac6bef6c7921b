// What selects the trees of an erasure, and what the erasure reports.
import { z } from 'zod';
import { taskId } from '../../../base/names.js';
import { gives, takes } from '../../../base/validation/named-schemas.js';
import { taskLabels } from '../../../core/tasks/contract.js';
import { counts, problem } from '../../tenancy/tenants/data/contract.js';

export const eraseRequest = takes(
  'EraseRequest',
  z.strictObject({
    id: taskId.optional().meta({ description: 'The task, run or workflow at the top of the tree.' }),
    labels: taskLabels.optional().meta({ description: 'Instead of `id`: every tree that has all of these labels.' }),
    dry_run: z.boolean().optional().meta({ description: 'If true, only counts.' }),
  }),
);
export type Selection = Omit<z.infer<typeof eraseRequest>, 'dry_run'>;

export const MAX_LISTED_ROOTS = 100;

export const workCounts = counts
  .pick({
    tasks: true,
    histories: true,
    dead_letters: true,
    messages: true,
    blobs: true,
    events: true,
    decisions: true,
    deliveries: true,
    notifications: true,
    threads: true,
    votes: true,
    unique_keys: true,
  })
  .extend({
    trees: z.int().meta({ description: 'Trees with stored tasks.' }),
    database_rows: z
      .int()
      .meta({ description: "Rows of the outbox and of transactional steps in the application's database." }),
    shared_blobs: z.int().meta({ description: 'Artifacts that are kept, because other work refers to them.' }),
  });

export const workErasure = gives(
  'WorkErasure',
  z.strictObject({
    dry_run: z.boolean().meta({ description: 'If true, nothing is changed, and the counts are a forecast.' }),
    status: z
      .enum(['completed', 'incomplete'])
      .meta({ description: 'incomplete: see `problems`. Repeating the erasure continues it.' }),
    /** The ids of the first 100 trees. */
    roots: z.array(z.string()).meta({ description: `The ids of the first ${MAX_LISTED_ROOTS} trees.` }),
    /** What was found, by kind. */
    counts: workCounts,
    /** What could not be reached, each with the next step. */
    problems: z.array(problem),
  }),
);
/** What client.erase() has erased, and what it could not reach. */
export type WorkErasure = z.infer<typeof workErasure>;
