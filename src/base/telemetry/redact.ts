// Removes secrets from logs, events and errors: credentials in URLs, and values whose name suggests a secret. It errs
// on the side of hiding too much, since a missing word in a log line does less harm than a leaked password.

import { types } from 'node:util';
import { errorRecord } from '../errors/record.js';
import { isRecord } from '../is-record.js';
import { mapValues } from '../objects.js';
import { REDACTED, redactText, SECRET_NAME } from './redact-text.js';

export { REDACTED, redactText } from './redact-text.js';

export const VARIABLE_NAME = /^[A-Z_][A-Z0-9_]{0,127}$/;

/** Such as `max_tokens` and `inputTokens`. */
const COUNT_NAME = /tokens|token[-_]?(?:count|usage)/i;
export const isSecretName = (name: string): boolean => SECRET_NAME.test(name);
/** The fields for a login in HTTP and mail clients. They are also ordinary words, so only their strings are hidden. */
const LOGIN_NAME = /^(?:pass|auth)$/i;
// Matches user:password@ up to the last '@' (passwords may contain '/' and '@'), and user@. It ends at the next URL, or
// a list of URLs would take quadratic time.
const CALLER_FIELD = /^(?:(?:\w+_)?by|actor|author|agent|from|(?:muster\.)?caller)$/;
const CALLER_PREFIX = 'token:';
const isCaller = (name: string, value: unknown): value is string =>
  typeof value === 'string' && value.startsWith(CALLER_PREFIX) && CALLER_FIELD.test(name);
const redactCaller = (caller: string): string => CALLER_PREFIX + redactText(caller.slice(CALLER_PREFIX.length));

/** Too short for a key with a known prefix, and without the punctuation or spaces that other secrets in text need. */
const PLAIN_LABEL = /^[\w.-]{0,22}$/;

/** The labels of a task, for its events. Returns the same object if nothing is hidden, since this runs for every attempt. */
export function redactLabels(labels: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  let shown = labels;
  for (const name in labels) {
    const value = labels[name]!;
    const isSecret = SECRET_NAME.test(name) || isLogin(name, value);
    const hide = isCaller(name, value) ? redactCaller : redactText;
    const text = isSecret ? REDACTED : PLAIN_LABEL.test(value) ? value : hide(value);
    if (text !== value) shown = { ...shown, [name]: text };
  }
  return shown;
}

interface ErrorText {
  readonly message: string;
  readonly stack?: string;
  readonly cause?: ErrorText;
  readonly errors?: readonly ErrorText[];
}

/**
 * An error that may be stored, sent and shown: messages of handlers often contain the address that failed, with its
 * password.
 */
export function redactError<E extends ErrorText>(error: E): E {
  const { message, stack, cause, errors } = error;
  return {
    ...error,
    message: redactText(message),
    ...(stack === undefined ? {} : { stack: redactText(stack) }),
    ...(cause === undefined ? {} : { cause: redactError(cause) }),
    ...(errors === undefined ? {} : { errors: errors.map(redactError) }),
  };
}

/**
 * A payload for people to read, without values whose name suggests a secret and without credentials in URLs. Numbers
 * stay: `max_tokens` is not secret. The stored payload, and exports of it, are unchanged.
 */
export function redactPayload(value: unknown): unknown {
  // A string that holds JSON, such as the body of a dead letter, stays valid JSON.
  if (typeof value === 'string') return /^\s*[{[]/.test(value) ? redactBody(value) : redactText(value);
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(redactPayload);
  const { approvals } = value as { approvals?: unknown };
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => {
      if (name === 'questions' && Array.isArray(approvals) && isRecord(inner)) return [name, redactQuestions(inner)];
      const isSecret =
        (SECRET_NAME.test(name) && hasString(inner) && !namesVariables(name, inner)) || isLogin(name, inner);
      if (isSecret) return [name, REDACTED];
      return [name, isCaller(name, inner) ? redactCaller(inner) : redactPayload(inner)];
    }),
  );
}

/** The names are keys of approvals, such as 'rotate-token', and a person must be able to read what they approve. */
const redactQuestions = (questions: object): object => mapValues(questions, (question) => redactPayload(question));

const isLogin = (name: string, value: unknown): boolean => typeof value === 'string' && LOGIN_NAME.test(name);

/** Triggers and notification rules refer to a secret by the name of its environment variable. */
const namesVariables = (name: string, value: unknown): boolean =>
  name === 'secret_env' && [value].flat().every((one) => typeof one === 'string' && VARIABLE_NAME.test(one));

const hasString = (value: unknown): boolean =>
  typeof value === 'string' || (typeof value === 'object' && value !== null && Object.values(value).some(hasString));

/**
 * Like redactPayload(), for a string that may be JSON. The string is returned unchanged if there is nothing to hide.
 */
export function redactBody(text: string): string {
  try {
    const value: unknown = JSON.parse(text);
    const shown = JSON.stringify(redactPayload(value));
    // If two fields have the same name, `value` has only the last one, while the text has both.
    return shown === JSON.stringify(value) && redactText(text) === text ? text : shown;
  } catch {
    // It is not JSON, or is nested too deeply to walk.
    return redactText(text);
  }
}

/**
 * A deep copy of a value in which every value whose name suggests a secret is hidden, except counts of tokens. Errors
 * become records. `hide` is applied to every string, including the names of fields.
 */
export function redact(value: unknown, hide: (text: string) => string = redactText): unknown {
  // By visited object, to handle cycles.
  const copies = new Map<object, unknown>();

  function copyOf(value: unknown): unknown {
    if (typeof value === 'string') return hide(value);
    if (typeof value !== 'object' || value === null) return value;
    if (copies.has(value)) return copies.get(value);
    copies.set(value, '[Circular]');
    const plain = toPlain(value);
    if (plain !== value) return copies.set(value, copyOf(plain)).get(value);
    const out = Array.isArray(value) ? [] : {};
    copies.set(value, out);
    const hidden = secretOfPair(value);
    for (const [name, inner] of Object.entries(value)) {
      const shown = name === hidden || isSecretField(name, inner) ? REDACTED : copyOf(inner);
      // An assignment to '__proto__' would not create a field.
      const field = { value: shown, enumerable: true, writable: true, configurable: true };
      Object.defineProperty(out, Array.isArray(out) ? name : hide(name), field);
    }
    return out;
  }
  return copyOf(value);
}

/** The content of an object that does not keep it in its own fields. Any other object is returned as it is. */
function toPlain(value: object): unknown {
  if (Error.isError(value) || value instanceof Error) return errorRecord(value);
  if (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value)) return `[${value.byteLength} bytes]`;
  if (types.isSet(value)) return [...value];
  const { toJSON, [Symbol.toStringTag]: tag } = value as { toJSON?: unknown; [Symbol.toStringTag]?: unknown };
  if (types.isMap(value) || tag === 'Headers') return Object.fromEntries(value as Iterable<[string, unknown]>);
  if (typeof toJSON !== 'function') return value;
  try {
    return toJSON.call(value);
  } catch {
    return '[unreadable]';
  }
}

function isSecretField(name: string, value: unknown): boolean {
  return SECRET_NAME.test(name) ? !(COUNT_NAME.test(name) && isCount(value, 3)) : isLogin(name, value);
}

/** The field that holds the secret in `['x-api-key', secret]` or `{ name: 'DB_PASSWORD', value: secret }`. */
function secretOfPair(pair: object): string | undefined {
  const { name, key } = pair as { name?: unknown; key?: unknown };
  const [label, field] = Array.isArray(pair) ? [pair.length === 2 && pair[0], '1'] : [name ?? key, 'value'];
  const isName = typeof label === 'string' && /^[\w.-]{1,100}$/.test(label);
  return isName && isSecretField(label, Reflect.get(pair, field)) ? field : undefined;
}

const isCount = (value: unknown, depth: number): boolean =>
  typeof value === 'number' ||
  value === undefined ||
  (depth > 0 && isRecord(value) && Object.values(value).every((inner) => isCount(inner, depth - 1)));
