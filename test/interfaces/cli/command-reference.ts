// Generates the command reference and exit code table in docs/reference/cli.md. test/interfaces/cli/reference.test.ts checks that
// they are current.
import type { Command, Option } from 'commander';
import { errorTable } from '../../../src/app/catalog.js';
import { EXITS, exitNameOf } from '../../../src/interfaces/cli/program/exits.js';

/** An option that this many commands describe in the same words is listed once. */
const MIN_SHARED = 3;
const TABLE_HEAD = ['', '| Argument | Description |', '|---|---|'];

export function commandReference(program: Command): string {
  const all = leaves(program);
  const shared = sharedRows(all.flatMap(({ command }) => optionsOf(command)));
  const sections = all.map(({ path, command }) => section(path, command, shared));
  return [...sections, '## Common options', ...TABLE_HEAD, ...shared, ''].join('\n');
}

/** For each name, in alphabetical order, the row that the most commands have. */
function sharedRows(options: readonly Option[]): Set<string> {
  const byName = [...Map.groupBy(options, (option) => option.long!)].sort(([a], [b]) => a.localeCompare(b, 'en'));
  const rows = byName.flatMap(([, named]) => {
    const [most] = [...Map.groupBy(named, optionRow).values()].sort((a, b) => b.length - a.length);
    return most!.length >= MIN_SHARED ? [optionRow(most![0]!)] : [];
  });
  return new Set(rows);
}

const optionsOf = (command: Command): Option[] =>
  command
    .createHelp()
    .visibleOptions(command)
    .filter(({ long }) => long !== '--help' && long !== '--json');

const optionRow = ({ flags, description }: Option): string => row(flags, description);

export function exitReference(): string {
  const rows = Object.entries(EXITS).map(([name, { code, meaning }]) => {
    const errors = [...errorTable].flatMap(([error, traits]) => (exitNameOf(traits) === name ? [`\`${error}\``] : []));
    return `| ${code} | ${meaning} | ${errors.join(' ')} |`;
  });
  return ['| Exit code | Meaning | Error codes |', '|---|---|---|', ...rows, ''].join('\n');
}

interface Leaf {
  readonly path: string;
  readonly command: Command;
}

function leaves(command: Command, path = 'muster'): Leaf[] {
  return command.commands.flatMap((child) => {
    const at = `${path} ${child.name()}`;
    // runs() adds --json to every command that can run. Commands without it only group others.
    const own = child.options.some((option) => option.long === '--json') ? [{ path: at, command: child }] : [];
    return [...own, ...leaves(child, at)];
  });
}

function section(path: string, command: Command, shared: ReadonlySet<string>): string {
  const args = command.registeredArguments.map((argument) => ({
    name: argument.required ? `<${argument.name()}>` : `[${argument.name()}]`,
    description: argument.description,
  }));
  const { own = [], common = [] } = Object.groupBy(optionsOf(command), (option) =>
    shared.has(optionRow(option)) ? 'common' : 'own',
  );
  const rows = [
    ...args.filter(({ description }) => description !== '').map(({ name, description }) => row(name, description)),
    ...own.map(optionRow),
  ];
  const usage = [path, ...args.map(({ name }) => name)].join(' ');
  const table = rows.length === 0 ? [] : [...TABLE_HEAD, ...rows];
  const names = common.map(({ long }) => `\`${long}\``).join(', ');
  const others = names === '' ? [] : ['', `[Common options](#common-options): ${names}.`];
  return [`### \`${usage}\``, '', sentence(command.description()), ...table, ...others, ''].join('\n');
}

function row(name: string, description: string): string {
  return `| \`${name}\` | ${description.replaceAll('|', '\\|').replaceAll('<', '&lt;')} |`;
}

function sentence(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}.`;
}
