// Audit operations: check all tasks, and repair what is safe to repair.
import { z } from 'zod';
import type { Instance } from '../../app/instance.js';
import { runId } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { TaskNotFound } from '../../core/queue/task/errors.js';
import { audit as runAudit, repair as runRepair } from '../../modules/views/audit/run.js';
import { operation } from './operation.js';

const report = gives(
  'AuditReport',
  z.strictObject({
    conserved: z.boolean().meta({
      description:
        'True if every task is in exactly the queues and indexes that its state requires, and no dead letter is waiting to be indexed.',
    }),
    states: z.record(z.string(), z.int()),
    tasks: z.int(),
    runs: z.int(),
    queues: z.int(),
    letters: z.int().meta({ description: 'Dead letters in the index.' }),
    indexing: z.int().meta({ description: 'Dead letters waiting to be indexed. Their tasks were not checked.' }),
    unsettled: z
      .int()
      .meta({ description: 'Runs that could not be checked, because they changed each time they were read.' }),
    miscounted: z.int().optional().meta({
      description:
        'Tasks that the counts of waiting work have wrong, as after a version before 0.5 has changed them. They are no drift.',
    }),
    drift: z.int().meta({ description: 'Number of inconsistencies in tasks, runs and queues.' }),
    findings: z
      .array(
        z.looseObject({
          rule: z.string(),
          subject: z.string(),
          kind: z.enum(['task', 'run', 'queue']),
          what: z.string(),
          harm: z.string(),
          next: z.string().optional().meta({ description: 'The manual fix, if there is no safe automatic repair.' }),
          mended: z.boolean().optional(),
        }),
      )
      .meta({ description: 'The first thousand problems.' }),
    duration_ms: z.number(),
  }),
);
const which = { run: runId.optional().meta({ description: 'Check only this run, and no queues.' }) };

const audit = operation({
  id: 'audit',
  path: 'GET /api/v1/audit',
  command: 'audit',
  role: 'operator',
  summary: 'Check that every task is in the queues and indexes that its state requires',
  description: 'Reads all stored tasks, about 10,000 per second, while the fleet keeps running. Changes nothing.',
  input: z.strictObject(which),
  output: report,
  answer: 'The problems that were found.',
  errors: ['TASK_NOT_FOUND', 'BROKER_UNAVAILABLE'],
  async run({ client: { instance } }, { run }) {
    await checkRun(instance, run);
    return runAudit(instance, { run });
  },
});

/** Declares no `changes`, because repair() writes its own journal entry, which lists the repairs. */
const repairAudit = operation({
  id: 'repairAudit',
  path: 'POST /api/v1/audit/repair',
  command: 'audit',
  role: 'admin',
  summary: 'Check all tasks, and repair what is safe to repair',
  input: takes('AuditRepair', z.strictObject(which)),
  output: report,
  answer: 'The problems that were found, and which of them were repaired.',
  errors: ['TASK_NOT_FOUND', 'BROKER_UNAVAILABLE'],
  async run({ client: { instance }, actor }, { run }) {
    await checkRun(instance, run);
    return runRepair(instance, actor, { run });
  },
});

export const operations = [audit, repairAudit];

async function checkRun({ ports }: Instance, run: string | undefined): Promise<void> {
  if (run !== undefined && (await ports.tasks.findRun(run)) === undefined) throw TaskNotFound(run);
}
