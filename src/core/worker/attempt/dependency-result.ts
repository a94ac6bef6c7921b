// Checks the stored result of a dependency against what context.dependency() expects.
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { propertyOf } from '../../../base/errors/record.js';
import { dateRestorer } from '../../../base/json/dates.js';
import { publishedSchema } from '../../../base/json/published-schema.js';
import { checkAgainst } from '../../../base/json/schema.js';
import { mapSchema, type Schema } from '../../../base/json/schema-keywords.js';
import { requireZod } from '../../../base/validation/require-zod.js';
import { validate } from '../../../base/validation/validate.js';
import type { CapabilityContract } from '../../tasks/capability-contract.js';

type Contract = CapabilityContract<unknown, unknown>;
export type Expected = Contract | z.ZodType;

const isContract = (expected: Expected): expected is Contract =>
  typeof propertyOf(expected, 'name') === 'string' && propertyOf(expected, 'options') !== undefined;

/** Throws INVALID_INPUT. */
export function checkedResult(key: string, result: unknown, expected: Expected): unknown {
  const what = `The result of the dependency '${key}'`;
  if (!isContract(expected)) {
    requireZod(expected, `The schema of the dependency '${key}'`);
    return parsed(expected, result, what);
  }
  const { output } = expected.options;
  if (output === undefined) return result;
  if (z.output(output) === output) return parsed(output, result, what);
  // The schema converts values. The producer has done that, so parsing the result would convert it a second time.
  const problems = checkAgainst(mapSchema(publishedSchema(output, 'output'), withNewFields), result);
  if (problems.length > 0) throw InvalidInput(what, problems.join('; '));
  return dateRestorer(output, 'output')?.(result) ?? result;
}

function parsed(schema: z.ZodType, result: unknown, what: string): unknown {
  // A result of undefined is stored as null.
  if (result === null && !schema.safeParse(null).success && schema.safeParse(undefined).success)
    return validate(schema, undefined, what);
  return validate(schema, dateRestorer(schema, 'input')?.(result) ?? result, what);
}

/** A newer version of the producer may return more fields. */
function withNewFields(schema: Schema): Schema {
  const { additionalProperties, ...rest } = schema;
  return additionalProperties === false ? rest : schema;
}
