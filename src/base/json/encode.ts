// Encodes values from callers and handlers as JSON. A value that JSON would lose is rejected, naming the field.
import type { Bytes } from '../bytes.js';
import { InvalidInput, ResultNotJson } from '../errors/errors.js';
import { errorMessage } from '../errors/record.js';
import { warnOnce } from '../errors/warn-once.js';
import { jsonLoss } from './loss.js';

/**
 * Throws INVALID_INPUT, naming the field, for a value that JSON cannot represent, such as a BigInt or a Map. Only warns
 * about NaN and Infinity, which every JSON serializer turns into null.
 */
export function checkJson(value: unknown, what: string): void {
  const loss = jsonLoss(value);
  if (loss === undefined) return;
  const refused = jsonLoss(value, false);
  if (refused !== undefined) throw InvalidInput(what, refused);
  warnOnce(`${what}: ${loss}`);
}

/** The value after a JSON round trip: dates become strings and functions are omitted. Throws like checkJson(). */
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
  try {
    return JSON.stringify(value) ?? 'null';
  } catch (error) {
    throw ResultNotJson(what, jsonLoss(value) ?? errorMessage(error), { cause: error });
  }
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
