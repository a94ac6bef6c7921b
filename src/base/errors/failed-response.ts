// Recognizes the errors of HTTP clients and model clients by their shape, and reads what the response means. A `status`
// alone is no evidence, since applications use that property for their own errors.
import { type Meaning, overrulingMeaning, REMEDIES, usualMeaning } from './provider-faults.js';
import { propertyOf } from './record.js';

export interface FailedResponse {
  /** undefined for an error in a stream that names no status. */
  readonly status: number | undefined;
  readonly meaning: Meaning;
  readonly retryable: boolean;
  readonly rateLimited: boolean;
  readonly retryAfterMs: number | undefined;
}

/** The name of an error whose cause arrived in the stream of a model. */
export const BROKEN_STREAM = 'BrokenStream';
const MAX_BODY = 65_536;
const MAX_DETAILS = 10;

/**
 * Reads the first response in a chain of errors, outermost first. `nowMs` is used for a Retry-After date if the
 * response has no Date header.
 */
export function failedResponseIn(chain: readonly unknown[], nowMs: number): FailedResponse | undefined {
  for (const error of chain) {
    for (const response of [error, propertyOf(error, 'response')]) {
      const headers = propertyOf(response, 'headers') ?? propertyOf(response, 'responseHeaders');
      if (typeof headers !== 'object' || headers === null) continue;
      const read = readResponse(error, statusOf(response), headers, isOfModelClient(error), nowMs);
      if (read !== undefined) return read;
    }
  }
  // Errors in streams, and some errors of the `ai` package, have no headers.
  for (const [depth, error] of chain.entries()) {
    const isOfModel = isOfModelClient(error) || propertyOf(chain[depth - 1], 'name') === BROKEN_STREAM;
    if (!isOfModel && !isStreamEvent(error)) continue;
    const read = readResponse(error, isOfModel ? statusOf(error) : undefined, {}, isOfModel, nowMs);
    if (read !== undefined && (isOfModel || read.rateLimited || !read.retryable)) return read;
  }
  return undefined;
}

const isOfModelClient = (error: unknown): boolean =>
  propertyOf(error, 'requestID') !== undefined || typeof propertyOf(error, 'isRetryable') === 'boolean';

/** Version 6 of the `ai` package passes on the plain object that the provider has sent. */
const isStreamEvent = (error: unknown): boolean =>
  propertyOf(error, 'name') === undefined &&
  typeof propertyOf(error, 'message') === 'string' &&
  (propertyOf(error, 'code') ?? propertyOf(error, 'type')) !== undefined;

const isErrorStatus = (status: unknown): status is number =>
  typeof status === 'number' && status >= 400 && status <= 599;

const statusOf = (response: unknown): number | undefined =>
  [propertyOf(response, 'status'), propertyOf(response, 'statusCode')].find(isErrorStatus);

function readResponse(
  error: unknown,
  given: number | undefined,
  headers: object,
  isOfModel: boolean,
  nowMs: number,
): FailedResponse | undefined {
  const { text, code, delayMs } = bodyOf(error, given !== undefined || propertyOf(error, 'statusCode') === undefined);
  const status = given ?? code;
  // The `ai` package reports an error in a stream as a 500 if it knows no better status.
  const isInvented = status === 500 && header(headers, 'content-type')?.startsWith('text/event-stream') === true;
  const overruling = overrulingMeaning(text);
  const isUsedUp = status === 403 && header(headers, 'x-ratelimit-remaining') === '0';
  const usual = usualMeaning(isInvented ? undefined : status, text) ?? usualMeaning(status, text);
  const meaning = overruling ?? (isUsedUp ? 'rate_limit' : usual);
  if (meaning === undefined) return undefined;
  const { retries, pauses: rateLimited } = REMEDIES[meaning];
  if (overruling !== undefined) return { status, meaning, retryable: retries, rateLimited, retryAfterMs: undefined };
  const retryAfterMs = retryAfterOf(headers, nowMs) ?? delayMs;
  // Only a model's provider is known to reject a request permanently. Elsewhere a 404 may be a resource that does not
  // exist yet, and a 401 a token that the next attempt renews.
  const mayPass = retries || !isOfModel || retryAfterMs !== undefined || propertyOf(error, 'isRetryable') === true;
  const told = header(headers, 'x-should-retry');
  return { status, meaning, retryable: told === 'true' || (told !== 'false' && mayPass), rateLimited, retryAfterMs };
}

interface Body {
  /** The provider's codes and messages. */
  readonly text: string;
  /** The status that the body names. */
  readonly code: number | undefined;
  /** Google states the wait in the body. */
  readonly delayMs: number | undefined;
}

/** `hasOwnMessage`: false after a status of 200, when the client's message may quote the model's answer. */
function bodyOf(error: unknown, hasOwnMessage: boolean): Body {
  const at = (holder: unknown, ...path: string[]): unknown => path.reduce(propertyOf, holder);
  const bodies = [
    at(error, 'data'),
    at(error, 'error'),
    at(error, 'response', 'data'),
    parsed(at(error, 'responseBody')),
  ];
  const isQuoting = !hasOwnMessage || at(error, 'value') !== undefined || at(error, 'text') !== undefined;
  const holders = [
    isQuoting ? undefined : error,
    at(error, 'value', 'error'),
    ...bodies.flatMap((body) => [body, at(body, 'error'), at(body, '0', 'error'), at(body, 'response', 'error')]),
  ];
  const fields = (...names: string[]): unknown[] => holders.flatMap((holder) => names.map((name) => at(holder, name)));
  const detailCodes = fields('details').map((details) => at(details, 'error_code'));
  const strings = [...holders, ...fields('code', 'type', 'status', 'message', 'detail'), ...detailCodes].filter(
    (each) => typeof each === 'string',
  );
  const delay = fields('details')
    .flatMap((details) => Array.from({ length: MAX_DETAILS }, (_, i) => at(details, `${i}`, 'retryDelay')))
    .find((each) => typeof each === 'string');
  return {
    text: strings.map((each) => each.slice(0, MAX_BODY)).join('\n'),
    code: fields('code')
      .map((code) => (typeof code === 'string' ? Number(code) : code))
      .find(isErrorStatus),
    delayMs: Math.max(0, Number.parseFloat(delay ?? '') * 1000) || undefined,
  };
}

function parsed(body: unknown): unknown {
  try {
    return typeof body === 'string' && body.length <= MAX_BODY ? JSON.parse(body) : undefined;
  } catch {
    // A proxy may answer with HTML. Its status then decides.
    return undefined;
  }
}

const DECIMAL = /^\d+(\.\d+)?$/;
/** Date.parse() accepts nearly any string with a digit, so require the weekday with which every HTTP date starts. */
const HTTP_DATE = /^(Mon|Tue|Wed|Thu|Fri|Sat|Sun)/;

/** undefined if the headers ask for no wait, or cannot be read. */
function retryAfterOf(headers: object, nowMs: number): number | undefined {
  const [ms = '', after = ''] = [header(headers, 'retry-after-ms'), header(headers, 'retry-after')];
  let wait: number;
  if (DECIMAL.test(ms)) wait = Number(ms);
  else if (DECIMAL.test(after)) wait = Number(after) * 1000;
  // The server's own date makes the wait independent of clock skew.
  else wait = (timeOf(after) ?? 0) - (timeOf(header(headers, 'date') ?? '') ?? nowMs);
  return wait > 0 ? wait : undefined;
}

function timeOf(date: string): number | undefined {
  const ms = HTTP_DATE.test(date) ? Date.parse(date.endsWith('GMT') ? date : `${date} GMT`) : Number.NaN;
  return Number.isNaN(ms) ? undefined : ms;
}

/** Reads a header of a `Headers` object, a map or a plain object. `name` is in lower case. */
function header(headers: object, name: string): string | undefined {
  try {
    const get = propertyOf(headers, 'get');
    const found: unknown =
      typeof get === 'function'
        ? get.call(headers, name)
        : Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1];
    const value: unknown = Array.isArray(found) ? found[0] : found;
    return typeof value === 'string' || typeof value === 'number' ? String(value).trim() : undefined;
  } catch {
    // The object only resembles headers. Its error must still be settled as an ordinary failure.
    return undefined;
  }
}
