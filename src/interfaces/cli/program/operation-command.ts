// Builds a command from an operation: path parameters become arguments, and other input fields become options.
import { Option } from 'commander';
import type { Operation, StoreQuery } from '../../operations/operation.js';
import { type Command, collect, toHelpPhrase } from './command.js';
import { itemsOf, type JsonSchema, jsonSchemaOf, typesOf } from './operation-input.js';

/** Adds the description, arguments, options and action of the operation to a command. */
export function defineOperation(command: Command, operation: Operation | StoreQuery): void {
  const { params, input, summary, idempotency } = operation;
  const ofPath = jsonSchemaOf(params).properties ?? {};
  const { properties = {}, required = [] } = jsonSchemaOf(input);
  command.description(toHelpPhrase(summary));
  for (const [name, { description = '' }] of Object.entries(ofPath))
    command.argument(`<${kebab(name)}>`, toHelpPhrase(description));
  for (const [name, schema] of Object.entries(properties))
    if (!(name in ofPath)) command.addOption(optionOf(name, schema, required.includes(name)));
  if (idempotency !== undefined) command.option('--idempotency-key <key>', toHelpPhrase(idempotency));
  const loadPlainAction = async () => (await import('./performs.js')).performsPlainly(operation);
  command.runsLoaded(command.loadPrinter ?? loadPlainAction);
}

function optionOf(name: string, schema: JsonSchema, isRequired: boolean): Option {
  const { description = '', default: usual } = schema;
  if (isSwitch(schema)) {
    const flag = usual === true ? `--no-${kebab(name)}` : `--${kebab(name)}`;
    return new Option(flag, `${usual === true ? 'not: ' : ''}${toHelpPhrase(description)}`);
  }
  const items = itemsOf(schema);
  const details = [
    ((items ?? schema).enum ?? []).join(', '),
    items === undefined ? '' : 'may be repeated',
    usual === undefined ? '' : `default: ${JSON.stringify(usual)}`,
  ];
  const help = [toHelpPhrase(description), ...details].filter((part) => part !== '').join('; ');
  const option = new Option(`--${kebab(name)} <${placeholderOf(items ?? schema)}>`, help);
  option.makeOptionMandatory(isRequired);
  return items === undefined ? option : option.argParser(collect);
}

function isSwitch({ type, enum: values = [] }: JsonSchema): boolean {
  return type === 'boolean' || values.join() === 'true,false';
}

/** How a value is entered: as a string or number if the schema allows only those, otherwise as JSON. */
function placeholderOf(schema: JsonSchema): string {
  const others = typesOf(schema).filter((type) => type !== 'number' && type !== 'integer');
  if (others.length === 0) return 'number';
  return others.every((type) => type === 'string') ? 'text' : 'json';
}

const kebab = (name: string): string => name.replaceAll('_', '-');
