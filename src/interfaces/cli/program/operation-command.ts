// Builds a command from an operation: path parameters become arguments, and other input fields become options.
import { Option } from 'commander';
import { z } from 'zod';
import type { Operation, StoreQuery } from '../../operations/operation.js';
import { readInput } from '../input/option-values.js';
import { type Action, type Command, collect, type Options, text } from './command.js';
import { toHelpPhrase } from './help-phrase.js';

/** A field of the input with its option. */
interface Field {
  readonly name: string;
  readonly option: Option;
  /** Converts the user's string to the schema's type. An invalid string is passed through for the schema to reject. */
  readonly read: (typed: Typed) => unknown;
}
type Typed = NonNullable<Options[string]>;

interface JsonSchema {
  readonly type?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly items?: JsonSchema;
  readonly anyOf?: readonly JsonSchema[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
}

/** Adds the description, arguments, options and action of the operation to a command. */
export function defineOperation(command: Command, operation: Operation | StoreQuery): void {
  const { params, input, summary, idempotency } = operation;
  const ofPath = Object.entries(jsonSchemaOf(params).properties ?? {});
  const { properties = {}, required = [] } = jsonSchemaOf(input);
  const fields = Object.entries(properties)
    // Fields that are also path parameters are already arguments.
    .filter(([name]) => !ofPath.some(([known]) => known === name))
    .map(([name, schema]) => fieldOf(name, schema, required.includes(name)));
  command.description(toHelpPhrase(summary));
  for (const [name, { description = '' }] of ofPath) command.argument(`<${kebab(name)}>`, toHelpPhrase(description));
  for (const { option } of fields) command.addOption(option);
  if (idempotency !== undefined) command.option('--idempotency-key <key>', toHelpPhrase(idempotency));
  const action: Action = async (output, words, options) => {
    const { runOperation } = await import('./run-operation.js');
    const given = fields.flatMap(({ name, option, read }) => {
      const typed = options[option.attributeName()];
      return typed === undefined ? [] : [[name, read(typed)]];
    });
    const named = ofPath.map(([name], i) => [name, words[i]]);
    return runOperation(output, operation, Object.fromEntries([...given, ...named]), text(options, 'idempotencyKey'));
  };
  command.runs(async () => ({ action }), 'action');
}

function jsonSchemaOf(schema: z.ZodType | undefined): JsonSchema {
  return schema === undefined ? {} : (z.toJSONSchema(schema, { io: 'input' }) as JsonSchema);
}

function fieldOf(name: string, schema: JsonSchema, isRequired: boolean): Field {
  const { description = '', default: usual } = schema;
  if (isSwitch(schema)) {
    const flag = usual === true ? `--no-${kebab(name)}` : `--${kebab(name)}`;
    const help = `${usual === true ? 'not: ' : ''}${toHelpPhrase(description)}`;
    return {
      name,
      option: new Option(flag, help),
      // Query schemas take 'true' and 'false' as strings.
      read: (typed) => (schema.type === 'string' ? String(typed) : typed),
    };
  }
  const items = itemsOf(schema);
  const { placeholder, read } = typedAs(items ?? schema);
  const details = [
    ((items ?? schema).enum ?? []).join(', '),
    items === undefined ? '' : 'may be repeated',
    usual === undefined ? '' : `default: ${JSON.stringify(usual)}`,
  ];
  const help = [toHelpPhrase(description), ...details].filter((part) => part !== '').join('; ');
  const option = new Option(`--${kebab(name)} <${placeholder}>`, help);
  option.makeOptionMandatory(isRequired);
  if (items === undefined) return { name, option, read: (typed) => read(String(typed)) };
  return { name, option: option.argParser(collect), read: (typed) => [typed].flat().map((one) => read(String(one))) };
}

function isSwitch({ type, enum: values = [] }: JsonSchema): boolean {
  return type === 'boolean' || values.join() === 'true,false';
}

/** The schema of the elements, if the field is a list or may be one. */
function itemsOf({ type, items = {}, anyOf = [] }: JsonSchema): JsonSchema | undefined {
  return type === 'array' ? items : anyOf.find((one) => one.type === 'array')?.items;
}

/** How a value is entered: as a string or number if the schema allows only those, otherwise as JSON. */
function typedAs(schema: JsonSchema): { readonly placeholder: string; readonly read: (typed: string) => unknown } {
  const types = (schema.anyOf ?? [schema]).map(({ type }) => type);
  const isNumber = (type?: string): boolean => type === 'number' || type === 'integer';
  const asNumber = (typed: string): unknown => (/^-?\d+(\.\d+)?$/.test(typed) ? Number(typed) : typed);
  if (types.every(isNumber)) return { placeholder: 'number', read: asNumber };
  if (!types.every((type) => type === 'string' || isNumber(type))) return { placeholder: 'json', read: readInput };
  return { placeholder: 'text', read: types.some(isNumber) ? asNumber : (typed) => typed };
}

const kebab = (name: string): string => name.replaceAll('_', '-');
