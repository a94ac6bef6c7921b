// Converts any thrown value to a record of bounded plain strings that can be stored and sent. Never throws, even if
// reading the value does.
import { inspect } from 'node:util';
import { withOutput, withSignal } from './command-output.js';
import { MusterError } from './muster-error.js';

/** An error as it appears in messages, results and Redis. The thrown value itself may hold secrets or not be JSON. */
export interface ErrorRecord {
  /** The identifier that callers and retry policies match on. */
  readonly code: string;
  /** The message, with those of its causes and inner errors. */
  readonly message: string;
  /** The stack trace. */
  readonly stack?: string;
  /** The class of an error that also has a code: a retry policy may name either. */
  readonly name?: string;
  /** The error that caused this one. */
  readonly cause?: ErrorRecord;
  /** The errors of an AggregateError. */
  readonly errors?: readonly ErrorRecord[];
}

/** A handler gives an error a code with this prefix to show its message to callers outside the fleet. */
export const PUBLIC_CODE = 'PUBLIC_';

const UNREADABLE = 'a value that cannot be read';
const MAX_CODE = 200;
const OUTER = { message: 2000, stack: 4000 } as const;
/** Length limits for causes and inner errors, in characters. */
const INNER = { message: 500, stack: 1000 } as const;
/** Maximum causes and inner errors per record, at any depth. Chains may be long or cyclic. */
const MAX_INNER = 10;

interface Walk {
  readonly seen: Set<unknown>;
  readonly withStack: boolean;
  left: number;
}

/** Describes any thrown value and its causes. Messages are truncated to 2,000 characters, and stacks to 4,000. */
export function errorRecord(thrown: unknown): ErrorRecord {
  const record = attempt(() => recordOf(thrown, { seen: new Set(), left: MAX_INNER, withStack: true }, OUTER));
  return record ?? { code: 'THROWN', message: UNREADABLE };
}

/** Only the message of errorRecord(). Faster, since Node formats a stack when it is first read. */
export function errorMessage(thrown: unknown): string {
  const record = attempt(() => recordOf(thrown, { seen: new Set(), left: MAX_INNER, withStack: false }, OUTER));
  return record?.message ?? UNREADABLE;
}

/** Removes the stacks, for consumers in other programs. */
export function withoutStack({ stack: _, cause, errors, ...record }: ErrorRecord): ErrorRecord {
  return {
    ...record,
    ...(cause === undefined ? {} : { cause: withoutStack(cause) }),
    ...(errors === undefined ? {} : { errors: errors.map(withoutStack) }),
  };
}

/** A property of a thrown value; undefined if it has none, or if reading it throws. */
export function propertyOf(thrown: unknown, name: string): unknown {
  return attempt(() => (thrown as Record<string, unknown> | null | undefined)?.[name]);
}

function recordOf(thrown: unknown, walk: Walk, max: typeof OUTER | typeof INNER): ErrorRecord {
  if (typeof thrown === 'string') return { code: 'THROWN', message: clean(thrown, max.message) };
  if (typeof thrown !== 'object' || thrown === null)
    return { code: 'THROWN', message: clean(`${shown(thrown)} was thrown`, max.message) };
  walk.seen.add(thrown);
  const name = propertyOf(thrown, 'name');
  const stack = walk.withStack ? propertyOf(thrown, 'stack') : undefined;
  const kind = typeof name === 'string' && name !== '' ? clean(name, MAX_CODE) : isError(thrown) ? 'Error' : 'THROWN';
  const code = codeOf(thrown) ?? kind;
  const cause = innerOf(propertyOf(thrown, 'cause'), walk);
  const listed = propertyOf(thrown, 'errors');
  const errors = isList(listed) ? listed.slice(0, MAX_INNER).flatMap((each) => innerOf(each, walk) ?? []) : [];
  // Messages of MusterError already name their causes, and a public message must not.
  const isOurs = attempt(() => thrown instanceof MusterError) === true;
  const inner = isOurs || code.startsWith(PUBLIC_CODE) ? [] : [...(cause === undefined ? [] : [cause]), ...errors];
  const said = ownMessage(thrown);
  const streams = { stdout: propertyOf(thrown, 'stdout'), stderr: propertyOf(thrown, 'stderr') };
  const head = withSignal(said, propertyOf(thrown, 'signal'));
  const ofCommand = attempt(() => withOutput(head, streams, max.message));
  const own = clean(ofCommand ?? head, max.message);
  // The output of a command would displace the frames.
  const frames = typeof stack === 'string' && ofCommand ? stack.replace(said, () => said.split('\n', 1)[0]!) : stack;
  return {
    code,
    message: clean(withInner(own, inner), max.message),
    ...(typeof frames === 'string' ? { stack: clean(frames, max.stack) } : {}),
    ...(isOurs || kind === code || kind === 'Error' || kind === 'THROWN' ? {} : { name: kind }),
    cause,
    ...(errors.length === 0 ? {} : { errors }),
  };
}

function innerOf(thrown: unknown, walk: Walk): ErrorRecord | undefined {
  if (thrown === undefined || thrown === null || walk.left === 0 || walk.seen.has(thrown)) return undefined;
  walk.left -= 1;
  return recordOf(thrown, walk, INNER);
}

/** Some libraries use numbers as codes. A DOMException has a legacy number too, but its name is what identifies it. */
function codeOf(thrown: object): string | undefined {
  const code = propertyOf(thrown, 'code');
  if (typeof code === 'string' && code !== '') return clean(code, MAX_CODE);
  const isNumber = typeof code === 'number' || typeof code === 'bigint';
  const isDom = attempt(() => Object.prototype.toString.call(thrown)) === '[object DOMException]';
  return isNumber && !isDom ? String(code) : undefined;
}

/** The error's own message. Validators such as zod put JSON there, so their issues are formatted instead. */
function ownMessage(thrown: object): string {
  const listed = propertyOf(thrown, 'issues');
  const issues = isList(listed) ? listed.slice(0, MAX_INNER) : [];
  if (issues.length > 0 && issues.every((issue) => typeof propertyOf(issue, 'message') === 'string'))
    return issues.map(problemOf).join('; ');
  if (attempt(() => Object.prototype.toString.call(thrown)) === '[object Response]')
    return `HTTP ${String(propertyOf(thrown, 'status'))} ${String(propertyOf(thrown, 'statusText'))}`.trim();
  const message = propertyOf(thrown, 'message');
  if (typeof message === 'string') return message;
  if (message !== undefined && message !== null) return shown(message);
  return isError(thrown) ? '' : shown(thrown);
}

function problemOf(issue: unknown): string {
  const [path, message] = [propertyOf(issue, 'path'), propertyOf(issue, 'message')];
  const where = isList(path)
    ? path.map((part) => (typeof part === 'object' ? shown(part) : String(part))).join('.')
    : '';
  return where === '' ? String(message) : `${where}: ${String(message)}`;
}

/** Appends the messages of causes, unless already included: 'fetch failed' alone does not identify the address. */
function withInner(own: string, inner: readonly ErrorRecord[]): string {
  const more = [...new Set(inner.map(({ message }) => message))].filter((message) => !own.includes(message)).join('; ');
  if (own === '' || more === '') return own + more || 'no message';
  return own + (/[.:!?]\s*$/.test(own) ? ' ' : ': ') + more;
}

function shown(value: unknown): string {
  const options = { depth: 3, breakLength: Number.POSITIVE_INFINITY, maxArrayLength: 10, maxStringLength: 500 };
  const text = attempt(() => inspect(value, { ...options, customInspect: false })) ?? UNREADABLE;
  // Some messages contain the stacks of inner errors: they are removed.
  return text.replace(/\n\s+at .*/g, '');
}

/**
 * Truncates a string without splitting a surrogate pair. Many JSON parsers, including Redis's, reject a lone surrogate.
 */
function clean(text: string, max: number): string {
  const cut = text.length <= max ? text : text.slice(0, max).replace(/[\ud800-\udbff]$/, '');
  return Buffer.from(cut).toString();
}

/** True for errors of another realm too, such as a test runner's. */
function isError(thrown: unknown): boolean {
  return attempt(() => Error.isError(thrown) || thrown instanceof Error) === true;
}

function isList(value: unknown): value is unknown[] {
  return attempt(() => Array.isArray(value)) === true;
}

function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Whether a list of codes names an error, by its code or class, or by those of one of its causes. */
export function isNamedIn(codes: readonly string[] | undefined, error: ErrorRecord): boolean {
  if (codes === undefined || codes.length === 0) return false;
  for (let at: ErrorRecord | undefined = error; at !== undefined; at = at.cause)
    if (codes.includes(at.code) || (at.name !== undefined && codes.includes(at.name))) return true;
  return false;
}
