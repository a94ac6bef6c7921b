// Encodes the results and errors of steps as JSON, and decodes a new copy each time.

import { EventEmitter } from 'node:events';
import { types as is } from 'node:util';
import { ResultNotJson } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { NonRetryableError, RateLimitedError, RetryAfterError } from '../../../base/errors/retry-errors.js';
import {
  atPath,
  codeLoss,
  dateLoss,
  gettersOf,
  instanceLoss,
  isInstance,
  prototypesOf,
} from '../../../base/json/loss.js';
import type { Json } from '../../../base/json/value.js';
import type { Log } from '../../../base/telemetry/handler-log.js';
import type { EncodedValue, TypedPart } from '../histories/history.js';

/**
 * A value after it was stored. Maps, sets, typed arrays, BigInts, undefined, NaN and Infinity are preserved. A value
 * with `toJSON`, such as a Date or Buffer, becomes what that returns. An error or other instance keeps only its data.
 * A type that storing does not change is returned as it is.
 */
export type Stored<T> = unknown extends T ? T : T extends Kept ? T : OriginalIfSame<T, Copied<T>>;
type OriginalIfSame<T, Copy> = [T, Copy] extends [Copy, T] ? T : Copy;
// biome-ignore lint/suspicious/noConfusingVoidType: the result of code that returns nothing.
type Kept = Json | bigint | undefined | void;

type Copied<T> = unknown extends T
  ? T
  : T extends Kept
    ? T
    : T extends { toJSON(): infer Converted }
      ? Copied<Converted>
      : T extends AnyFunction | symbol
        ? undefined
        : T extends TypedArray
          ? T
          : T extends RegExp | ArrayBufferLike | DataView | Promise<unknown>
            ? Record<string, never>
            : T extends ReadonlyMap<infer Key, infer Value>
              ? Map<Copied<Key>, Copied<Value>>
              : T extends ReadonlySet<infer Item>
                ? Set<Copied<Item>>
                : T extends readonly unknown[]
                  ? CopiedList<T>
                  : { [Name in keyof T as T[Name] extends AnyFunction ? never : Name]: CopiedField<T[Name], Name> };
/** A UIMessage of the AI SDK is meant to be stored as JSON, although the type of this field admits URLs and buffers. */
type CopiedField<Value, Name> = Name extends 'runningToolResults' ? Value : Copied<Value>;
/** Only a tuple is mapped. TypeScript expands a mapped array immediately, which never ends for a recursive type. */
type CopiedList<T extends readonly unknown[]> = T[number][] extends T
  ? T extends unknown[]
    ? Copied<T[number]>[]
    : readonly Copied<T[number]>[]
  : { [Index in keyof T]: Copied<T[Index]> };
type TypedArray = ArrayBufferView & { readonly BYTES_PER_ELEMENT: number };
type AnyFunction = (...args: never[]) => unknown;

export type ErrorClass = abstract new (...args: never[]) => object;

/** Deeper parts of a result are stored as plain JSON, which needs less of the call stack. */
const MAX_DEPTH = 256;
/**
 * Errors of HTTP clients refer to large object graphs. Each field of an error keeps this many values, to this depth.
 */
const MAX_FIELD_VALUES = 10_000;
const MAX_ERROR_DEPTH = 24;
/** Read even if they are inherited, since the class may be unknown where the error is decoded. */
const INHERITED = ['name', 'message', 'code', 'status', 'retryable'];
const BUILT_IN = [Error, TypeError, RangeError, SyntaxError, ReferenceError, URIError, EvalError, AggregateError];

type Path = readonly (string | number)[];
type Collection = unknown[] | Map<unknown, unknown> | Set<unknown> | NodeJS.TypedArray;

/** The error classes of a workflow by name, so that `instanceof` holds for a decoded error. */
export class ErrorClasses {
  readonly #declared: ReadonlyMap<string, object>;
  /** Classes whose errors were thrown in this process. */
  readonly #seen: Map<string, object> | undefined;
  readonly #warned = new Set<string>();

  /** `learns`: for a plain handler, which declares no classes. A workflow must not depend on what its process has seen. */
  constructor(declared: readonly ErrorClass[] = [], learns = false) {
    const own = [MusterError, NonRetryableError, RetryAfterError, RateLimitedError];
    const all = [...BUILT_IN, DOMException, ...own, ...declared];
    this.#declared = new Map(all.map(({ name, prototype }) => [name, prototype]));
    this.#seen = learns ? new Map() : undefined;
  }

  /** The names of the classes of an error, the most specific first. */
  learn(error: object): string[] {
    const names: string[] = [];
    for (const at of prototypesOf(error)) {
      const name = classNameOf(at);
      if (name === undefined) continue;
      names.push(name);
      this.#seen?.set(name, at);
    }
    return names;
  }

  prototypeOf(names: readonly string[]): object | undefined {
    return names.map((name) => this.#declared.get(name) ?? this.#seen?.get(name)).find(Boolean);
  }

  /** Whether the value is an instance of a declared class. */
  isDeclared(value: object): boolean {
    return prototypesOf(value).some((at) => this.#declared.get(classNameOf(at) ?? '') === at);
  }

  /** Warns once for each class that the code does not get. */
  warnIfUndeclared(error: unknown, log: Log): void {
    const name = typeof error === 'object' && !Array.isArray(error) ? classNameOf(error) : undefined;
    if (name === undefined || this.#declared.has(name) || this.#warned.has(name)) return;
    this.#warned.add(name);
    log.warn(
      `The workflow caught a ${name}. If it tests for that class with instanceof, add it to the option 'errors' of workflow(): the code gets a recorded copy, which lacks that class`,
    );
  }
}

const isError = (value: unknown): value is Error => Error.isError(value) || value instanceof Error;
/** Unlike `instanceof`, this recognizes the classes of other fetch implementations, and does not load that of Node. */
const hasTag = (value: object, tag: string): boolean => Reflect.get(value, Symbol.toStringTag) === tag;

const isCollection = (value: object): value is Collection =>
  Array.isArray(value) || is.isMap(value) || is.isSet(value) || is.isTypedArray(value);

/** Calls `toJSON` as JSON.stringify does. */
function convert(value: object, path: Path): unknown {
  const toJSON = propertyOf(value, 'toJSON');
  return typeof toJSON === 'function' ? toJSON.call(value, String(path.at(-1) ?? '')) : value;
}

function classNameOf(value: unknown): string | undefined {
  const name = propertyOf(propertyOf(value, 'constructor'), 'name');
  return typeof name === 'string' && name !== 'Object' ? name : undefined;
}

/** Stands for a result that the code of an HTTP agent has returned, and that the agent could not send. */
export class Unstorable {
  readonly error: unknown;
  /** What it could send of it. */
  readonly part: unknown;

  constructor(error: unknown, part: unknown) {
    this.error = error;
    this.part = part;
  }
}

/** Throws RESULT_NOT_JSON for a value whose copy would lose data. `what`: begins that message. */
export function encodeValue(value: unknown, what: string): EncodedValue {
  if (value === undefined) return {};
  if (value instanceof Unstorable) throw value.error;
  try {
    if (isPlainJson(value, 0)) return { output: asJson(value) };
    return new Encoder({ isStrict: true }).encode(value);
  } catch (error) {
    throw ResultNotJson(what, errorMessage(error), { cause: error });
  }
}

/**
 * encodeValue() for the result of an effect, which the code often does not read. A part that cannot be stored is recorded
 * as such, and its copy throws RESULT_NOT_JSON when it is read.
 */
export function encodeEffect(value: unknown, what: string): EncodedValue {
  try {
    return encodeValue(value, what);
  } catch (error) {
    if (value instanceof Unstorable) throw error;
    return new Encoder({ isStrict: true, unreadableAs: what }).encode(value);
  }
}

/** What can be stored of a result that encodeValue() refuses, for the `undo` of its step. Never throws. */
export function encodePartially(value: unknown): EncodedValue {
  if (value instanceof Unstorable) return { output: value.part };
  return new Encoder({ isStrict: false }).encode(value);
}

/** Never throws: what cannot be stored is left out. Unlike a result, an error also keeps its dates and classes. */
export function encodeError(thrown: unknown, classes: ErrorClasses): EncodedValue {
  return new Encoder({ isStrict: false, classes }).encode(thrown);
}

const asJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** Nearly all results are plain JSON, for which JSON.stringify is much faster than the encoder. */
function isPlainJson(value: unknown, depth: number): boolean {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true;
  if (typeof value !== 'object') return Number.isFinite(value);
  if (depth > MAX_DEPTH || 'toJSON' in value) return false;
  if (Array.isArray(value)) return value.findIndex((item) => !isPlainJson(item, depth + 1)) < 0;
  if (isInstance(value)) return false;
  return Object.values(value).every((field) => isPlainJson(field, depth + 1));
}

interface EncoderOptions {
  readonly isStrict: boolean;
  readonly classes?: ErrorClasses;
  /** With `isStrict`: a part that cannot be stored becomes unreadable, with an error that begins with this. */
  readonly unreadableAs?: string;
}

class Encoder {
  readonly #unreadableAs: string | undefined;
  /** Set: the value was thrown. */
  readonly #classes: ErrorClasses | undefined;
  /** Inner values come first, so that they are decoded before their containers. */
  readonly #types: TypedPart[] = [];
  readonly #ancestors = new Set<object>();
  /** Whether what cannot be stored is an error. Otherwise it is left out, and so is what exceeds the budget. */
  #isStrict: boolean;
  #budget: number;
  /** Inside an instance of a class, functions are methods rather than data. */
  #isInInstance = false;

  constructor({ isStrict, classes, unreadableAs }: EncoderOptions) {
    this.#unreadableAs = unreadableAs;
    this.#classes = classes;
    this.#isStrict = isStrict;
    this.#budget = isStrict ? Number.POSITIVE_INFINITY : MAX_FIELD_VALUES;
  }

  encode(value: unknown): EncodedValue {
    const output = this.#value(value, []);
    return { ...(output !== undefined && { output }), ...(this.#types.length > 0 && { types: this.#types }) };
  }

  #value(value: unknown, path: Path): unknown {
    if (this.#unreadableAs === undefined) return this.#readable(value, path);
    const typed = this.#types.length;
    try {
      return this.#readable(value, path);
    } catch (error) {
      this.#types.length = typed;
      // The plain fields of an instance remain, since the `undo` of its step may need one, such as an id.
      const own =
        typeof value === 'object' && !this.#ancestors.has(value!) ? Object.getOwnPropertyDescriptors(value) : {};
      const fields = Object.entries(own as PropertyDescriptorMap)
        .filter(([, field]) => field.enumerable && typeof field.value !== 'object' && isPlainJson(field.value, 0))
        .map(([name, field]) => [name, field.value]);
      const stored: Unreadable = {
        what: this.#unreadableAs,
        why: errorMessage(error),
        fields: Object.fromEntries(fields),
      };
      return this.#typed(path, 'unreadable', stored);
    }
  }

  #readable(value: unknown, path: Path): unknown {
    this.#budget -= 1;
    const isCode = typeof value === 'function' || typeof value === 'symbol';
    if (isCode && !this.#isInInstance) this.#refuse(path, codeLoss(value));
    if (isCode || this.#budget < 0) return undefined;
    if (typeof value === 'bigint') return this.#typed(path, 'bigint', String(value));
    if (typeof value === 'number' && !Number.isFinite(value)) return this.#typed(path, 'number', String(value));
    if (typeof value !== 'object' || value === null) return value;
    if (this.#isStrict) {
      if (this.#ancestors.has(value)) throw new Error(atPath(path, 'it holds itself'));
      if (path.length > MAX_DEPTH) return asJson(value);
    } else if (this.#ancestors.has(value) || path.length > MAX_ERROR_DEPTH) return undefined;
    this.#ancestors.add(value);
    const typed = this.#types.length;
    const wasInInstance = this.#isInInstance;
    this.#isInInstance ||= !isCollection(value) && isInstance(value);
    try {
      return this.#classes === undefined ? this.#returned(value, path) : this.#thrown(value, path, this.#classes);
    } catch (error) {
      if (this.#isStrict) throw error;
      this.#types.length = typed;
      return undefined;
    } finally {
      this.#ancestors.delete(value);
      this.#isInInstance = wasInInstance;
    }
  }

  #refuse(path: Path, loss: string | undefined): void {
    if (this.#isStrict && loss !== undefined) throw new Error(atPath(path, loss));
  }

  /** An object in a result. The order of the cases is that of `Stored`. */
  #returned(value: object, path: Path): unknown {
    this.#refuse(path, dateLoss(value));
    const converted = convert(value, path);
    if (converted !== value) return this.#value(converted, path);
    if (isError(value)) return this.#typed(path, 'error', this.#returnedError(value, path));
    if (is.isBoxedPrimitive(value)) return this.#value(value.valueOf(), path);
    if (isCollection(value)) return this.#collection(value, path);
    if (isInstance(value)) this.#refuse(path, instanceLoss(value));
    return this.#data(value, path);
  }

  /** An object in an error. */
  #thrown(value: object, path: Path, classes: ErrorClasses): unknown {
    if (isError(value)) return this.#typed(path, 'error', this.#instance(value, path, classes));
    if (is.isDate(value)) return this.#typed(path, 'date', String(value.getTime()));
    if (value instanceof URL) return this.#typed(path, 'url', value.href);
    if (hasTag(value, 'Headers')) return this.#typed(path, 'headers', [...new Headers([...(value as Headers)])]);
    if (isCollection(value)) return this.#collection(value, path);
    if (classes.isDeclared(value) || hasTag(value, 'Response') || (path.length === 0 && prototypesOf(value).length > 0))
      return this.#typed(path, 'instance', this.#instance(value, path, classes));
    const converted = convert(value, path);
    return converted === value ? this.#data(value, path) : this.#value(converted, path);
  }

  #data(value: object, path: Path): unknown {
    if (this.#isStrict) return this.#fields(value, Object.keys(value), path);
    // A socket or stream.
    if (value instanceof EventEmitter && path.length > 0) return undefined;
    return this.#fields(value, Object.keys(value), path, path.length === 0 ? MAX_FIELD_VALUES : undefined);
  }

  #collection(value: Collection, path: Path): unknown {
    if (is.isMap(value)) return this.#typed(path, 'map', this.#items([...value], path));
    if (is.isSet(value)) return this.#typed(path, 'set', this.#items([...value], path));
    if (!is.isTypedArray(value)) return this.#items(value as unknown[], path);
    this.#budget -= value.length;
    if (this.#budget < 0) return undefined;
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64');
    return this.#typed(path, 'binary', [Buffer.isBuffer(value) ? 'Buffer' : value[Symbol.toStringTag], bytes]);
  }

  #items(items: readonly unknown[], path: Path): unknown[] {
    return Array.from(items, (item, i) => {
      const encoded = this.#value(item, [...path, i]);
      if (encoded !== undefined) return encoded;
      return this.#budget < 0 ? null : this.#typed([...path, i], 'undefined', null);
    });
  }

  /** Without its stack, since results are shown in the timeline. Its cause never makes the step fail. */
  #returnedError(error: Error, path: Path): StoredError {
    const keys = Object.keys(error);
    const visible = this.#fields(error, keys, [...path, 'visible']);
    const others = [...INHERITED, 'cause', 'errors'].filter((name) => !keys.includes(name));
    const [isStrict, budget] = [this.#isStrict, this.#budget];
    this.#isStrict = false;
    const hidden = this.#fields(error, others, [...path, 'hidden'], isStrict ? MAX_FIELD_VALUES : undefined);
    this.#isStrict = isStrict;
    if (isStrict) this.#budget = budget;
    return { classes: prototypesOf(error).flatMap((at) => classNameOf(at) ?? []), hidden, visible };
  }

  #fields(value: object, names: readonly string[], path: Path, budget?: number): object {
    const fields: [string, unknown][] = [];
    const kept: string[] = [];
    for (const name of names) {
      this.#budget = budget ?? this.#budget;
      const field: unknown = this.#isStrict ? Reflect.get(value, name) : propertyOf(value, name);
      // A getter may have created this promise for the encoder alone, and its rejection would end the process.
      if (is.isPromise(field) && !Object.hasOwn(value, name)) field.catch(() => undefined);
      const encoded = this.#value(field, [...path, name]);
      if (encoded !== undefined) fields.push([name, encoded]);
      if (encoded !== undefined || (field === undefined && this.#budget >= 0 && Object.hasOwn(value, name)))
        kept.push(name);
    }
    if (kept.length > fields.length) this.#types.push([path, 'fields', kept]);
    return Object.fromEntries(fields);
  }

  /** The copy has no private fields, so the value of each getter becomes a property that hides the getter. */
  #instance(error: object, path: Path, classes: ErrorClasses): StoredError {
    const visible = Object.keys(error);
    const getters = gettersOf(error);
    const hidden = [...new Set([...Object.getOwnPropertyNames(error), ...INHERITED, ...getters])];
    const budget = path.length === 0 ? MAX_FIELD_VALUES : undefined;
    const others = hidden.filter((name) => !visible.includes(name));
    return {
      classes: classes.learn(error),
      ...(getters.length > 0 && { getters }),
      hidden: this.#fields(error, others, [...path, 'hidden'], budget),
      visible: this.#fields(error, visible, [...path, 'visible'], budget),
    };
  }

  #typed(path: Path, type: string, encoded: unknown): unknown {
    this.#types.push([path, type]);
    return encoded;
  }
}

interface Unreadable {
  readonly what: string;
  readonly why: string;
  readonly fields: Record<string, unknown>;
}

function unreadable({ what, why, fields }: Unreadable): object {
  const refuse = (): never => {
    throw ResultNotJson(what, why);
  };
  return new Proxy(fields, {
    // A promise reads `then` of the value that it is resolved with.
    get: (_, name) => (Object.hasOwn(fields, name) ? fields[name as string] : name === 'then' ? undefined : refuse()),
    has: refuse,
    ownKeys: refuse,
    getPrototypeOf: refuse,
  });
}

interface StoredError {
  readonly classes: readonly string[];
  /** Getters that are not among the properties returned undefined, or a value that could not be stored. */
  readonly getters?: readonly string[];
  /** Its enumerable properties, and the others. */
  readonly visible: object;
  readonly hidden: object;
}

export function decodeValue({ output, types }: EncodedValue, classes?: ErrorClasses): unknown {
  const root = { value: typeof output === 'object' && output !== null ? JSON.parse(JSON.stringify(output)) : output };
  for (const [path, type, names] of types ?? []) {
    const steps = ['value', ...path];
    const name = steps.pop()!;
    let parent = root as Record<string | number, unknown>;
    for (const step of steps) parent = parent[step] as typeof parent;
    const value = names ? withFields(parent[name] as never, names) : decoded(type, parent[name] as never, classes);
    // Not by assignment, since the name may be '__proto__'.
    Object.defineProperty(parent, name, { value });
  }
  return root.value;
}

const withFields = (object: Record<string, unknown>, names: readonly string[]): object =>
  Object.fromEntries(names.map((name) => [name, Object.hasOwn(object, name) ? object[name] : undefined]));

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
    case 'undefined':
      return undefined;
    case 'binary':
      return decodedBinary(value);
    case 'headers':
      return new Headers(value);
    case 'url':
      return new URL(value);
    case 'unreadable':
      return unreadable(value);
    case 'instance':
      return restored({}, value, classes);
    default:
      return restored(new Error(), value, classes);
  }
}

function decodedBinary([type, base64]: [string, string]): unknown {
  const bytes = Buffer.from(base64, 'base64');
  // A copy, since a small Buffer shares its memory with others.
  return type === 'Buffer' ? bytes : new (Reflect.get(globalThis, type))(new Uint8Array(bytes).buffer);
}

function restored(error: object, stored: StoredError, classes = new ErrorClasses()): object {
  Object.setPrototypeOf(error, classes.prototypeOf(stored.classes) ?? Object.getPrototypeOf(error));
  // The stack of the decoder would differ between runs.
  Reflect.deleteProperty(error, 'stack');
  const getters = Object.fromEntries((stored.getters ?? []).map((name) => [name, undefined]));
  for (const fields of [getters, stored.hidden, stored.visible])
    for (const [name, value] of Object.entries(fields)) {
      const enumerable = fields === stored.visible;
      Object.defineProperty(error, name, { value, enumerable, writable: true, configurable: true });
    }
  return error;
}
