// Reads the input of an operation from a command line.
//
// The first arguments are the parameters of the path, in order. Any other argument or option fills the field of its
// name, so --dry-run fills dry_run. A <duration> fills NAME_ms or NAME_seconds, and <json> may name a file or stdin.
// A value that does not fit its field is passed through, for the schema to reject.

import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { count } from '../../../base/wording.js';
import { checked, type Operation, type StoreQuery } from '../../operations/operation.js';
import { readDuration, readInput } from '../input/option-values.js';
import type { Command, Options } from './command.js';

export type Fields = Record<string, unknown>;
type Typed = NonNullable<Options[string]>;

/**
 * The exceptions to the rule, by the name of an option (in camelCase) or argument. Each is the field that it fills, such
 * as 'rollback_if.min_requests', or a function that returns fields.
 */
export type Readers = Readonly<Record<string, string | ((typed: never, label: string) => Fields)>>;

/** The reader of an option that is no part of the input, such as --wait. */
export const NO_FIELD = (): Fields => ({});

export interface JsonSchema {
  readonly type?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly enum?: readonly unknown[];
  readonly items?: JsonSchema;
  readonly anyOf?: readonly JsonSchema[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
}

export function jsonSchemaOf(schema: z.ZodType | undefined): JsonSchema {
  return schema === undefined ? {} : (z.toJSONSchema(schema, { io: 'input' }) as JsonSchema);
}

/** The schema of the elements, if the field is a list or may be one. */
export function itemsOf({ type, items = {}, anyOf = [] }: JsonSchema): JsonSchema | undefined {
  return type === 'array' ? items : anyOf.find((one) => one.type === 'array')?.items;
}

export const typesOf = (schema: JsonSchema): (string | undefined)[] =>
  (schema.anyOf ?? [schema]).map(({ type }) => type);

/** An argument or option that the user has given. */
interface Entry {
  readonly name: string;
  /** Its name in errors, such as '--reason' or 'The key'. */
  readonly label: string;
  readonly placeholder: string | undefined;
  readonly typed: Typed;
}

/** Throws INVALID_INPUT, which names the argument or option. */
export function readGiven<In>(command: Command, operation: Operation<In> | StoreQuery<In>, readers: Readers = {}): In {
  const parameters = Object.keys(operation.params?.shape ?? {});
  const entries = [...argumentsOf(command), ...optionsOf(command)];
  const schema = jsonSchemaOf(entries.length > parameters.length ? operation.input : undefined);
  let fields: Fields = {};
  const labels = new Map<string, string>();
  for (const [i, entry] of entries.entries()) {
    const filled = i < parameters.length ? { [parameters[i]!]: entry.typed } : fieldsOf(entry, schema, readers);
    for (const [path, value] of Object.entries(filled)) {
      fields = withField(fields, path.split('.'), value);
      labels.set(path, entry.label);
    }
  }
  try {
    return checked(operation, fields, 'The input', (issue) => ({ ...issue, message: problemOf(issue) }));
  } catch (error) {
    throw withLabel(error, labels);
  }
}

function argumentsOf({ registeredArguments, processedArgs }: Command): Entry[] {
  return registeredArguments.flatMap((argument, i) => {
    const name = argument.name();
    const typed = processedArgs[i];
    return typed === undefined ? [] : [{ name, label: `The ${name.replaceAll('-', ' ')}`, placeholder: name, typed }];
  });
}

function optionsOf(command: Command): Entry[] {
  const values = command.optsWithGlobals<Options>();
  return command.options.flatMap((option) => {
    const name = option.attributeName();
    const typed = values[name];
    if (typed === undefined || name === 'json' || name === 'idempotencyKey') return [];
    return [{ name, label: option.long!, placeholder: /<(.+)>/.exec(option.flags)?.[1], typed }];
  });
}

function fieldsOf({ name, label, placeholder, typed }: Entry, schema: JsonSchema, readers: Readers): Fields {
  const reader = readers[name] ?? name.replace(/[A-Z]/g, '_$&').replaceAll('-', '_').toLowerCase();
  if (typeof reader === 'function') return reader(typed as never, label);
  if (placeholder === 'duration') {
    const ms = readDuration(String(typed), label);
    return schema.properties?.[`${reader}_ms`] ? { [`${reader}_ms`]: ms } : { [`${reader}_seconds`]: ms / 1000 };
  }
  const field = reader.split('.').reduce((parent, key) => parent.properties?.[key] ?? {}, schema);
  // The schema of a query takes 'true' and 'false' as strings.
  if (typeof typed === 'boolean') return { [reader]: field.type === 'string' ? String(typed) : typed };
  const read = (text: string) => (placeholder === 'json' ? readInput(text) : asTypeOf(itemsOf(field) ?? field, text));
  return { [reader]: Array.isArray(typed) ? typed.map(read) : read(typed) };
}

function asTypeOf(schema: JsonSchema, text: string): string | number {
  const types = typesOf(schema);
  // A field that takes a name or a position, such as a step, may have the name '1.5'.
  const allowsFraction = types.includes('number') || types.join() === 'integer';
  const isNumber = allowsFraction ? /^-?\d*\.?\d+$/.test(text) : types.includes('integer') && /^\d+$/.test(text);
  return isNumber ? Number(text) : text;
}

function withField(fields: Fields | undefined, [key = '', ...rest]: readonly string[], value: unknown): Fields {
  return { ...fields, [key]: rest.length === 0 ? value : withField(fields?.[key] as Fields | undefined, rest, value) };
}

/** zod describes types and bounds to a programmer, but the user has typed a word. A schema's own message stays. */
function problemOf(issue: z.core.$ZodIssue): string {
  if (!/^(Invalid (input|option)|Too (small|big))/.test(issue.message)) return issue.message;
  if (issue.code === 'invalid_value') return `it must be one of ${issue.values.join(', ')}`;
  if (issue.code === 'invalid_type' && issue.expected === 'int') return 'it must be a whole number';
  if (issue.code === 'invalid_type' && issue.expected === 'number') return 'it must be a number';
  if (issue.code !== 'too_small' && issue.code !== 'too_big') return issue.message;
  const [inclusive, exclusive, bound] =
    issue.code === 'too_small' ? ['at least', 'more than', issue.minimum] : ['at most', 'less than', issue.maximum];
  const relation = issue.inclusive ? inclusive : exclusive;
  if (issue.origin === 'string') return `it must have ${relation} ${count(Number(bound), 'character')}`;
  if (issue.origin === 'array') return `it must have ${relation} ${count(Number(bound), 'value')}`;
  const unit = /_(ms|seconds)$/.exec(String(issue.path.at(-1)))?.[1];
  return `it must be ${relation} ${bound}${unit === undefined ? '' : ` ${unit}`}`;
}

/** Restates a failed validation for the argument or option that has caused its first issue, if there is one. */
function withLabel(error: unknown, labels: ReadonlyMap<string, string>): unknown {
  if (!(error instanceof MusterError)) return error;
  const { details } = error;
  const [issue] = (details.issues ?? []) as readonly { path: readonly string[]; message: string }[];
  if (issue === undefined) return error;
  const path = issue.path.join('.');
  for (const [field, label] of labels) {
    if (path !== field && !path.startsWith(`${field}.`)) continue;
    const inner = path.slice(field.length + 1);
    // The user has not numbered the values of a repeated option.
    return InvalidInput(label, /^\d*$/.test(inner) ? issue.message : `${inner}: ${issue.message}`, { details });
  }
  return error;
}
