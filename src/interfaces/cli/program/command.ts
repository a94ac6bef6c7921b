// Attaches actions to commands. Every command uses withAction(), so that --json and exit codes behave consistently.
import type { Command } from 'commander';
import { Output } from '../output/output.js';

export type Options = Readonly<Record<string, string | boolean | string[] | undefined>>;
/** The arguments of a command, in order. */
export type Args = readonly (string | undefined)[];
/** Runs a command. Resolves to the exit code, or to nothing if that is 0. */
export type Action = (output: Output, words: Args, options: Options) => Promise<number | undefined> | Promise<void>;

const exits = new WeakMap<Command, number>();

/** Adds --json and the action to a command. `load` imports the action lazily, which keeps startup fast. */
export function withAction(command: Command, load: () => Promise<Action>): Command {
  return command
    .option('--json', 'print JSON: one document, or one per line for streams')
    .action(async (...given: unknown[]) => {
      const options = command.optsWithGlobals<Options>();
      const words = given.slice(0, -2) as (string | undefined)[];
      const act = await load();
      exits.set(rootOf(command), (await act(new Output(options.json === true), words, options)) ?? 0);
    });
}

/** The exit code of the command that ran. */
export function exitCodeOf(program: Command): number {
  return exits.get(program) ?? 0;
}

function rootOf(command: Command): Command {
  return command.parent === null ? command : rootOf(command.parent);
}

/** Parser for a repeatable option: collects its values in an array. */
export const collect = (value: string, before: readonly string[] = []): string[] => [...before, value];

export function text(options: Options, option: string): string | undefined {
  const value = options[option];
  return typeof value === 'string' ? value : undefined;
}
