// What a command of the embedded server is, and the parsers of its arguments. Only the commands and options that
// Muster uses exist. Any other is refused, so that a store which begins to use one fails its tests.
import type { Keyspace } from '../keyspace.js';
import type { Reply } from '../replies.js';
import type { Dictionary } from '../types/dictionary.js';

export interface Command {
  /** As in Redis: the number of words, including the name. Negative: at least that many. */
  readonly arity: number;
  readonly writes: boolean;
  /** `key` is the first argument, and `args` are the others. */
  run(db: Keyspace, key: string, args: string[]): Reply;
}
export type Commands = Readonly<Record<string, Command>>;

export const reads = (arity: number, run: Command['run']): Command => ({ arity, writes: false, run });
export const writes = (arity: number, run: Command['run']): Command => ({ arity, writes: true, run });

export const syntaxError = (word = ''): Error => new Error(`ERR syntax error, or unsupported option '${word}'`);
export const arityError = (name: string): Error => new Error(`ERR wrong number of arguments for '${name}' command`);

export function integer(word: string | undefined): number {
  if (!/^(0|-?[1-9]\d*)$/.test(word ?? '')) throw new Error('ERR value is not an integer or out of range');
  return Number(word);
}

export function natural(word: string | undefined): number {
  const value = integer(word);
  if (value < 0) throw new Error('ERR value is out of range, must be positive');
  return value;
}

export function float(word: string): number {
  const value = word === '' ? Number.NaN : Number(word);
  if (!Number.isNaN(value)) return value;
  if (!/^[+-]?inf$/i.test(word)) throw new Error('ERR value is not a valid float');
  return word.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
}

export type Options<Name extends string> = { [N in Name]?: string[] };

/** `known`: the number of values of each option. Returns the values of the given ones. */
export function optionsOf<Name extends string>(words: readonly string[], known: Record<Name, number>): Options<Name> {
  const options: Options<Name> = {};
  for (let i = 0; i < words.length;) {
    const name = words[i]!.toUpperCase() as Name;
    const end = i + 1 + known[name];
    if (!Object.hasOwn(known, name) || end > words.length) throw syntaxError(words[i]);
    options[name] = words.slice(i + 1, end);
    i = end;
  }
  return options;
}

/** Converts inclusive indexes, which may count from the end, to the arguments of slice(). */
export function span(size: number, first: string | undefined, last: string | undefined): [start: number, end: number] {
  const position = (index: number): number => (index < 0 ? size + index : index);
  const start = Math.min(size, Math.max(0, position(integer(first))));
  return [start, Math.max(start, Math.min(size, position(integer(last)) + 1))];
}

export function countOf<Item>(items: readonly Item[], test: (item: Item) => boolean): number {
  let count = 0;
  for (const item of items) if (test(item)) count += 1;
  return count;
}

/** A test for the glob patterns of Redis. */
export function matcher(glob: string): (name: string) => boolean {
  const source = glob.replace(/\[(?:\\.|[^\]])+\]|\\?./gs, (token) => {
    if (token === '*') return '.*';
    if (token === '?') return '.';
    return token.length > 2 ? token : token.at(-1)!.replace(/\W/, '\\$&');
  });
  const pattern = new RegExp(`^${source}$`, 's');
  return (name) => pattern.test(name);
}

/** The reply of SCAN and its relatives. `row` returns the items for one name. */
export function scanReply(
  source: Pick<Dictionary<unknown>, 'scan'>,
  [cursor, ...words]: readonly string[],
  row: (name: string) => string[] = (name) => [name],
): Reply {
  const { MATCH, COUNT } = optionsOf(words, { MATCH: 1, COUNT: 1 });
  const page = source.scan(natural(cursor), natural(COUNT?.[0] ?? '10'));
  return [String(page.cursor), page.names.filter(matcher(MATCH?.[0] ?? '*')).flatMap(row)];
}
