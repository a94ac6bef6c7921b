// The operation that deletes finished work ahead of the retention policy.
import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { durationMs } from '../../base/time/duration.js';
import { takes } from '../../base/validation/named-schemas.js';
import { type PurgeReport, purgeReport } from '../../core/ports/retention/contract.js';
import { type PurgeOptions, purge } from '../../modules/storage/retention/purge.js';
import { journaled } from './journaled.js';
import { type Caller, operation } from './operation.js';

const request = takes(
  'PurgeRequest',
  z.strictObject({
    before: z.string().min(1).max(64).meta({
      description: 'now, an age such as 7d, a date in UTC such as 2026-01-31, or a time with its zone in ISO 8601.',
    }),
    dry_run: z.boolean().optional().meta({ description: 'If true, only counts.' }),
  }),
);

/** Declares no `changes`, because its journal entry has the counts. */
const purgeFinished = operation({
  id: 'purge',
  path: 'POST /api/v1/purge',
  command: 'purge',
  role: 'admin',
  summary: 'Delete work that finished before a time',
  description: 'Keeps unfinished work, what that still needs, and dead letters. It is safe to repeat.',
  input: request,
  output: purgeReport,
  answer: 'What was deleted, and what was kept.',
  run: (caller, given) => purgeAs(caller, given),
});

export const operations = [purgeFinished];

export async function purgeAs(
  { client: { instance }, actor, label }: Caller,
  { before, dry_run: dryRun = false }: z.output<typeof request>,
  listeners: Pick<PurgeOptions, 'onProgress' | 'onWait'> = {},
): Promise<PurgeReport> {
  const options = { before: readBefore(before), dryRun, ...listeners };
  if (dryRun) return purge(instance, options);
  const details = label === undefined ? undefined : { actor_label: label };
  return journaled(
    instance,
    { actor, action: 'store.purge', object: `before ${before}`, details },
    () => purge(instance, options),
    (report) => ({ finished_before: report.before, deleted: report.deleted, kept: report.kept }),
  );
}

/** A time without a zone is refused, since the caller and the API server may read it differently. */
const pastTime = z.union([z.iso.date(), z.iso.datetime({ offset: true })]);

function readBefore(text: string): PurgeOptions['before'] {
  const ageMs = text === '0s' || text === 'now' ? 0 : durationMs(text);
  if (ageMs !== undefined) return { ageMs };
  if (pastTime.safeParse(text).success) return { at: Date.parse(text) };
  throw InvalidInput(
    'The time',
    `'${text}' is neither an age such as 7d, a date such as 2026-01-31, nor a time such as 2026-01-31T12:00:00Z`,
  );
}
