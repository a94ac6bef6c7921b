// The class of all commands. Every command that can run calls runs(), so that --json and exit codes behave consistently.
import { Command as BaseCommand } from 'commander';
import { Output } from '../output/output.js';

export type Options = Readonly<Record<string, string | boolean | string[] | undefined>>;
/** The arguments of a command, in order. */
export type Args = readonly (string | undefined)[];
/** Runs a command. Resolves to the exit code, or to nothing if that is 0. */
export type Action = (
  output: Output,
  words: Args,
  options: Options,
  command: Command,
) => Promise<number | undefined> | Promise<void>;
type Actions<Name extends string> = () => Promise<Readonly<Record<NoInfer<Name>, Action>>>;

export class Command extends BaseCommand {
  declare readonly commands: readonly Command[];
  declare parent: Command | null;

  /** On the program: the exit code of the command that ran. */
  exitCode = 0;
  /** The action that printsWith() has named. */
  loadPrinter: (() => Promise<Action>) | undefined;

  override createCommand(name?: string): Command {
    return new Command(name);
  }

  /** Adds options that several commands share. */
  use<Rest extends unknown[]>(add: (command: Command, ...rest: Rest) => unknown, ...rest: Rest): this {
    add(this, ...rest);
    return this;
  }

  /** Adds --json, and the action that a module exports as `name`. The module is loaded lazily, which keeps startup fast. */
  runs<Name extends string>(load: Actions<Name>, name: Name): this {
    return this.runsLoaded(async () => (await load())[name]);
  }

  /** Like runs(), for a command whose description, arguments and options are generated from its operation. */
  printsWith<Name extends string>(load: Actions<Name>, name: Name): this {
    this.loadPrinter = async () => (await load())[name];
    return this;
  }

  runsLoaded(load: () => Promise<Action>): this {
    this.option('--json', 'print JSON: one document, or one per line for streams');
    return this.action(async () => {
      const options = this.optsWithGlobals<Options>();
      const action = await load();
      const output = new Output(options.json === true);
      rootOf(this).exitCode = (await action(output, this.processedArgs, options, this)) ?? 0;
    });
  }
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

/** 'atLeast' is typed as --at-least. */
export const flagOf = (option: string): string =>
  `--${option.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

/** Parses the value of an option, or returns undefined if it was not given. `parse` also gets the flag, for its errors. */
export function optional<T>(
  options: Options,
  option: string,
  parse: (typed: string, flag: string) => T,
): T | undefined {
  const typed = text(options, option);
  return typed === undefined ? undefined : parse(typed, flagOf(option));
}

/** Converts the description of an operation or schema to the style of `--help`: lowercase, and without a full stop. */
export function toHelpPhrase(sentence: string): string {
  const text = sentence.replace(/\.$/, '');
  // Words in capitals, such as P0 or JSON, stay as they are.
  return /^[A-Z][a-z]|^A /.test(text) ? text.charAt(0).toLowerCase() + text.slice(1) : text;
}
