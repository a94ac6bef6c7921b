// The schemas of a row of the outbox, which is also the body of its dead letter, and of the outbox's state.

import { z } from 'zod';
import { storedLevel } from '../../../base/defaults.js';
import { propertyOf } from '../../../base/errors/record.js';
import { limitKey, runId, shortString, taskId } from '../../../base/names.js';
import { extrasIn, type TraceExtras } from '../../../base/telemetry/trace-extras.js';
import { withAlternatives } from '../../../base/validation/alternatives.js';
import { OUTBOX_ALTERNATIVES } from '../../../base/wire/task-alternatives.js';
import { grantedRequest, type ReplyRequest } from '../../../core/queue/replies/request.js';
import { untrusted } from '../../../core/queue/task/untrusted/contract.js';
import { singleTaskSpec, sourceId, taskMessage } from '../../../core/tasks/contract.js';
import { messageKey, stepName } from '../../../core/workflows/histories/contract.js';

/** What the writer passes on to the work. Unknown fields are refused, since one might restrict the work. */
const origin = z.strictObject({
  // An invalid trace context must not cost the task, so only traceOfRow() checks these.
  traceparent: z.unknown().optional(),
  tracestate: z.unknown().optional(),
  baggage: z.unknown().optional(),
  tenant: limitKey.optional(),
  untrusted: untrusted.optional(),
  parent: taskId.optional(),
  payer: taskId.optional(),
  root: runId.optional(),
  /** Rows of releases up to 0.6.0 have it. */
  defaults: storedLevel.optional(),
});

/** Where the outcome goes. */
export const replyFields = z.object({ reply_to: shortString.optional(), correlation_id: shortString.optional() });

const options = singleTaskSpec
  .omit({ capability: true, parameters: true, order_key: true, after: true })
  .extend(replyFields.shape);

/** The submission validates `capability`, `parameters` and `order_key`. */
export const outboxRow = z
  .strictObject({
    id: runId,
    capability: z.string().nullish(),
    topic: z.string().nullish(),
    parameters: z.unknown().optional(),
    order_key: z.string().nullish(),
    options: withAlternatives(options, OUTBOX_ALTERNATIVES).nullish(),
    origin: origin.nullish(),
  })
  .refine(({ capability, topic }) => (typeof capability === 'string') !== (typeof topic === 'string'), {
    error: "set either 'capability' or 'topic'",
  })
  .refine(({ topic, order_key, options }) => typeof topic !== 'string' || (order_key ?? options ?? null) === null, {
    error: "an event has no 'order_key' or 'options'",
  });
export type OutboxRow = z.infer<typeof outboxRow>;

const messageName = stepName.refine((name) => !name.startsWith('#'), { error: "it begins with '#'" });

/** An event or a message for a workflow. It uses the existing columns, so that their privileges still suffice. */
export const messageRow = z.strictObject({
  id: runId,
  capability: z.null().optional(),
  topic: z.null().optional(),
  parameters: z.unknown().optional(),
  order_key: z.string().nullish(),
  options: z
    .strictObject({
      workflow: taskId,
      event: messageName.optional(),
      inbox: messageName.optional(),
      key: messageKey.optional(),
      by: z.string().max(500).optional(),
    })
    .refine(({ event, inbox }) => (event === undefined) !== (inbox === undefined), {
      error: "set either 'event' or 'inbox'",
    }),
  origin: origin.nullish(),
});
export type MessageRow = z.infer<typeof messageRow>;
export type Row = OutboxRow | MessageRow;

export const isMessage = (row: unknown): row is MessageRow =>
  typeof propertyOf(row, 'capability') !== 'string' && ['options', 'workflow'].reduce(propertyOf, row) !== undefined;

/** Also of an invalid row. PostgreSQL cannot extract it from JSON that contains \u0000. */
export function tenantOfRow(row: unknown): string | undefined {
  const [stated, inherited] = ['options', 'origin'].map((column) => propertyOf(propertyOf(row, column), 'tenant'));
  return limitKey.safeParse(stated ?? inherited).data;
}

/** The trace context of a row, also of an invalid one. The SDKs nest its headers in `traceparent`; see write.ts. */
export function traceOfRow(row: unknown): { traceparent: string | undefined; traceExtras: TraceExtras | undefined } {
  const origin = propertyOf(row, 'origin');
  const given = propertyOf(origin, 'traceparent');
  const headers: Record<string, unknown> = Object(typeof given === 'object' && given !== null ? given : origin);
  return {
    traceparent: taskMessage.shape.traceparent.safeParse(headers.traceparent).data,
    traceExtras: extrasIn(headers),
  };
}

/** Also of an invalid row. */
export function replyOfRow(row: unknown): ReplyRequest | undefined {
  const given = (field: string) => shortString.safeParse(['options', field].reduce(propertyOf, row)).data;
  const destination = given('reply_to');
  if (destination === undefined) return undefined;
  return grantedRequest(destination, {
    correlationId: given('correlation_id'),
    traceparent: traceOfRow(row).traceparent,
  });
}

/** The idempotency key from which an SDK has derived the row's id. It is nested like the trace headers. */
export const sourceIdOfRow = (row: unknown): string | undefined =>
  sourceId.safeParse(['origin', 'traceparent', 'source_id'].reduce(propertyOf, row)).data;

export const outboxState = z.strictObject({
  rows: z.int().meta({ description: 'The committed rows that wait for the relay, counted up to 100,000.' }),
  lag_ms: z.int().meta({ description: 'The age of the first of them, or 0.' }),
});
export type OutboxState = z.infer<typeof outboxState>;
