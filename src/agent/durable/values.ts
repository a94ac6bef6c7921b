// Encodes the results and errors of steps as JSON, and decodes a new copy each time.
import { EventEmitter } from 'node:events';
import { types as is } from 'node:util';
import { encodeResult } from '../../base/encode-json.js';
import { propertyOf } from '../../base/error-record.js';
import { ResultNotJson } from '../../base/errors.js';
import type { Json } from '../../base/json.js';
import { jsonLoss } from '../../base/json-loss.js';
import { MusterError } from '../../base/muster-error.js';
import type { EncodedValue } from '../../features/workflows/history.js';
import type { Log } from '../context.js';

/**
 * A value after it was stored. Maps, sets, BigInts, NaN and Infinity are preserved. A value with `toJSON`, such as a
 * Date, becomes what that returns, and an instance of a class keeps only its data.
 */
export type Stored<T> = unknown extends T
  ? T
  : // biome-ignore lint/suspicious/noConfusingVoidType: the result of code that returns nothing.
    T extends Json | bigint | undefined | void
    ? T
    : T extends { toJSON(): infer Converted }
      ? Stored<Converted>
      : T extends AnyFunction | symbol
        ? undefined
        : T extends ReadonlyMap<infer Key, infer Value>
          ? Map<Stored<Key>, Stored<Value>>
          : T extends ReadonlySet<infer Item>
            ? Set<Stored<Item>>
            : T extends readonly unknown[]
              ? { [Index in keyof T]: Stored<T[Index]> }
              : { [Name in keyof T as T[Name] extends AnyFunction ? never : Name]: Stored<T[Name]> };
type AnyFunction = (...args: never[]) => unknown;

export type ErrorClass = abstract new (...args: never[]) => object;

const MAX_DEPTH = 64;
/** Errors of HTTP clients refer to large object graphs. Each field of an error keeps this many values, to this depth. */
const MAX_FIELD_VALUES = 10_000;
const MAX_ERROR_DEPTH = 24;
/** Read even if they are inherited, since the class may be unknown where the error is decoded. */
const INHERITED = ['name', 'message', 'code', 'status', 'retryable'];
const BUILT_IN = [Error, TypeError, RangeError, SyntaxError, ReferenceError, URIError, EvalError, AggregateError];

type Path = readonly (string | number)[];

/** The error classes of a workflow by name, so that `instanceof` holds for a decoded error. */
export class ErrorClasses {
  readonly #declared: ReadonlyMap<string, object>;
  /** Classes whose errors steps have thrown in this process. */
  readonly #seen = new Map<string, object>();
  readonly #warned = new Set<string>();

  constructor(declared: readonly ErrorClass[] = []) {
    const all = [...BUILT_IN, DOMException, MusterError, ...declared];
    this.#declared = new Map(all.map(({ name, prototype }) => [name, prototype]));
  }

  /** The names of the classes of an error, the most specific first. */
  learn(error: object): string[] {
    const names: string[] = [];
    for (let at = Object.getPrototypeOf(error); at !== null; at = Object.getPrototypeOf(at)) {
      const name = propertyOf(propertyOf(at, 'constructor'), 'name');
      if (typeof name !== 'string' || name === 'Object') continue;
      names.push(name);
      this.#seen.set(name, at);
    }
    return names;
  }

  prototypeOf(names: readonly string[]): object {
    return names.map((name) => this.#declared.get(name) ?? this.#seen.get(name)).find(Boolean) ?? Error.prototype;
  }

  /** Warns once of each class that another process could not restore. */
  warnIfUndeclared(error: unknown, log: Log): void {
    const name = isError(error) ? propertyOf(propertyOf(error, 'constructor'), 'name') : undefined;
    if (typeof name !== 'string' || this.#declared.has(name) || this.#warned.has(name)) return;
    this.#warned.add(name);
    log.warn(
      `The workflow caught a ${name}. If it tests for that class with instanceof, add it to the option 'errors' of workflow(): another agent could not restore it`,
    );
  }
}

const isError = (value: unknown): value is Error => is.isNativeError(value) || value instanceof Error;

/** Throws RESULT_NOT_JSON for a value that contains itself. `what`: begins that message. */
export function encodeValue(value: unknown, what: string): EncodedValue {
  if (value === undefined) return {};
  const loss = jsonLoss(value);
  if (loss === undefined) return { output: JSON.parse(encodeResult(value, what)) };
  return new Encoder({ onCycle: () => ResultNotJson(what, loss) }).encode(value);
}

/** Never throws: what cannot be stored is left out. Unlike a result, an error also keeps its dates. */
export function encodeError(thrown: unknown, classes: ErrorClasses): EncodedValue {
  return new Encoder({ classes }).encode(thrown);
}

class Encoder {
  readonly #classes: ErrorClasses | undefined;
  readonly #onCycle: (() => Error) | undefined;
  /** Inner values come first, so that they are decoded before their containers. */
  readonly #types: [Path, string][] = [];
  readonly #ancestors = new Set<object>();
  #budget = Number.POSITIVE_INFINITY;

  constructor({ classes, onCycle }: { readonly classes?: ErrorClasses; readonly onCycle?: () => Error }) {
    this.#classes = classes;
    this.#onCycle = onCycle;
    if (classes !== undefined) this.#budget = MAX_FIELD_VALUES;
  }

  encode(value: unknown): EncodedValue {
    const output = this.#value(value, []);
    return { ...(output !== undefined && { output }), ...(this.#types.length > 0 && { types: this.#types }) };
  }

  #value(value: unknown, path: Path): unknown {
    this.#budget -= 1;
    if (typeof value === 'function' || typeof value === 'symbol' || this.#budget < 0) return undefined;
    if (typeof value === 'bigint') return this.#typed(path, 'bigint', String(value));
    if (typeof value === 'number' && !Number.isFinite(value)) return this.#typed(path, 'number', String(value));
    if (typeof value !== 'object' || value === null) return value;
    if (this.#ancestors.has(value) || path.length > (this.#classes === undefined ? MAX_DEPTH : MAX_ERROR_DEPTH)) {
      if (this.#onCycle !== undefined) throw this.#onCycle();
      return undefined;
    }
    this.#ancestors.add(value);
    const encoded = this.#object(value, path);
    this.#ancestors.delete(value);
    return encoded;
  }

  #object(value: object, path: Path): unknown {
    if (this.#classes !== undefined) {
      if (isError(value)) return this.#typed(path, 'error', this.#error(value, path, this.#classes));
      if (is.isDate(value)) return this.#typed(path, 'date', String(value.getTime()));
      // A socket or stream.
      if (value instanceof EventEmitter) return undefined;
    }
    if (is.isMap(value)) return this.#typed(path, 'map', this.#items([...value], path));
    if (is.isSet(value)) return this.#typed(path, 'set', this.#items([...value], path));
    if (Array.isArray(value)) return this.#items(value, path);
    const toJSON = propertyOf(value, 'toJSON');
    if (typeof toJSON !== 'function') return this.#fields(value, Object.keys(value), path);
    try {
      const converted: unknown = toJSON.call(value);
      return converted === value ? this.#fields(value, Object.keys(value), path) : this.#value(converted, path);
    } catch (error) {
      if (this.#classes === undefined) throw error;
      return undefined;
    }
  }

  #items(items: readonly unknown[], path: Path): unknown[] {
    return Array.from(items, (item, i) => this.#value(item, [...path, i]) ?? null);
  }

  #fields(value: object, names: readonly string[], path: Path, budget?: number): object {
    const fields = names.map((name) => {
      this.#budget = budget ?? this.#budget;
      return [name, this.#value(propertyOf(value, name), [...path, name])] as const;
    });
    return Object.fromEntries(fields.filter(([, field]) => field !== undefined));
  }

  #error(error: Error, path: Path, classes: ErrorClasses): StoredError {
    const visible = Object.keys(error);
    const hidden = [...new Set([...Object.getOwnPropertyNames(error), ...INHERITED])];
    const budget = path.length === 0 ? MAX_FIELD_VALUES : undefined;
    const others = hidden.filter((name) => !visible.includes(name));
    return {
      classes: classes.learn(error),
      hidden: this.#fields(error, others, [...path, 'hidden'], budget),
      visible: this.#fields(error, visible, [...path, 'visible'], budget),
    };
  }

  #typed(path: Path, type: string, encoded: unknown): unknown {
    this.#types.push([path, type]);
    return encoded;
  }
}

interface StoredError {
  readonly classes: readonly string[];
  /** Its enumerable properties, and the others. */
  readonly visible: object;
  readonly hidden: object;
}

export function decodeValue({ output, types }: EncodedValue, classes?: ErrorClasses): unknown {
  const root = { value: typeof output === 'object' && output !== null ? JSON.parse(JSON.stringify(output)) : output };
  for (const [path, type] of types ?? []) {
    const steps = ['value', ...path];
    const name = steps.pop()!;
    let parent = root as Record<string | number, unknown>;
    for (const step of steps) parent = parent[step] as typeof parent;
    // Not by assignment, since the name may be '__proto__'.
    Object.defineProperty(parent, name, { value: decoded(type, parent[name] as never, classes) });
  }
  return root.value;
}

function decoded(type: string, value: never, classes: ErrorClasses | undefined): unknown {
  switch (type) {
    case 'bigint':
      return BigInt(value);
    case 'number':
      return Number(value);
    case 'date':
      return new Date(Number(value));
    case 'map':
      return new Map((value as unknown[]).filter(Array.isArray) as [unknown, unknown][]);
    case 'set':
      return new Set(value);
    default:
      return decodedError(value, classes ?? new ErrorClasses());
  }
}

function decodedError(stored: StoredError, classes: ErrorClasses): Error {
  const error: Error = Object.setPrototypeOf(new Error(), classes.prototypeOf(stored.classes));
  for (const fields of [stored.hidden, stored.visible])
    for (const [name, value] of Object.entries(fields)) {
      const enumerable = fields === stored.visible;
      Object.defineProperty(error, name, { value, enumerable, writable: true, configurable: true });
    }
  return error;
}
