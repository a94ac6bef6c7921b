// Converts the arguments of a tool call to the types of the tool's schema. Models and their clients send null or "" for
// unused arguments, numbers as strings, and objects as JSON strings. A value is converted only if that is unambiguous;
// validation reports everything else.
import { readJson } from '../../../base/json/parse.js';

export interface JsonSchema {
  readonly type?: string | readonly string[];
  readonly anyOf?: readonly JsonSchema[];
  readonly oneOf?: readonly JsonSchema[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly items?: JsonSchema;
  readonly $ref?: string;
  readonly $defs?: Readonly<Record<string, JsonSchema>>;
  readonly [keyword: string]: unknown;
}

type Fields = Readonly<Record<string, unknown>>;

const TYPE_KEYWORDS = ['type', 'anyOf', 'oneOf', 'allOf', '$ref', 'enum', 'const'];

/** Whether the schema accepts a JSON value of any type. */
export const isUntyped = (schema: JsonSchema): boolean => !TYPE_KEYWORDS.some((keyword) => keyword in schema);

export class ArgumentConverter {
  readonly #root: JsonSchema;
  readonly #keepsEmpty: boolean;

  /** `keepsEmpty`: an empty string is a value wherever the schema accepts one, instead of an omitted argument. */
  constructor(root: JsonSchema, keepsEmpty: boolean) {
    this.#root = root;
    this.#keepsEmpty = keepsEmpty;
  }

  convert(given: Fields): Fields {
    const { properties = {} } = this.#root;
    const entries = Object.entries(this.#fields(given, this.#root)).map(([name, value]) => {
      // Clients serialize only whole arguments, so strings inside an argument stay strings. So does '42', which is
      // ambiguous.
      const isAny = Object.hasOwn(properties, name) && this.#alternatives(properties[name]!).some(isUntyped);
      const parsed = isAny && typeof value === 'string' ? parse(value) : undefined;
      return [name, typeof parsed === 'object' && parsed !== null ? parsed : value];
    });
    return Object.fromEntries(entries);
  }

  #fields(given: Fields, { properties = {}, required = [] }: JsonSchema): Fields {
    const entries = Object.entries(given).flatMap(([name, value]) => {
      if (!Object.hasOwn(properties, name)) return [[name, value]];
      const alternatives = this.#alternatives(properties[name]!);
      if (!required.includes(name) && this.#isOmitted(value, alternatives)) return [];
      return [[name, this.#value(value, alternatives)]];
    });
    return Object.fromEntries(entries);
  }

  #isOmitted(value: unknown, alternatives: readonly JsonSchema[]): boolean {
    if ((value !== null && value !== '') || alternatives.some(isUntyped)) return false;
    const fitting = alternatives.filter((schema) => hasType(value, schema));
    if (value === null) return fitting.length === 0;
    return !this.#keepsEmpty || fitting.every(({ minLength, pattern, enum: values }) => minLength || pattern || values);
  }

  #value(given: unknown, alternatives: readonly JsonSchema[]): unknown {
    if (alternatives.some(isUntyped)) return given;
    const value = readingsOf(given).find((one) => alternatives.some((schema) => hasType(one, schema))) ?? given;
    const [schema, another] = alternatives.filter((one) => hasType(value, one));
    if (schema === undefined || another !== undefined || typeof value !== 'object' || value === null) return value;
    if (!Array.isArray(value)) return this.#fields(value as Fields, schema);
    const items = this.#alternatives(schema.items ?? {});
    return value.map((item) => this.#value(item, items));
  }

  #alternatives(schema: JsonSchema | boolean): readonly JsonSchema[] {
    // Such as the `items: false` of a tuple.
    if (typeof schema !== 'object' || schema === null) return [{}];
    if (schema.$ref === undefined)
      return (schema.anyOf ?? schema.oneOf)?.flatMap((one) => this.#alternatives(one)) ?? [schema];
    return this.#alternatives(this.#root.$defs?.[schema.$ref.replace('#/$defs/', '')] ?? {});
  }
}

/** The value itself comes first, so a value of an accepted type is never converted. */
function readingsOf(value: unknown): readonly unknown[] {
  if (typeof value === 'string') return [value, parse(value)];
  // Other numbers may have lost digits, as 1.10 has.
  return typeof value === 'boolean' || Number.isSafeInteger(value) ? [value, String(value)] : [value];
}

function parse(text: string): unknown {
  const read = readJson(text);
  return 'value' in read ? read.value : undefined;
}

function hasType(value: unknown, { type = [] }: JsonSchema): boolean {
  const own = value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
  return [type].flat().some((one) => (one === 'integer' ? 'number' : one) === own);
}
