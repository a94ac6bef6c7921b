// The strict form of request and response events, for programs with typed models: every field is present, `event_id` is
// a UUID, `timeout_seconds` an integer and `error` a string. The types are declared here, since src/base/wire/ cannot import
// the features.
import { hash } from 'node:crypto';
import { z } from 'zod';
import { type PriorityInput, toPriority, toWord } from '../priority.js';

/** A header of HTTP and AMQP. With the value `true`, the caller gets responses in the strict form. */
export const STRICT_EVENTS = 'muster-strict-events';

export const selectsStrict = (headers: Readonly<Record<string, unknown>>): boolean =>
  headers[STRICT_EVENTS] === 'true' || headers[STRICT_EVENTS] === true;

/** The code of an error that has none. */
const NO_CODE = 'ERROR';

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/** Returns a UUID unchanged, and derives one from any other id, so that repeats of an event keep one id. */
export function uuidOf(id: string): string {
  if (UUID.test(id)) return id;
  const hex = hash('sha256', id, 'hex');
  // The version and variant digits are those of a random UUID, which some models require.
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-8${hex.slice(17, 20)}-${hex.slice(20, 32)}`;
}

interface Request {
  readonly event_id: string;
  readonly parameters: unknown;
  readonly priority: PriorityInput;
  readonly timeout_seconds: number;
  readonly callback_url?: string | null | undefined;
  readonly correlation_id?: string | null | undefined;
}

/** The part of the strict form that every reader of schemas/request.json accepts, and that changes no id. */
export const completeRequest = <R extends Request>(request: R): R => ({
  ...request,
  // Rounded up, since 0 is not a valid timeout. The caller enforces the exact one.
  timeout_seconds: Math.ceil(request.timeout_seconds),
  callback_url: request.callback_url ?? null,
  correlation_id: request.correlation_id ?? null,
});

export const strictRequest = <R extends Request>(request: R): R => ({
  ...completeRequest(request),
  event_id: uuidOf(request.event_id),
  parameters: request.parameters ?? {},
  priority: toWord(toPriority(request.priority)),
});

interface Response {
  readonly event_id: string;
  readonly result?: unknown;
  readonly error?: { readonly code: string; readonly message: string } | null | undefined;
  readonly duration_ms: number;
}

export const strictResponse = ({ error, ...response }: Response): object => ({
  ...response,
  event_id: uuidOf(response.event_id),
  result: response.result ?? null,
  error: error == null ? null : error.code === NO_CODE ? error.message : `${error.code}: ${error.message}`,
  duration_ms: Math.round(response.duration_ms),
});

/** The `error` of a strict response, as the core has it. */
export const errorInText = z.string().transform((message) => ({ code: NO_CODE, message }));
