// Checks payloads against user-supplied JSON Schemas of any dialect.
//
// Invariant: a payload passes only if it was checked against all that enforceable() keeps of the schema. A check that
// cannot finish refuses its payload, and has no effect on the next one.
import { createContext, isContext, runInContext } from 'node:vm';
import type { FuncKeywordDefinition, ValidateFunction } from 'ajv';
import { Cache } from '../cache.js';
import { errorMessage, propertyOf } from '../errors/record.js';
import { systemClock } from '../time/clock.js';
import { hasManyValues } from '../validation/validate.js';
import { canonical } from './digest.js';
import { enforceable } from './enforceable-schema.js';

/** Lists what is wrong with a payload. */
export type Check = (payload: unknown) => readonly string[];

const MAX_PROBLEMS = 5;
/** Time limit for compiling a schema, and for checking one payload. */
const MAX_MS = 1000;
/** If a timed-out run used less CPU time than this, the process was starved of CPU and the schema may be fine. */
const ENOUGH_CPU_MS = 500;
/** The final limit for a starved process. With the earlier tries, the event loop is blocked for at most 7 s. */
const LAST_LIMIT_MS = 4 * MAX_MS;
const UNCHECKED = 'it could not be checked against its schema';

const sandbox: { run?: () => unknown } = {};

/**
 * Runs a function with a time limit. Agents write the schemas, and a slow pattern or nested references could block this
 * process for years. On a busy machine `run` may be called up to three times, each time with twice the limit.
 */
function withTimeLimit<T>(run: () => T): T {
  sandbox.run = run;
  const context = isContext(sandbox) ? sandbox : createContext(sandbox);
  for (let timeout = MAX_MS; ; timeout *= 2) {
    const before = process.cpuUsage();
    try {
      return runInContext('run()', context, { timeout }) as T;
    } catch (error) {
      const { user, system } = process.cpuUsage(before);
      const isFinal = (user + system) / 1000 >= ENOUGH_CPU_MS || timeout >= LAST_LIMIT_MS;
      if (isFinal || (error as { code?: unknown }).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error;
    }
  }
}

/** Ajv compares every pair of objects, which exceeds the time limit for some thousand valid items. */
const UNIQUE_ITEMS: FuncKeywordDefinition = {
  keyword: 'uniqueItems',
  type: 'array',
  errors: false,
  error: { message: 'must NOT have duplicate items' },
  validate: (isRequired: boolean, items: unknown[]) =>
    !isRequired || new Set(items.map(canonical)).size === items.length,
};

function newValidator(schema: string, allErrors: boolean): ValidateFunction {
  // Loaded lazily, since most commands validate no payload.
  const { Ajv2020 } = require('ajv/dist/2020') as typeof import('ajv/dist/2020');
  const addFormats = require('ajv-formats') as typeof import('ajv-formats').default;
  return withTimeLimit(() => {
    const ajv = new Ajv2020({
      allErrors,
      strict: false,
      logger: false,
      validateSchema: false,
      ownProperties: true,
      // Otherwise 19.99 is no multiple of 0.01.
      multipleOfPrecision: 6,
    });
    addFormats(ajv);
    ajv.removeKeyword('uniqueItems').addKeyword(UNIQUE_ITEMS);
    return ajv.compile(enforceable(JSON.parse(schema)).schema);
  });
}

/** `schema`: JSON text. */
export function compileSchema(schema: string): Check {
  let toFirstError: ValidateFunction | undefined;
  let toAllErrors: ValidateFunction | undefined;
  return (payload) => {
    try {
      toFirstError ??= newValidator(schema, false);
      const first = problemsBy(toFirstError, payload);
      if (first.length === 0 || hasManyValues(payload)) return first;
      toAllErrors ??= newValidator(schema, true);
      return problemsBy(toAllErrors, payload);
    } catch (error) {
      if (propertyOf(error, 'code') === 'ERR_SCRIPT_EXECUTION_TIMEOUT')
        return [`${UNCHECKED} within ${MAX_MS} ms; send less, or simplify the schema`];
      return [`${UNCHECKED} (${errorMessage(error)}); correct the schema`];
    }
  };
}

/** Whether these problems mean that the check could not finish. */
export const isUnchecked = ([problem]: readonly string[]): boolean => problem?.startsWith(UNCHECKED) === true;

function problemsBy(validate: ValidateFunction, payload: unknown): string[] {
  if (withTimeLimit(() => validate(payload))) return [];
  // Removed, because the validator is cached.
  const errors = validate.errors!.splice(0);
  const problems = errors.slice(0, MAX_PROBLEMS).map(({ instancePath, message, params }) => {
    const field = params.additionalProperty === undefined ? '' : `: ${params.additionalProperty}`;
    return `${instancePath.slice(1).replaceAll('/', '.')} ${message ?? 'is wrong'}${field}`.trim();
  });
  return errors.length > MAX_PROBLEMS ? [...problems, `and ${errors.length - MAX_PROBLEMS} more`] : problems;
}

/** By the JSON text of the schema. Shared by the process, since a check depends on nothing else. */
const compiled = new Cache<Check>(systemClock, { maxBytes: 64 * 1024 * 1024, maxAgeMs: 3_600_000 });

/** Measured with both validators of a check. */
const compiledBytes = (schema: string): number => 24_000 + 80 * schema.length;

/** Lists what is wrong with a payload, and caches the compiled schema. */
export function checkAgainst(schema: object, payload: unknown): readonly string[] {
  const text = JSON.stringify(schema);
  if (text === '{}') return [];
  let check = compiled.get(text);
  if (check === undefined) {
    check = compileSchema(text);
    compiled.set(text, check, compiledBytes(text));
  }
  return check(payload);
}

/** Whether a check against the schema can finish. */
export const isCheckable = (schema: object): boolean => !isUnchecked(checkAgainst(schema, null));
