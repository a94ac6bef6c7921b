// Checks a caller's input according to a capability's schema, since values are sent as JSON.
import type { z } from 'zod';
import { dateRestorer } from '../../base/json/dates.js';
import { checkJson } from '../../base/json/encode.js';
import { isInstance, MAX_DEPTH } from '../../base/json/loss.js';
import { validate } from '../../base/validation/validate.js';
import type { CapabilityContract } from './capability-contract.js';

/** A capability, or an object with its name only. */
export type Named = { readonly name: string; readonly options?: CapabilityContract<unknown, unknown>['options'] };

/**
 * Throws INVALID_INPUT with the name of the field if JSON would change an input so that it no longer fits the
 * capability's schema.
 */
export function checkInput({ name, options }: Named, input: unknown): void {
  checkJson(input, `The input of '${name}'`);
  const schema = options?.input;
  if (schema === undefined || isJson(input)) return;
  const sent: unknown = JSON.parse(JSON.stringify(input));
  const arrives = dateRestorer(schema, 'input')?.(sent) ?? sent;
  // An input that was already invalid is left to the agent, which may have another version of the schema.
  if (!fits(schema, input)) return;
  const advice = 'use a type that JSON has, such as z.iso.datetime() or z.url(), or z.coerce';
  validate(schema, arrives, `The input of '${name}', after conversion to JSON (${advice}),`);
}

function fits(schema: z.ZodType, value: unknown): boolean {
  try {
    return schema.safeParse(value).success;
  } catch {
    // The schema is asynchronous: the agent checks it.
    return false;
  }
}

/** Whether a value survives JSON unchanged, apart from undefined properties. */
function isJson(value: unknown, depth = 0): boolean {
  if (typeof value !== 'object' || value === null) return typeof value !== 'undefined' || depth === 0;
  if (depth > MAX_DEPTH) return false;
  if (Array.isArray(value)) return value.every((item) => isJson(item, depth + 1));
  if (isInstance(value)) return false;
  return Object.values(value).every((item) => item === undefined || isJson(item, depth + 1));
}
