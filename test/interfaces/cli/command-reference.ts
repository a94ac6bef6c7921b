// Generates the command reference and exit code table in docs/reference/cli.md. test/interfaces/cli/reference.test.ts checks that
// they are current.
import type { Command } from 'commander';
import { errorTable } from '../../../src/app/catalog.js';
import { EXITS, exitNameOf } from '../../../src/interfaces/cli/program/exits.js';

export function commandReference(program: Command): string {
  return leaves(program)
    .map(({ path, command }) => section(path, command))
    .join('\n');
}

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

function section(path: string, command: Command): string {
  const args = command.registeredArguments.map((argument) => ({
    name: argument.required ? `<${argument.name()}>` : `[${argument.name()}]`,
    description: argument.description,
  }));
  const options = command.createHelp().visibleOptions(command);
  const rows = [
    ...args.filter(({ description }) => description !== '').map(({ name, description }) => row(name, description)),
    ...options
      .filter((option) => option.long !== '--help' && option.long !== '--json')
      .map((option) => row(option.flags, option.description)),
  ];
  const usage = [path, ...args.map(({ name }) => name)].join(' ');
  const table = rows.length === 0 ? [] : ['', '| Argument | Description |', '|---|---|', ...rows];
  return [`### \`${usage}\``, '', `${sentence(command.description())}`, ...table, ''].join('\n');
}

function row(name: string, description: string): string {
  return `| \`${name}\` | ${description.replaceAll('|', '\\|').replaceAll('<', '&lt;')} |`;
}

function sentence(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}.`;
}
