// `muster --help` lists the commands that most users need, and `muster --help --all` lists every command.
import { Help } from 'commander';
import type { Command } from './command.js';

const CORE_COMMANDS = new Set([
  'init',
  'up',
  'submit',
  'schedule',
  'open',
  'status',
  'task',
  'agent',
  'workflow',
  'dlq',
  'manager',
  'doctor',
]);

/**
 * Call it once all commands are registered, since they inherit the settings of the program. `--all` is no option of the
 * program, because that would hide the option of the same name that some commands have.
 */
export function shortenHelp(program: Command): void {
  program.configureHelp({
    // Only the formatting omits commands, so that a misspelled name still gets a suggestion from all of them.
    formatHelp(command, help) {
      help.visibleCommands = ({ commands }) => commands.filter((each) => CORE_COMMANDS.has(each.name()));
      return Help.prototype.formatHelp.call(help, command, help);
    },
  });
  const others = program.commands.length - CORE_COMMANDS.size;
  program.addHelpText('after', `\n'muster --help --all' lists ${others} more commands.`);
}
