// The action of a command that is one operation. It reads the input, connects to the servers that the operation needs,
// performs it, and passes the answer to a printer.
import type { Client } from '../../../app/client/client.js';
import type { StoreReader } from '../../../app/stores.js';
import { type Operation, perform, type StoreQuery } from '../../operations/operation.js';
import { warnIfNoAgent } from '../output/no-agent-warning.js';
import { type Output, painted, pairs, table } from '../output/output.js';
import { cliCaller } from '../runtime/caller.js';
import { withClient, withStores } from '../runtime/connections.js';
import { noteMore } from '../runtime/pages.js';
import { withStartingClient } from '../runtime/starting.js';
import { type Action, type Command, type Options, text } from './command.js';
import { type Fields, NO_FIELD, type Readers, readGiven } from './operation-input.js';

interface Outcome<In, Out> {
  readonly output: Output;
  readonly answer: Out;
  /** The validated input. */
  readonly given: In;
  readonly options: Options;
}

/** Prints an answer while the connections are still open. It may return an exit code. */
type Printer<In, Out, Source> = (outcome: Outcome<In, Out> & Source) => unknown;

interface Reading {
  readonly readers?: Readers;
  /** The operation starts work, for the tenant in --tenant. */
  readonly startsWork?: true;
}

export function performs<In, Out>(
  query: StoreQuery<In, Out>,
  print: Printer<In, Out, { readonly stores: StoreReader }>,
  reading?: Reading,
): Action;
export function performs<In, Out>(
  operation: Operation<In, Out>,
  print: Printer<In, Out, { readonly client: Client }>,
  reading?: Reading,
): Action;
export function performs(
  operation: Operation | StoreQuery,
  print: Printer<never, never, never>,
  reading: Reading = {},
): Action {
  return actionOf(operation, print as Printer<unknown, unknown, object>, reading);
}

function actionOf<In>(
  operation: Operation<In> | StoreQuery<In>,
  print: Printer<In, unknown, object>,
  { readers, startsWork }: Reading,
): Action {
  return async (output, _, options, command) => {
    // The input is validated before connecting, so that a mistake fails immediately.
    const given = withoutPaging(
      readGiven(command, operation, { ...(startsWork && { tenant: NO_FIELD }), ...readers }),
      command,
    );
    const show = async (answer: unknown, source: object): Promise<number | undefined> => {
      const exitCode = await print({ output, answer, given, options, ...source });
      return typeof exitCode === 'number' ? exitCode : undefined;
    };
    if (operation.needs === 'stores')
      return withStores(async (stores) => show(await operation.run(stores, given), { stores }));
    const work = async (client: Client): Promise<number | undefined> => {
      const answer = await perform(operation, cliCaller(client, text(options, 'idempotencyKey')), given);
      if (operation.capabilities !== undefined) await warnIfNoAgent(output, client, operation.capabilities(given));
      return show(answer, { client });
    };
    return startsWork ? withStartingClient(options, work) : withClient(work);
  };
}

/** A command without --limit prints the whole list. */
function withoutPaging<In>(given: In, { options }: Command): In {
  const isPaged = options.some(({ long }) => long === '--limit');
  return isPaged || (given as Fields).limit === undefined ? given : { ...given, limit: Number.POSITIVE_INFINITY };
}

/** The action of an operation that has no printer of its own. */
export function performsPlainly(operation: Operation | StoreQuery): Action {
  const print = ({ output, answer, given }: Outcome<Fields, unknown>): void => {
    if (operation.output === undefined) {
      output.result({ done: true }, () => operation.answer);
      return;
    }
    output.redactedResult(answer, linesOf);
    const { items, next } = answer as { items?: readonly unknown[]; next?: unknown };
    // Some lists always return `next`, so that the caller can resume later.
    const isWhole = typeof given.limit === 'number' && (items?.length ?? 0) < given.limit;
    if (typeof next === 'string' && !isWhole) noteMore(output, next);
  };
  return actionOf(operation, print, {});
}

/** Prints a list as a table, and an object as lines with a name and a value. */
function linesOf(answer: unknown): string | readonly string[] {
  if (typeof answer !== 'object' || answer === null) return cell(answer);
  const { items } = answer as { items?: unknown };
  if (!Array.isArray(items)) return pairs(Object.entries(answer).map(([name, value]) => [title(name), cell(value)]));
  if (items.length === 0) return 'No results.';
  const names = [...new Set(items.flatMap((item: Fields) => Object.keys(item)))];
  return table(
    names.map(title),
    items.map((item: Fields) => names.map((name) => cell(item[name]))),
  );
}

const title = (name: string): string => name.replaceAll('_', ' ');

function cell(value: unknown): string {
  if (value === undefined || value === null) return '-';
  if (Array.isArray(value) && value.every((one) => typeof one !== 'object')) return value.join(', ');
  return typeof value === 'object' ? JSON.stringify(value) : painted(String(value));
}
