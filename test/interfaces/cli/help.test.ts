// `muster --help` shows the core commands first.
import { createProgram } from '../../../src/interfaces/cli/main.js';

/** What the program prints for a command line that runs no command. */
function printed(...words: string[]): string {
  let text = '';
  const print = (more: string): void => {
    text += more;
  };
  const program = createProgram(words);
  for (const command of [program, ...program.commands]) command.configureOutput({ writeOut: print, writeErr: print });
  expect(() => program.parse(words, { from: 'user' })).toThrow();
  return text;
}

const commandsIn = (help: string): string[] => [...help.matchAll(/^ {2}([a-z][\w-]*)/gm)].map(([, name]) => name!);
const all = createProgram().commands.map((command) => command.name());

it.each(['--help', 'help'])('%s lists twelve commands, and the way to the others', (word) => {
  const help = printed(word);
  expect(commandsIn(help)).toHaveLength(12);
  expect(help).toContain(`'muster --help --all' lists ${all.length - 12} more commands`);
});

it.each(all)('the command line of %s gets the same command as the whole program has', (name) => {
  const helpIn = (words?: string[]) =>
    createProgram(words)
      .commands.find((command) => command.name() === name)
      ?.helpInformation();
  expect(helpIn([name, '--help'])).toBe(helpIn());
});

it('lists every command with --all', () => {
  for (const words of [
    ['--help', '--all'],
    ['--all', '-h'],
    ['help', '--all'],
  ])
    expect(commandsIn(printed(...words)).sort()).toEqual([...all, 'help'].sort());
});

it('lists all subcommands of a command', () => {
  expect(commandsIn(printed('limit', '--help'))).toEqual(expect.arrayContaining(['list', 'set']));
});

it('suggests a command that the short list omits', () => {
  expect(printed('tenat')).toContain('Did you mean tenant?');
});
