// Encodes values from callers and handlers as JSON. A value that JSON would lose is rejected, naming the field.
import type { Bytes } from '../bytes.js';
import { InvalidInput, ResultNotJson } from '../errors/errors.js';
import { errorMessage } from '../errors/record.js';
import { jsonLoss } from './loss.js';

/** A result is not validated recursively, so it may be deeper than an input. */
const MAX_RESULT_DEPTH = 1000;

/** Throws INVALID_INPUT, naming the field, for a value that JSON would change, such as a Map or NaN. */
export function checkJson(value: unknown, what: string): void {
  const loss = jsonLoss(value);
  if (loss !== undefined) throw InvalidInput(what, loss);
}

/** The value after a JSON round trip: dates become strings. Throws like checkJson(). */
export function asJson<T>(value: T, what: string): T {
  checkJson(value, what);
  return JSON.parse(stringify(value, what)) as T;
}

/** Encodes a caller's value as the body of a message. Throws INVALID_INPUT like checkJson(). */
export function encodeBody(value: unknown, what: string): Bytes {
  checkJson(value, what);
  return Buffer.from(stringify(value, what));
}

/**
 * Encodes the result of a handler. Throws RESULT_NOT_JSON with the name of the field; the task is not retried, since
 * its handler has already done its work.
 */
export function encodeResult(value: unknown, what: string): string {
  let loss: string | undefined;
  try {
    loss = jsonLoss(value, MAX_RESULT_DEPTH);
    if (loss === undefined) return JSON.stringify(value) ?? 'null';
  } catch (error) {
    // A getter or a toJSON method has thrown.
    throw ResultNotJson(what, errorMessage(error), { cause: error });
  }
  throw ResultNotJson(what, loss);
}

/** Throws INVALID_INPUT where JSON.stringify throws: for BigInts, and if a toJSON method does. */
export function stringify(value: unknown, what: string): string {
  try {
    return JSON.stringify(value);
  } catch (error) {
    throw InvalidInput(what, error instanceof Error ? error.message : 'it is not JSON');
  }
}

/** Whether a string has more than `bytes` bytes in UTF-8. A code unit takes at most 3, so short ones are not measured. */
export const exceeds = (text: string, bytes: number): boolean =>
  text.length * 3 > bytes && Buffer.byteLength(text) > bytes;
