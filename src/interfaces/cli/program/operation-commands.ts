// Generates commands from the operations in src/interfaces/operations/catalog.ts. A command that commands/ defines
// with runs() keeps its own arguments and options, and its operation supplies only a missing description.
import { FEATURES, operationsOf } from '../../operations/catalog.js';
import type { Operation, StoreQuery } from '../../operations/operation.js';
import { type Command, toHelpPhrase } from './command.js';

/** If `words`, the command line, is given, only the operations that it may need are loaded, which is faster. */
export function registerOperationCommands(program: Command, words?: readonly string[]): void {
  const typed = words?.filter((word) => !word.startsWith('-') && word !== 'help');
  for (const feature of FEATURES) {
    const { command, about } = feature;
    if (command === undefined) continue;
    const group =
      findCommand(program, command) ??
      program.command(command).description(toHelpPhrase(about)).helpGroup('Inspect and manage');
    if (typed === undefined || needsOperations(group, typed))
      for (const operation of operationsOf(feature)) register(group, operation);
  }
}

function findCommand(parent: Command, name: string): Command | undefined {
  return parent.commands.find((command) => command.name() === name);
}

/** Whether the typed command is in this group, and is not fully defined yet. */
function needsOperations(group: Command, [first, second]: readonly string[]): boolean {
  if (first !== group.name()) return false;
  const known = second === undefined ? undefined : findCommand(group, second);
  return known === undefined || known.description() === '';
}

function register(group: Command, operation: Operation | StoreQuery): void {
  const [first, second] = operation.command?.split(' ') ?? [];
  if (first !== group.name() || second === undefined) return;
  const known = findCommand(group, second);
  if (known === undefined || known.loadPrinter !== undefined) {
    const { defineOperation } = require('./operation-command.js') as typeof import('./operation-command.js');
    defineOperation(known ?? group.command(second), operation);
  } else if (known.description() === '') known.description(toHelpPhrase(operation.summary));
}
