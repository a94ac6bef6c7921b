// Compiles user-supplied JSON Schemas. A schema that fails to compile or exceeds the time limit accepts everything.
import { createContext, isContext, runInContext } from 'node:vm';
import type { ValidateFunction } from 'ajv';
import type { Ajv2020 } from 'ajv/dist/2020';

/** Lists what is wrong with a payload. */
export type Check = (payload: unknown) => readonly string[];

const MAX_PROBLEMS = 5;
/** Time limit for compiling a schema, and for checking one payload. */
const MAX_MS = 1000;
/** If a timed-out run used less CPU time than this, the process was starved of CPU and the schema may be fine. */
const ENOUGH_CPU_MS = 500;
/** The final limit for a starved process. With the earlier tries, the event loop is blocked for at most 7 s. */
const LAST_LIMIT_MS = 4 * MAX_MS;
const acceptAll: Check = () => [];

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

/** Returns an Ajv factory. Ajv is loaded lazily, since most commands validate no payload. */
function loadAjv(): () => Ajv2020 {
  const { Ajv2020: Ajv } = require('ajv/dist/2020') as typeof import('ajv/dist/2020');
  const addFormats = require('ajv-formats') as typeof import('ajv-formats').default;
  return () => {
    const ajv = new Ajv({ strict: false, allErrors: true, validateFormats: true, validateSchema: false });
    addFormats(ajv);
    return ajv;
  };
}

/**
 * Validates schemas against the meta-schema. Cached, since the meta-schema compiles ten times slower than most schemas.
 */
let schemaChecker: Ajv2020 | undefined;

/** `schema`: JSON text. */
export function compileSchema(schema: string): Check {
  const newAjv = loadAjv();
  let validate: ValidateFunction | undefined;
  try {
    validate = withTimeLimit(() => {
      const parsed = JSON.parse(schema) as object;
      // Ajv keeps partially compiled state, so an instance interrupted by the time limit is never reused.
      const checker = schemaChecker ?? newAjv();
      schemaChecker = undefined;
      const isValid = checker.validateSchema(parsed);
      schemaChecker = checker;
      return isValid ? newAjv().compile(parsed) : undefined;
    });
  } catch {
    return acceptAll;
  }
  if (validate === undefined) return acceptAll;
  return (payload) => {
    try {
      if (validate === undefined || withTimeLimit(() => validate?.(payload)) === true) return [];
    } catch {
      // Disable the schema, so that checking a thousand dead letters does not take a thousand times the limit.
      validate = undefined;
      return [];
    }
    const problems = (validate.errors ?? []).map(({ instancePath, message, params }) => {
      const { additionalProperty: unknown } = params as { readonly additionalProperty?: string };
      const field = unknown === undefined ? '' : `: ${unknown}`;
      return `${instancePath.slice(1).replaceAll('/', '.')} ${message ?? 'is wrong'}${field}`.trim();
    });
    const rest = problems.length - MAX_PROBLEMS;
    return rest > 0 ? [...problems.slice(0, MAX_PROBLEMS), `and ${rest} more`] : problems;
  };
}

const MAX_SCHEMAS = 1000;

/** Checks payloads, and keeps the compiled schemas. */
export class SchemaChecks {
  /** By the JSON text of the schema, least recently used first. */
  readonly #compiled = new Map<string, Check>();

  /** Lists what is wrong with a payload. */
  check(schema: object, payload: unknown): readonly string[] {
    const text = JSON.stringify(schema);
    return text === '{}' ? [] : this.#checkOf(text)(payload);
  }

  /** Whether the schema compiles. */
  isValid(schema: object): boolean {
    return this.#checkOf(JSON.stringify(schema)) !== acceptAll;
  }

  #checkOf(text: string): Check {
    const check = this.#compiled.get(text) ?? compileSchema(text);
    this.#compiled.delete(text);
    this.#compiled.set(text, check);
    if (this.#compiled.size > MAX_SCHEMAS) this.#compiled.delete(this.#compiled.keys().next().value!);
    return check;
  }
}
