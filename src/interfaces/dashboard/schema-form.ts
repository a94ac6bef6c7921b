// Builds form fields from a capability's JSON Schema, and a task's input from their values. Pure functions.

import { intendedSchema } from '../../base/json/intended-schema.js';
import type { RootFields } from '../../core/queue/tasks/contract.js';
import { rootArgument, rootFlags, type TaskFields } from './root-fields.js';

export interface Field {
  readonly name: string;
  /** any: JSON if it parses, otherwise a string. */
  readonly kind: 'text' | 'long' | 'number' | 'flag' | 'choice' | 'json' | 'any';
  readonly isRequired: boolean;
  readonly about: string;
  /** The initial value. */
  readonly value: string;
  readonly values: readonly string[];
  /** The JSON values that `values` represent. */
  readonly choices: readonly unknown[];
}

interface Schema {
  readonly type?: string | readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly enum?: readonly unknown[];
  readonly description?: string;
  readonly title?: string;
  readonly default?: unknown;
  readonly maxLength?: number;
}

/** undefined if the schema is not an object with named fields. The whole input is then entered as JSON. */
export function fieldsOf(schema: unknown): readonly Field[] | undefined {
  const { properties, required = [] } = intendedSchema(Object(schema)) as Schema;
  if (properties === undefined || Object.keys(properties).length === 0) return undefined;
  return Object.entries(properties).map(([name, of]) => ({
    name,
    kind: kindOf(of),
    isRequired: required.includes(name) && of.default === undefined,
    about: of.description ?? of.title ?? '',
    value: of.default === undefined ? '' : textOf(of, of.default),
    values: (of.enum ?? []).map((each) => textOf(of, each)),
    choices: of.enum ?? [],
  }));
}

function kindOf(schema: Schema): Field['kind'] {
  if (schema.enum !== undefined) return 'choice';
  switch (schema.type) {
    case 'string':
      return schema.maxLength !== undefined && schema.maxLength <= 200 ? 'text' : 'long';
    case 'number':
    case 'integer':
      return 'number';
    case 'boolean':
      return 'flag';
    case undefined:
      return 'any';
    default:
      return 'json';
  }
}

const textOf = ({ type }: Schema, value: unknown): string =>
  typeof value === 'string' && (type === 'string' || type === undefined) ? value : JSON.stringify(value);

/** The task's input, omitting empty fields. Throws an Error that names any field with invalid JSON. */
export function inputOf(fields: readonly Field[], typed: Readonly<Record<string, string>>): Record<string, unknown> {
  return Object.fromEntries(
    fields.flatMap(({ name, kind, isRequired, values, choices }) => {
      const text = typed[name] ?? '';
      if (text === '' && !(isRequired && (kind === 'text' || kind === 'long'))) return [];
      return [[name, kind === 'choice' ? choices[values.indexOf(text)] : inputFrom(name, kind, text)]];
    }),
  );
}

function inputFrom(name: string, kind: Field['kind'], text: string): unknown {
  if (kind === 'text' || kind === 'long') return text;
  return kind === 'any' && !isJson(text) ? text : jsonOf(name, text);
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Throws an Error whose message starts with `name`. */
export function jsonOf(name: string, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`${name} is not valid JSON: ${(error as Error).message}`);
  }
}

export interface Api {
  readonly origin: string;
  readonly needsKey: boolean;
}

/** The example refers to the key by a variable, so that it can be shared. */
const curl = ({ origin, needsKey }: Api): string =>
  `curl ${needsKey ? '-H "authorization: Bearer $KEY" ' : ''}${origin}`;

/** The equivalent submission with the CLI, curl and the SDK. */
export function programs(
  api: Api,
  capability: string,
  input: unknown,
  root: TaskFields = {},
): Readonly<Record<string, string>> {
  const json = JSON.stringify(input);
  const body = JSON.stringify({ capability, parameters: input, ...root });
  return {
    'In a terminal': `muster submit ${capability} --input ${quoted(json)}${rootFlags(root, quoted)} --wait`,
    'With curl': `${curl(api)}/api/v1/tasks -H 'content-type: application/json' -d ${quoted(body)}`,
    'In TypeScript': `const task = await client.submit(${JSON.stringify(capability)}, ${json}${rootArgument(root)});\nconst result = await client.result(task);`,
  };
}

/** The equivalent for a built-in pattern. */
export const patternPrograms = (
  api: Api,
  pattern: string,
  input: unknown,
  root: RootFields = {},
): Readonly<Record<string, string>> => ({
  'In a terminal': `muster pattern run ${pattern} ${quoted(JSON.stringify(input))}${rootFlags(root, quoted)} --wait`,
  'With curl': `${curl(api)}/api/v1/patterns/runs -H 'content-type: application/json' -d ${quoted(JSON.stringify({ pattern, input, ...root }))}`,
});

/** The equivalent for a run, as entered. */
export const runPrograms = (api: Api, text: string): Readonly<Record<string, string>> => ({
  'In a terminal': `muster run - --wait <<'END'\n${text}\nEND`,
  'With curl': `${curl(api)}/api/v1/runs -H 'content-type: application/json' -d ${quoted(text)}`,
  'In TypeScript': `const run = await client.run(${text});\nconst { status } = await client.runOutcome(run.id);`,
});

/** For a POSIX shell. */
export const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
