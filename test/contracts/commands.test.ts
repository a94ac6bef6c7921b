// Every Muster command that an error, a finding or the docs suggest exists in the CLI.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { Command } from 'commander';
import { createProgram } from '../../src/interfaces/cli/main.js';

const root = path.resolve(__dirname, '../..');
const program = createProgram();

function filesBelow(folder: string, ending: string): string[] {
  return (readdirSync(path.join(root, folder), { recursive: true }) as string[])
    .filter((file) => file.endsWith(ending))
    .map((file) => path.join(folder, file));
}

/** The problem with the command, or undefined if it is valid. */
function problemOf(line: string): string | undefined {
  // A quoted string is one word. The command ends where the shell would start another.
  const words = line.match(/'[^']*'|"[^"]*"|[^\s'"]+/g) ?? [];
  let command: Command = program;
  let isCommand = false;
  for (const word of words) {
    if (/^[|;&#>]/.test(word)) break;
    if (/^--?[a-z]/i.test(word)) {
      const flag = word.replace(/[=,.;:)].*$/, '');
      const known = [...command.options, ...program.options].some(({ long, short }) => flag === long || flag === short);
      if (!known && flag !== '--help' && flag !== '-h') return `'${flag}' is no option of '${command.name()}'`;
    } else if (command.commands.length > 0 && !isCommand) {
      const next = command.commands.find((one) => one.name() === word.replace(/[`.,;:)]+$/, ''));
      // `run FILE` and `run export ID`: some commands have both an action and subcommands.
      if (next === undefined && command.registeredArguments.length > 0) {
        isCommand = true;
        continue;
      }
      if (next === undefined) return `'${word}' is no command of '${command.name()}'`;
      command = next;
      isCommand = command.commands.length === 0;
    }
  }
  return command === program ? 'it names no command' : undefined;
}

const wrong = (file: string, pattern: RegExp): string[] =>
  [...readFileSync(path.join(root, file), 'utf8').matchAll(pattern)].flatMap((match) => {
    const line = match[1]!.replace(/\$\{[^}]*\}/g, 'X').replace(/\\?"\$\w+\\?"/g, 'X');
    const problem = problemOf(line);
    return problem === undefined ? [] : [`${file}: muster ${line}: ${problem}`];
  });

it('in errors and findings', () => {
  const found = [...filesBelow('src', '.ts'), ...filesBelow('samples/src', '.ts')].flatMap((file) =>
    wrong(file, /'(?:npx )?muster ([a-z][^'\n]*)'/g),
  );
  expect(found).toEqual([]);
});

it('in the shell blocks and the text of every page', () => {
  const pages = ['README.md', ...filesBelow('docs', '.md')];
  const found = pages.flatMap((file) => [
    ...wrong(file, /^(?:npx )?muster ([a-z].*)$/gm),
    ...wrong(file, /`(?:npx )?muster ([a-z][^`\n]*)`/g),
  ]);
  expect(found).toEqual([]);
});
