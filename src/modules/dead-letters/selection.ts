// Dead-letter filters, as query parameters and as request body fields.

import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { name, runId, taskId } from '../../base/names.js';
import { compact } from '../../base/objects.js';
import { flag, many, tenantFilter } from '../../base/paging.js';
import { timestamp } from '../../base/time/timestamp.js';
import { takes } from '../../base/validation/named-schemas.js';
import { subscriptionName } from '../../core/messaging/subscriptions/contract.js';
import { LETTER_REASONS } from '../../core/queue/dead-letters/contract.js';
import { readLabels } from '../../core/queue/task/labels.js';
import { sourceId } from '../../core/tasks/contract.js';
import type { LetterFilter } from './rules/filter.js';

/** '<task>:<death>'; for a message without a task, the id that the index gave it. */
export const letterId = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9_-]{0,63}(\.[a-z0-9][a-z0-9_-]{0,62})?(:\d{1,9})?$/, {
  error: "not a dead letter id; expected '<task>:<death>', as shown by 'muster dlq list'",
});
export const letterParams = z.strictObject({
  letter_id: letterId.meta({ description: 'The id of a dead letter, or of a task for its latest dead letter.' }),
});

const common = {
  capability: name.optional().meta({ description: "'unknown' selects messages that name no capability." }),
  subscription: subscriptionName.optional().meta({ description: 'Only the events of this durable subscription.' }),
  tenant: tenantFilter,
  /** Why the task or message failed. */
  reason: z.enum(LETTER_REASONS).optional(),
  fingerprint: z
    .string()
    .regex(/^[0-9a-f]{1,12}$/)
    .optional()
    .meta({ description: 'The fingerprint of a failure group, or a prefix of it.' }),
  since: timestamp.optional().meta({ description: 'Only dead letters from this time or later.' }),
  until: timestamp.optional().meta({ description: 'Only dead letters from this time or earlier.' }),
  text: z.string().min(1).max(500).optional().meta({
    description: 'A case-insensitive substring of the error, the agent or the start of the body.',
  }),
  label: many(z.string().min(1).max(321)).meta({
    description: 'Only work with this label: `name=value`, or `name` for any value. If repeated, all must match.',
  }),
  source_id: sourceId.optional().meta({
    description: 'Only the work that this message id or idempotency key has started, with its descendants.',
  }),
  /** Only the dead letters of this task. */
  task: taskId.optional(),
  /** Only the dead letters of this run. */
  run: runId.optional(),
  agent: z.string().min(1).max(128).optional().meta({ description: 'The agent or instance that last ran the task.' }),
  version: z
    .string()
    .min(1)
    .max(64)
    .optional()
    .meta({ description: 'The version of the agent that last ran the task.' }),
};

export const filterQuery = {
  ...common,
  attempts: z.coerce.number().int().min(1).max(1000).optional().meta({ description: 'At least this many attempts.' }),
  unreadable: flag.meta({ description: 'If true, only messages without a known task.' }),
};

/** The selection in the body of a mutating operation. Selecting every dead letter requires `all`. */
export const selection = takes(
  'LetterSelection',
  z.strictObject({
    ...common,
    ids: z.array(letterId).min(1).max(10_000).optional().meta({ description: 'Ids of dead letters or of tasks.' }),
    attempts: z.int().min(1).max(1000).optional().meta({ description: 'At least this many attempts.' }),
    unreadable: z.boolean().optional().meta({ description: 'If true, only messages without a known task.' }),
    all: z
      .literal(true)
      .optional()
      .meta({ description: 'Selects every dead letter. Required if there is no other filter.' }),
  }),
);

type Given = z.output<typeof selection>;
type Defined<T> = { [K in keyof T]: Exclude<T[K], undefined> };

export function toFilter({ all: _, since, until, label, source_id, ...rest }: Given): LetterFilter {
  const given = {
    ...rest,
    labels: label?.length ? readLabels(label) : undefined,
    sourceId: source_id,
    since: since === undefined ? undefined : Date.parse(since),
    until: until === undefined ? undefined : Date.parse(until),
  };
  return compact(given) as Defined<LetterFilter>;
}

/** Throws INVALID_INPUT if nothing is selected. */
export function selected(given: Given): LetterFilter {
  const filter = toFilter(given);
  if (given.all === true || Object.keys(filter).length > 0) return filter;
  throw InvalidInput('The selection', 'it is empty; specify ids, a filter, or all: true for every dead letter');
}
