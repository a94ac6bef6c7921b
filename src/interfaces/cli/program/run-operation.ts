// Runs an operation and prints its result, for generated commands (operation-command.ts).
import { checked, type Operation, perform, type StoreQuery } from '../../operations/operation.js';
import { warnIfNoAgent } from '../output/no-agent-warning.js';
import { type Output, painted, pairs, table } from '../output/output.js';
import { cliCaller, invoke } from '../runtime/caller.js';
import { withClient } from '../runtime/connections.js';
import { noteMore } from '../runtime/pages.js';

type Fields = Readonly<Record<string, unknown>>;

export async function runOperation(
  output: Output,
  operation: Operation | StoreQuery,
  typed: Fields,
  idempotencyKey?: string,
): Promise<void> {
  // Validate before connecting, so that invalid options fail immediately.
  const given = checked(operation, typed, 'The input');
  if (operation.needs === 'stores') return show(output, operation, given, await invoke(operation, given));
  const { capabilities } = operation;
  await withClient(async (client) => {
    const answer = await perform(operation, cliCaller(client, idempotencyKey), given);
    if (capabilities !== undefined) await warnIfNoAgent(output, client, capabilities(given));
    show(output, operation, given, answer);
  });
}

function show(output: Output, operation: Operation | StoreQuery, given: Fields, answer: unknown): void {
  if (operation.output === undefined) {
    output.result({ done: true }, () => operation.answer);
    return;
  }
  output.redactedResult(answer, linesOf);
  const { items, next } = answer as { items?: readonly unknown[]; next?: unknown };
  // Some lists always return `next`, so that the caller can resume later.
  const isWhole = typeof given.limit === 'number' && (items?.length ?? 0) < given.limit;
  if (typeof next === 'string' && !isWhole) noteMore(output, next);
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
