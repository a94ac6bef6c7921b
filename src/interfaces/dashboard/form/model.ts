// The fields of a form, and the value that their texts stand for. Pure functions.
//
// Invariant: the value is exactly what the form displays. Each text is either converted without loss or has a problem,
// an empty field is omitted only if no default would take its place, and a required one is never filled in.
import { isRecord } from '../../../base/is-record.js';
import { intendedSchema } from '../../../base/json/intended-schema.js';
import type { ReadJson } from '../../../base/json/parse.js';
import type { Schema } from '../../../base/json/schema-keywords.js';
import { defaultsIn, type Shape, shapeOf, violationsOf } from './schema.js';
import { anyIn, anyText, jsonIn, numberIn } from './values.js';

export interface Field {
  readonly name: string;
  /** any: see anyIn(). */
  readonly kind: 'string' | 'number' | 'choice' | 'json' | 'any';
  readonly isRequired: boolean;
  readonly about: string;
  /** The text before any edit. */
  readonly initial: string;
  /** By label. */
  readonly choices: ReadonlyMap<string, unknown>;
  /** What the empty field stands for. The value undefined omits it. */
  readonly empty: ReadJson;
  /** The empty value that its type allows. A required field has it only if the user chooses it. */
  readonly blank: '' | null | undefined;
}

export interface Draft {
  /** The value before any edit. undefined: the defaults of the schema. */
  readonly start?: unknown;
  /** The edited fields, by name. */
  readonly typed?: ReadonlyMap<string, string>;
  /** Set while the whole value is edited as JSON. */
  readonly json?: string;
  /** The JSON to begin with if there are neither fields nor a value. */
  readonly blank?: string;
}

export interface Reading {
  /** undefined: the whole value is edited as `json`. */
  readonly fields: readonly Field[] | undefined;
  readonly json: string;
  readonly value: unknown;
  /** False if some text has no value. A value that only violates the schema is complete. */
  readonly isComplete: boolean;
  /** By the name of the field. The key undefined is for the whole form. */
  readonly problems: ReadonlyMap<string | undefined, string>;
  /** What the receiver adds to the value. */
  readonly defaults: readonly string[];
  /** False if only the server can apply the schema. */
  readonly isChecked: boolean;
}

/** undefined: the value has no named fields. */
export function fieldsOf(published: unknown, given: unknown): readonly Field[] | undefined {
  const root = intendedSchema(Object(published));
  const { properties, required, default: whole = {} } = shapeOf(root, root).own;
  const start = given === undefined ? whole : given;
  if (!isRecord(properties) || Object.keys(properties).length === 0 || !isRecord(start)) return undefined;
  const own = (object: Schema, name: string): unknown => (Object.hasOwn(object, name) ? object[name] : undefined);
  return [...new Set([...Object.keys(properties), ...Object.keys(start)])].map((name) =>
    fieldOf(name, shapeOf(root, own(properties, name)), [required].flat().includes(name), own(start, name)),
  );
}

const isBlank = (value: unknown): boolean => value === '' || value === null;

function fieldOf(name: string, shape: Shape, isRequired: boolean, given: unknown): Field {
  const { default: fallback, description, title } = shape.own;
  const value = given !== undefined || (isBlank(fallback) && !isRequired) ? given : fallback;
  const choices = choicesOf(shape);
  const label = [...choices].find(([, each]) => JSON.stringify(each) === JSON.stringify(value))?.[0];
  const wanted = kindOf(shape);
  const fits =
    wanted === 'choice' ? label !== undefined : wanted === 'json' || isBlank(value) || typeof value === wanted;
  // A value of the wrong type is shown as it is, so that the user decides how to correct it.
  const kind = value === undefined || fits ? wanted : 'any';
  const isEmpty = value === undefined || (isBlank(value) && label === undefined);
  const text = kind === 'string' ? String(value) : kind === 'any' ? anyText(value) : JSON.stringify(value, null, 2);
  const empty = isEmpty && value !== undefined ? { value } : emptyOf(shape, isRequired);
  return {
    name,
    kind,
    isRequired: isRequired || 'problem' in empty,
    about: String(description ?? title ?? ''),
    initial: isEmpty ? '' : (label ?? text),
    choices,
    empty,
    blank: shape.isNullable ? null : shape.types.includes('string') && choices.size === 0 ? '' : undefined,
  };
}

function kindOf({ types, choices }: Shape): Field['kind'] {
  if (choices !== undefined) return 'choice';
  if (types.length === 0 || types.includes('string')) return types.length === 1 ? 'string' : 'any';
  return types.every((type) => type === 'number' || type === 'integer') ? 'number' : 'json';
}

function choicesOf({ choices, isNullable }: Shape): Map<string, unknown> {
  if (choices === undefined) return new Map();
  const all = isNullable ? [...choices, null] : choices;
  const arePlain = all.every((each) => typeof each === 'string' && each.trim() !== '');
  return new Map(all.map((each) => [arePlain ? String(each) : anyText(each), each]));
}

function emptyOf({ own: { default: fallback }, types, choices, isNullable }: Shape, isRequired: boolean): ReadJson {
  if (!isRequired && (fallback === undefined || isBlank(fallback))) return { value: undefined };
  if (choices === undefined && fallback !== undefined) {
    if (isNullable) return { value: null };
    if (types.includes('string')) return { value: '' };
    if (types.includes('array')) return { value: [] };
  }
  return { problem: emptyText(fallback) };
}

const emptyText = (fallback: unknown): string =>
  fallback === undefined
    ? 'This field is required.'
    : `This field needs a value. Without one, the default ${JSON.stringify(fallback)} would apply.`;

export const textOf = ({ name, initial }: Field, { typed }: Draft): string => typed?.get(name) ?? initial;

export function readField({ kind, choices, empty }: Field, text: string): ReadJson {
  if ((kind === 'string' ? text : text.trim()) === '') return empty;
  if (kind === 'choice') return choices.has(text) ? { value: choices.get(text) } : { problem: 'Choose a value.' };
  return kind === 'string' ? { value: text } : { number: numberIn, json: jsonIn, any: anyIn }[kind](text);
}

const valueAt = (value: unknown, path: readonly string[]): unknown =>
  path.reduce((at, name) => Object(at)[name], value);

/** What the fields showed before the user changed to JSON. */
const shownDefaults = (root: Schema): Schema =>
  Object.fromEntries(defaultsIn(root, root, {}).map(({ path, fallback }) => [path[0], fallback]));

function isScalar(root: Schema): boolean {
  const intended = intendedSchema(root);
  return root.$defs === undefined && ['string', 'number', 'choice'].includes(kindOf(shapeOf(intended, intended)));
}

/** The draft in which this field has its empty value. */
export function withBlank(published: unknown, draft: Draft, { name, blank }: Field): Draft {
  const root: Schema = Object(published);
  return { ...draft, start: isScalar(root) ? blank : { ...Object(draft.start ?? root.default), [name]: blank } };
}

/** `isOptional`: a form that is left empty has the value undefined. */
export function read(published: unknown, draft: Draft, isOptional = false): Reading {
  const root: Schema = Object(published);
  if (draft.json !== undefined || !isScalar(root)) return readValue(root, draft, isOptional);
  // A string, number or choice is shown as the only field of an object.
  const { $schema, ...value } = root;
  const object = {
    ...($schema !== undefined && { $schema }),
    type: 'object',
    properties: { value },
    required: ['value'],
  };
  const start = draft.start === undefined ? undefined : { value: draft.start };
  const reading = readValue(object, { ...draft, start }, isOptional);
  return { ...reading, value: Object(reading.value).value };
}

function readValue(root: Schema, draft: Draft, isOptional: boolean): Reading {
  const start = draft.start === undefined ? root.default : draft.start;
  const fields = draft.json === undefined ? fieldsOf(root, start) : undefined;
  const json = draft.json ?? JSON.stringify(start, null, 2) ?? draft.blank ?? '';
  const problems = new Map<string | undefined, string>();
  const take = (name: string | undefined, found: ReadJson): unknown =>
    'value' in found ? found.value : void problems.set(name, found.problem);
  const entries = fields
    ?.map((field) => [field.name, take(field.name, readField(field, textOf(field, draft)))] as const)
    .filter(([, value]) => value !== undefined);
  const isUntouched = fields?.every((field) => textOf(field, draft) === '') ?? json.trim() === '';
  const blank = {
    fields,
    json,
    value: undefined,
    isComplete: true,
    problems: new Map(),
    defaults: [],
    isChecked: true,
  };
  const hasDefaults = root.default !== undefined || defaultsIn(root, root, {}).length > 0;
  if (isOptional && isUntouched && !hasDefaults) return blank;

  const value = entries === undefined ? take(undefined, jsonIn(json)) : Object.fromEntries(entries);
  const isComplete = problems.size === 0;
  if (value === undefined) return { ...blank, isComplete, problems };
  // Fields produce the intended types. JSON may also have a value that the receiver converts.
  const violations = violationsOf(fields === undefined ? root : intendedSchema(root), value);
  for (const { path, message } of violations ?? []) {
    const name = fields?.find((field) => field.name === path[0])?.name;
    const place = path.slice(name === undefined ? 0 : 1).join('.');
    // A field without a value is reported at that field.
    if (!problems.has(name) && (isComplete || name !== undefined))
      problems.set(name, place === '' ? message : `${place}: ${message}`);
  }
  const added = isComplete ? defaultsIn(root, root, value) : [];
  const shownAtFirst = Object.fromEntries(
    fields?.map((field) => [field.name, Object(readField(field, field.initial)).value]) ?? [],
  );
  for (const { path, fallback } of added) {
    if (valueAt(fields === undefined ? (start ?? shownDefaults(root)) : shownAtFirst, path) === undefined) continue;
    const name = fields?.find((field) => field.name === path[0])?.name;
    if (!problems.has(name)) problems.set(name, `${path.join('.')} was removed. ${emptyText(fallback)}`);
  }
  const defaults = added.map(({ path, fallback }) => `${path.join('.')} = ${JSON.stringify(fallback)}`);
  return { fields, json, value, isComplete, problems, defaults, isChecked: violations !== undefined };
}
