// What a reader outside the fleet learns of an error or a step. A message may quote a query, a host or another customer's
// data, and a step may hold the answer of a model before the code has checked or masked it.
//
// Invariant: an outsider gets the code of an error, and its message only if the code or the message is meant for callers.
// It gets no result of a step's code.
import { PUBLIC_CODE } from '../../../base/errors/record.js';
import { isRecord } from '../../../base/is-record.js';
import { mapValues } from '../../../base/objects.js';

const UNAVAILABLE = 'The service is unavailable at the moment. Try again later.';
const MESSAGES_FOR_USERS: ReadonlyMap<unknown, string> = new Map([
  ['BUDGET_SPENT', 'The usage limit has been reached.'],
  ['BUDGET_RESERVED', 'Other requests are using the rest of the usage limit. Try again later.'],
  ['MODEL_CALL_FAILED', 'The model could not answer. Try again later.'],
  ['MODEL_TIMED_OUT', 'The model took too long to answer. Try again.'],
  [
    'MESSAGES_REFUSED',
    'The model refused this request. Write again to continue without this message. Earlier files and messages may be left out too.',
  ],
  ['WORK_NOT_REPEATABLE', 'Part of this request has already been carried out. Write a new message to continue.'],
  ['INTERRUPTED', 'The work was interrupted, and did not run again. It may have taken effect.'],
  ['OUTPUT_TOO_LARGE', 'The answer is too long.'],
  ['CIRCUIT_OPEN', UNAVAILABLE],
  ['STORE_UNAVAILABLE', UNAVAILABLE],
]);

const FAILED = 'The task failed.';
export const TOOL_FAILED = 'The tool failed.';
export const messageForUser = (code: string | undefined, otherwise = FAILED): string =>
  MESSAGES_FOR_USERS.get(code) ?? otherwise;

/** The sentence for the outermost error of a chain that has one. */
const messageOfChain = ({ code, cause }: { code?: string; cause?: unknown }): string =>
  MESSAGES_FOR_USERS.get(code) ?? (isRecord(cause) ? messageOfChain(cause) : FAILED);

function messageForTenant(code: string, message: unknown, cause?: unknown): string {
  const isOwnInput = code === 'INVALID_INPUT' && String(message).startsWith("The input of '");
  // The reason of a cancellation, skip or refusal is addressed to the owner of the task.
  const isDecision = ['CANCELLED', 'SKIPPED', 'REFUSED'].includes(code);
  return isOwnInput || isDecision || code.startsWith(PUBLIC_CODE) ? String(message) : messageOfChain({ code, cause });
}

/** The fields that hold a program's own values, in which a field named `error` is data. */
const PAYLOADS: ReadonlySet<string> = new Set(
  'parameters input output result data value state initialState labels metadata schema'.split(' '),
);
const ERRORS: ReadonlySet<string> = new Set(['error', 'last_error', 'errorText']);
/** What agents note about their own code. */
const NOTES: ReadonlySet<string> = new Set(['tool_errors', 'warnings', 'logs']);

const RESULTS: ReadonlySet<string> = new Set(['output', 'output_blob', 'types']);

/** The entry of a history for code that has ended, or that waits for its position. */
const isOfCode = (record: Record<string, unknown>): boolean => (record.for ?? record.kind) === 'step';

const isErrorChunk = (data: unknown): boolean =>
  isRecord(data) && 'errorText' in data && /^(tool-\w+-)?error$/.test(String(data.type));

/** Its writer sets `isPublic` if the text is meant for callers. The error of a provider's own tool is that provider's result. */
export function withPublicToolError<Chunk>(chunk: Chunk): Chunk {
  const { type, isPublic, providerExecuted } = Object(chunk);
  const isInternal = type === 'tool-input-error' || (type === 'tool-output-error' && providerExecuted !== true);
  return isInternal && isPublic !== true ? { ...chunk, errorText: TOOL_FAILED } : chunk;
}

/** A copy of stored records, or of a response, as the credentials of a tenant see it. */
export function withPublicErrors<T>(value: T): T {
  if (Array.isArray(value)) return value.map(withPublicErrors) as T;
  if (value instanceof Map) return new Map([...value].map(([key, item]) => [key, withPublicErrors(item)])) as T;
  if (!isPlain(value)) return value;
  const { code, message, fingerprint } = value;
  const isGroup = typeof code === 'string' && typeof fingerprint === 'string' && message !== undefined;
  const shown = mapValues(value, (inner, name) => {
    if (RESULTS.has(name) && isOfCode(value)) return undefined;
    if (PAYLOADS.has(name) && !(name === 'data' && isErrorChunk(inner))) return inner;
    // A step's record of the exception itself.
    if (name === 'thrown') return undefined;
    if (NOTES.has(name) && Array.isArray(inner)) return [];
    return ERRORS.has(name) ? publicError(inner) : withPublicErrors(inner);
  });
  return (
    isGroup
      ? { ...shown, message: messageForTenant(code, message), ...('messages' in value && { messages: [] }) }
      : shown
  ) as T;
}

/** The same for an entry that is stored as the text of its JSON. */
export const withPublicEntry = <Entry extends { readonly text: string }>(entry: Entry): Entry => ({
  ...entry,
  text: JSON.stringify(withPublicErrors(JSON.parse(entry.text))),
});

/** Other modules add fields to an error, such as its origin in a tree. */
function publicError(error: unknown): unknown {
  if (typeof error === 'string') return error && FAILED;
  if (!isRecord(error)) return error;
  const { code = 'ERROR', message, ...rest } = error;
  const flags = Object.entries(rest).filter(([, value]) => ['boolean', 'number'].includes(typeof value));
  return { ...Object.fromEntries(flags), code, message: messageForTenant(String(code), message, rest.cause) };
}

/** Records may come from another realm, so the prototype is not compared. */
const isPlain = (value: unknown): value is Record<string, unknown> =>
  isRecord(value) && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? {}) === null;
