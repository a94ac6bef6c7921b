// What a form needs to know about a JSON Schema: the shape of a value, its violations and its defaults. Pure functions.

import { type OutputUnit, Validator } from '@cfworker/json-schema';
import { isRecord } from '../../../base/is-record.js';
import { inCurrentDialect } from '../../../base/json/schema-dialect.js';
import { mapSchema, type Schema } from '../../../base/json/schema-keywords.js';

export interface Shape {
  /** The keywords of the schema, with those that it refers to. */
  readonly own: Schema;
  /** Without 'null'. Empty if the schema does not say. */
  readonly types: readonly unknown[];
  readonly isNullable: boolean;
  /** Set if only these values are allowed. */
  readonly choices: readonly unknown[] | undefined;
}

/** References may form a cycle. */
const MAX_DEPTH = 8;

const unescaped = (step: string): string => decodeURIComponent(step).replaceAll('~1', '/').replaceAll('~0', '~');

export function shapeOf(root: Schema, given: unknown, depth = 0): Shape {
  const { $ref, allOf, oneOf, anyOf = oneOf, ...own } = isRecord(given) && depth < MAX_DEPTH ? given : ({} as Schema);
  const inner = (schema: unknown): Shape => shapeOf(root, schema, depth + 1);
  if (typeof $ref === 'string' && $ref.startsWith('#')) {
    const steps = $ref.split('/').slice(1).map(unescaped);
    return inner({ ...steps.reduce((at, step) => Object(at)[step], root as object), ...own });
  }
  if (Array.isArray(allOf) && allOf.length === 1) return inner({ ...allOf[0], ...own });
  if (Array.isArray(anyOf) && own.type === undefined) return unionOf(own, anyOf.map(inner));
  const all = [own.type ?? []].flat();
  const listed = 'const' in own ? [own.const] : (own.enum as readonly unknown[] | undefined);
  const types = all.filter((type) => type !== 'null');
  const choices = listed ?? (types.join() === 'boolean' ? [true, false] : undefined);
  return { own, types, isNullable: listed?.includes(null) ?? all.includes('null'), choices };
}

function unionOf(own: Schema, options: readonly Shape[]): Shape {
  const others = options.filter(({ isNullable, types, choices }) => !isNullable || types.length > 0 || choices);
  return {
    own: { ...(others.length === 1 && others[0]!.own), ...own },
    types: others.every(({ types }) => types.length > 0) ? [...new Set(others.flatMap(({ types }) => types))] : [],
    isNullable: options.some(({ isNullable }) => isNullable),
    choices: others.every(({ choices }) => choices) ? others.flatMap(({ choices }) => choices!) : undefined,
  };
}

export interface Default {
  readonly path: readonly string[];
  readonly fallback: unknown;
}

/** The defaults that would be added to the value. */
export function defaultsIn(root: Schema, schema: unknown, value: unknown, path: readonly string[] = []): Default[] {
  const { properties, items } = shapeOf(root, schema).own;
  if (Array.isArray(value)) return value.flatMap((item, i) => defaultsIn(root, items, item, [...path, `${i}`]));
  if (!isRecord(value) || !isRecord(properties)) return [];
  return Object.entries(properties).flatMap(([name, property]) => {
    if (Object.hasOwn(value, name)) return defaultsIn(root, property, value[name], [...path, name]);
    const { default: added } = shapeOf(root, property).own;
    return added == null || added === '' ? [] : { path: [...path, name], fallback: added };
  });
}

export interface Violation {
  /** Empty if it is about the whole value. */
  readonly path: readonly string[];
  readonly message: string;
}

/** These errors only announce the ones that follow them. */
const SUMMARY = /^(properties|patternProperties|items|prefixItems|\$ref|anyOf|allOf|if)$/;

const worded = (error: string): string =>
  error
    .replace(/^Instance type "(\w+)" is invalid\. Expected (.*)\.$/, 'This has the type $1. Expected: $2.')
    .replace(/^Instance/, 'The value');

/** undefined: the library cannot apply this schema, so only the server checks the value. */
export function violationsOf(schema: Schema, value: unknown): Violation[] | undefined {
  let errors: OutputUnit[];
  try {
    // The copy also keeps the library from annotating the caller's schema.
    const current = mapSchema(schema, (each) => inCurrentDialect(each, schema.$schema));
    const validator = new Validator(current, { defaultDraft: '2020-12', shortCircuit: false, formatAssertions: true });
    ({ errors } = validator.validate(value));
  } catch {
    return undefined;
  }
  const specific = errors.filter(({ keyword }) => !SUMMARY.test(keyword) && !/^additional/.test(keyword));
  // A nullable value that is wrong also fails its alternative 'null', which explains nothing.
  const isAlternative = ({ keyword, keywordLocation }: OutputUnit): number =>
    Number(keyword === 'type' && /\/(any|one)Of\/\d+\/type$/.test(keywordLocation));
  return (specific.length > 0 ? specific : errors)
    .toSorted((a, b) => isAlternative(a) - isAlternative(b))
    .map(({ keyword, instanceLocation, error }) => ({
      path: instanceLocation.split('/').slice(1).map(unescaped),
      message: keyword === 'false' ? 'The schema does not allow this field.' : worded(error),
    }));
}
