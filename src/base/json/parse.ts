// Parses JSON from users and other programs. Rejects two things that JSON.parse silently accepts: duplicate field
// names, and long numbers that get rounded. Errors give the line, column and fix. Dead-letter fingerprints hash these
// messages, so do not reword them.

import { clip } from '../clip.js';
import { InvalidInput } from '../errors/errors.js';
import { readText } from '../files/read-text.js';
import { show } from '../show.js';

/** A task's parameters may have 64 levels, and the JSON around them has a few more. */
const MAX_LEVELS = 72;

export const TOO_DEEP = `it is nested too deep: at most ${MAX_LEVELS} levels are read`;

export type ReadJson = { readonly value: unknown } | { readonly problem: string };

/** Throws INVALID_INPUT with the position. `what` begins the message: 'The input', or a file's name. */
export function parseJson(given: string | Uint8Array, what: string): unknown {
  const read = readJson(given);
  if ('problem' in read) throw InvalidInput(what, read.problem);
  return read.value;
}

/** The value, or what is wrong with it. Bytes must be UTF-8. */
export function readJson(given: string | Uint8Array): ReadJson {
  const read = typeof given === 'string' ? { text: given.replace(/^\ufeff/, '') } : readText(given);
  if ('problem' in read) return read;
  const { text } = read;
  const { members, suspect } = scan(text);
  // Excessive nesting is rejected before JSON.parse, which would use a lot of memory on it.
  if (!suspect) {
    try {
      const value: unknown = JSON.parse(text);
      if (membersOf(value) === members) return { value };
    } catch {
      // Not JSON: findSyntaxProblem() locates the error.
    }
  }
  const found = findSyntaxProblem(text);
  return found === undefined
    ? { value: JSON.parse(text) }
    : { problem: `${lineAndColumn(text, found.at)}: ${found.is}` };
}

/** Indents JSON for reading. Text that is not JSON, or that would lose something, is returned unchanged. */
export function indentedJson(text: string): string {
  const read = readJson(text);
  return 'problem' in read ? text : JSON.stringify(read.value, undefined, 2);
}

/** Below it, a double keeps every amount in cents. */
const MAX_PRINTED_DOUBLE = 1e13;

/**
 * Whether a number would be passed on with other digits. That is not so for a double that was printed with more digits
 * than it needs, as C prints 0.1 as 0.10000000000000001.
 */
export function changesNumber(written: string): boolean {
  const read = Number(written);
  if (!Number.isFinite(read)) return true;
  const shortest = String(read);
  // Most programs print doubles in this way.
  if (written === shortest) return false;
  const digits = digitsOf(written);
  if (digits === digitsOf(shortest)) return false;
  return (
    Math.abs(read) >= MAX_PRINTED_DOUBLE || digits.length > 100 || digits !== digitsOf(read.toPrecision(digits.length))
  );
}

/** The numbers in JSON, with their positions. It does not check the syntax. */
function* numbersIn(text: string): Generator<[written: string, from: number]> {
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      at = endOfString(text, at);
      if (at < 0) return;
    } else if (code === 0x2d || isDigit(code)) {
      const from = at;
      while (isOfNumber(text.charCodeAt(at + 1))) at++;
      yield [text.slice(from, at + 1), from];
    }
  }
}

/** The JSON with quotes around each long number that parsing would round. It does not check the syntax. */
export function quoteLongNumbers(text: string): string {
  let [quoted, done] = ['', 0];
  for (const [written, from] of numbersIn(text)) {
    if (written.length < 16 || !/^-?\d+(\.\d+)?(e[-+]?\d+)?$/i.test(written) || !changesNumber(written)) continue;
    quoted += `${text.slice(done, from)}"${written}"`;
    done = from + written.length;
  }
  return done === 0 ? text : quoted + text.slice(done);
}

/** Describes the first number that parsing rounds, even if it may be a printed double. For sources with exact decimals, such as SQL. */
export function roundedNumberIn(text: string): string | undefined {
  for (const [written] of numbersIn(text))
    if (digitsOf(String(Number(written))) !== digitsOf(written)) return changedNumber(written);
  return undefined;
}

/** The short strings, integers and booleans among the fields of an object, even if the rest is not valid JSON. */
export function salvageFields(text: string): ReadonlyMap<string, unknown> {
  const member = /"(\w{1,64})"\s*:\s*("(?:[^"\\]|\\.){0,512}"|\d{1,15}|true|false)/y;
  const fields = new Map<string, unknown>();
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === 0x7b || code === 0x5b) depth++;
    else if (code === 0x7d || code === 0x5d) depth--;
    else if (code === QUOTE) {
      member.lastIndex = at;
      const [, name, written] = (depth === 1 && member.exec(text)) || [];
      const read = written === undefined ? undefined : readJson(written);
      if (read !== undefined && 'value' in read) fields.set(name!, read.value);
      at = endOfString(text, at);
      if (at < 0) break;
    }
  }
  return fields;
}

/** The significant digits: without sign, point, exponent, and zeros at both ends. */
function digitsOf(number: string): string {
  return number.replace(/e.*$/i, '').replace(/[-+.]/g, '').replace(/^0+/, '').replace(/0+$/, '');
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

const isDigit = (code: number): boolean => code >= 0x30 && code <= 0x39;

/** The position of the closing quote of the string that begins at `from`, or -1. */
function endOfString(text: string, from: number): number {
  let end = from;
  for (;;) {
    end = text.indexOf('"', end + 1);
    if (end < 0) return -1;
    let before = end - 1;
    while (text.charCodeAt(before) === BACKSLASH) before--;
    // With an even number of backslashes before it, the quote is not escaped.
    if ((end - before) % 2 === 1) return end;
  }
}

/**
 * A fast scan, run on every body. Counts the members of all objects, and detects excessive nesting and numbers that
 * parsing would change. Does not check the syntax.
 */
function scan(text: string): { members: number; suspect: boolean } {
  let members = 0;
  let levels = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      at = endOfString(text, at);
      if (at < 0) return { members, suspect: true };
    } else if (code === 0x3a) members++;
    else if (code === 0x7b || code === 0x5b) {
      if (++levels > MAX_LEVELS) return { members, suspect: true };
    } else if (code === 0x7d || code === 0x5d) levels--;
    else if (isDigit(code)) {
      const from = at;
      // Without an exponent, 15 digits are always safe.
      let mayChange = false;
      for (let next = text.charCodeAt(at + 1); isOfNumber(next); next = text.charCodeAt(++at + 1))
        mayChange ||= next > 0x39;
      if ((mayChange || at - from >= 15) && changesNumber(text.slice(from, at + 1))) return { members, suspect: true };
    }
  }
  return { members, suspect: false };
}

export interface JsonSize {
  /** An upper bound of the values and field names that parsing would allocate. */
  readonly nodes: number;
  /** The number of fields of the object that has the most. */
  readonly widest: number;
}

/** Does not check the syntax. Stops where readJson() would refuse the nesting. */
export function measureJson(text: string): JsonSize {
  let [nodes, widest, fields] = [1, 0, 0];
  const outerFields: number[] = [];
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === 0x2c || code === 0x3a || code === 0x5b || code === 0x7b) nodes++;
    if (code === QUOTE) at = endOfString(text, at);
    else if (code === 0x3a) widest = Math.max(widest, ++fields);
    else if (code === 0x7d) fields = outerFields.pop() ?? 0;
    else if (code === 0x7b) {
      outerFields.push(fields);
      fields = 0;
    }
    if (at < 0 || outerFields.length > MAX_LEVELS) break;
  }
  return { nodes, widest };
}

/** False for the characters that may follow a number: the end, space, ',', ']' and '}'. */
const isOfNumber = (code: number): boolean => code > 0x20 && code !== 0x2c && code !== 0x5d && code !== 0x7d;

/**
 * Counts the members of a parsed value. Fewer than in the source means a duplicate name. Recursion is bounded by
 * MAX_LEVELS.
 */
function membersOf(value: unknown): number {
  let members = 0;
  if (Array.isArray(value)) {
    for (const item of value) if (typeof item === 'object') members += membersOf(item);
  } else if (typeof value === 'object' && value !== null) {
    for (const name in value) {
      members++;
      const item = (value as Record<string, unknown>)[name];
      if (typeof item === 'object') members += membersOf(item);
    }
  }
  return members;
}

/**
 * Finds a field '__proto__', which a careless copy would turn into the object's prototype; undefined if there is none.
 * Recursive: only for values that readJson returned.
 */
export function unsafeKeyIn(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if (!Array.isArray(value) && Object.hasOwn(value, '__proto__')) return "a field is called '__proto__'";
  for (const item of Array.isArray(value) ? value : Object.values(value)) {
    const danger = unsafeKeyIn(item);
    if (danger !== undefined) return danger;
  }
  return undefined;
}

// ---------------------------------------------------------------- locating errors

interface SyntaxProblem {
  readonly at: number;
  readonly is: string;
}

/** 'line 5, column 17' */
export function lineAndColumn(text: string, at: number): string {
  const before = text.slice(0, at).split('\n');
  return `line ${before.length}, column ${before.at(-1)!.length + 1}`;
}

const SPACE = /[ \t\r\n]*/y;
const SCALAR = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;

type Expected = 'value' | 'value or ]' | 'name' | 'name or }' | ':' | ', or end' | 'end';
const WORDS: Readonly<Record<Exclude<Expected, ', or end'>, string>> = {
  value: 'a value',
  'value or ]': "a value or ']'",
  name: 'a name in double quotes',
  'name or }': "a name in double quotes or '}'",
  ':': "':'",
  end: 'nothing more',
};

/**
 * The object or array that is being read. `names`: an object's field names with their positions. `now`: the current
 * member or item.
 */
interface Container {
  readonly names?: Map<string, number>;
  now: string | number;
}

/** The first problem that readJson rejects. Slower than JSON.parse, so it runs only on suspect input. */
function findSyntaxProblem(text: string): SyntaxProblem | undefined {
  const inside: Container[] = [];
  let wanted: Expected = 'value';
  let at = 0;
  const take = (pattern: RegExp): string | undefined => {
    pattern.lastIndex = at;
    const taken = pattern.exec(text)?.[0];
    at += taken?.length ?? 0;
    return taken;
  };
  const takeString = (): string | undefined => {
    const end = text[at] === '"' ? endOfString(text, at) : -1;
    if (end < 0) return undefined;
    try {
      const value: string = JSON.parse(text.slice(at, end + 1));
      at = end + 1;
      return value;
    } catch {
      return undefined;
    }
  };
  const expected = (what: string): SyntaxProblem => {
    const found = at >= text.length ? 'the text ends' : `there is ${JSON.stringify(text.slice(at, at + 12))}`;
    return { at, is: `expected ${what}, but ${found}` };
  };
  const closed = (): Expected => (inside.length === 0 ? 'end' : ', or end');
  const leave = (): void => {
    at += 1;
    inside.pop();
    wanted = closed();
  };
  for (;;) {
    take(SPACE);
    const next = text[at];
    const around = inside.at(-1);
    if (wanted === 'end') return next === undefined ? undefined : expected(WORDS.end);
    if (wanted === 'value' || wanted === 'value or ]') {
      if (wanted === 'value or ]' && next === ']') leave();
      else if (next === '{' || next === '[') {
        if (inside.length === MAX_LEVELS) return { at, is: TOO_DEEP };
        inside.push(next === '{' ? { names: new Map(), now: '' } : { now: 0 });
        at += 1;
        wanted = next === '{' ? 'name or }' : 'value or ]';
      } else if (takeString() !== undefined) wanted = closed();
      else {
        const from = at;
        const scalar = take(SCALAR);
        if (scalar === undefined) return expected(WORDS[wanted]);
        if (/\d/.test(scalar) && changesNumber(scalar)) return { at: from, is: changed(scalar, inside) };
        wanted = closed();
      }
    } else if (wanted === ':') {
      if (next !== ':') return expected(WORDS[wanted]);
      at += 1;
      wanted = 'value';
    } else if (wanted === ', or end') {
      const end = around!.names === undefined ? ']' : '}';
      if (next === end) leave();
      else if (next !== ',') return expected(`',' or '${end}'`);
      else {
        at += 1;
        if (typeof around!.now === 'number') around!.now += 1;
        wanted = around!.names === undefined ? 'value' : 'name';
      }
    } else if (wanted === 'name or }' && next === '}') leave();
    else {
      const from = at;
      const name = takeString();
      if (name === undefined) return expected(WORDS[wanted]);
      const { names } = around!;
      const first = names!.get(name);
      if (first !== undefined)
        return {
          at: from,
          is: `the name ${show(name)} is there twice, first at ${lineAndColumn(text, first)}; keep one`,
        };
      names!.set(name, from);
      around!.now = name;
      wanted = ':';
    }
  }
}

/** The message for a number that parsing changes, in JSON or YAML. */
export function changedNumber(written: string): string {
  return `${written.slice(0, 60)} has more digits than a JSON number keeps (it would become ${Number(written)}); send it as text in quotes`;
}

function changed(written: string, inside: readonly Container[]): string {
  const path = clip(inside.map(({ now }) => now).join('.'), 200);
  return `${path === '' ? '' : `${path}: `}${changedNumber(written)}`;
}
