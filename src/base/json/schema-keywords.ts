// The keywords of JSON Schema 2020-12: which hold subschemas, and which values each may have.
import { isRecord } from '../is-record.js';
import { mapValues } from '../objects.js';

export const DIALECT = 'https://json-schema.org/draft/2020-12/schema';

export type Schema = Readonly<Record<string, unknown>>;

export const isSchema = (value: unknown): boolean => isRecord(value) || typeof value === 'boolean';

/** Those of 2020-12, and the annotations of OpenAPI. */
export const KEYWORDS: readonly string[] = `
  $id $ref $defs $anchor $dynamicRef $dynamicAnchor $comment $vocabulary definitions
  type enum const format pattern minLength maxLength minimum maximum exclusiveMinimum exclusiveMaximum multipleOf
  items prefixItems contains minContains maxContains minItems maxItems uniqueItems unevaluatedItems
  properties patternProperties additionalProperties unevaluatedProperties propertyNames minProperties maxProperties
  required dependentRequired dependentSchemas allOf anyOf oneOf not if then else
  title description default examples deprecated readOnly writeOnly contentEncoding contentMediaType contentSchema
  components discriminator example externalDocs xml`
  .trim()
  .split(/\s+/);

const HOLDS_ONE =
  /^(items|contains|not|if|then|else|propertyNames|additionalProperties|unevaluated(Items|Properties))$/;
const HOLDS_LIST = /^(prefixItems|(any|one|all)Of)$/;
const HOLDS_MAP = /^(properties|patternProperties|dependentSchemas|\$defs|definitions)$/;

export const holdsSchemas = (keyword: string): boolean =>
  [HOLDS_ONE, HOLDS_LIST, HOLDS_MAP].some((names) => names.test(keyword));

/** The value of a keyword with each of its direct subschemas converted. `name`: the key or index of the subschema. */
export function mapKeyword(
  keyword: string,
  value: unknown,
  convert: (schema: unknown, name?: string) => unknown,
): unknown {
  if (HOLDS_ONE.test(keyword)) return convert(value);
  if (HOLDS_LIST.test(keyword) && Array.isArray(value)) return value.map((one, i) => convert(one, String(i)));
  if (!HOLDS_MAP.test(keyword) || !isRecord(value)) return value;
  return mapValues(value, (one, name) => convert(one, name));
}

/** Converts the direct subschemas of the schema at the JSON pointer `at`. */
export function mapChildren(schema: Schema, at: string, convert: (child: unknown, at: string) => unknown): Schema {
  const step = (name?: string): string =>
    name === undefined ? '' : `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`;
  const entries = Object.entries(schema).map(([keyword, value]) => [
    keyword,
    mapKeyword(keyword, value, (child, name) => convert(child, `${at}/${keyword}${step(name)}`)),
  ]);
  return Object.fromEntries(entries);
}

/** Converts a schema and all of its subschemas that are objects, innermost first. */
export function mapSchema(schema: Schema, convert: (schema: Schema) => Schema): Schema {
  return convert(mapChildren(schema, '#', (child) => (isRecord(child) ? mapSchema(child, convert) : child)));
}

const TYPES: readonly unknown[] = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object'];
const isFilledList = (value: unknown): value is unknown[] => Array.isArray(value) && value.length > 0;
const isNames = (value: unknown): boolean => Array.isArray(value) && value.every((name) => typeof name === 'string');

const VALUES: readonly (readonly [RegExp, (value: unknown) => boolean])[] = [
  [HOLDS_ONE, isSchema],
  [HOLDS_LIST, isFilledList],
  [HOLDS_MAP, isRecord],
  [/^type$/, (value) => (isFilledList(value) ? value : [value]).every((type) => TYPES.includes(type))],
  [/^enum$/, isFilledList],
  [/^examples$/, Array.isArray],
  [/^required$/, isNames],
  [/^dependentRequired$/, (value) => isRecord(value) && Object.values(value).every(isNames)],
  [/^(min|max)(Length|Items|Properties|Contains)$/, (value) => Number.isInteger(value) && Number(value) >= 0],
  [/^(m|exclusiveM)(in|ax)imum$/, Number.isFinite],
  [/^multipleOf$/, (value) => typeof value === 'number' && value > 0],
  [/^(uniqueItems|deprecated|readOnly|writeOnly)$/, (value) => typeof value === 'boolean'],
  [/^(pattern|format|title|description|\$comment|\$id|\$ref)$/, (value) => typeof value === 'string'],
  [/^\$(a|dynamicA)nchor$/, (value) => typeof value === 'string' && /^[a-z_][\w.-]*$/i.test(value)],
  [/^\$dynamicRef$/, (value) => typeof value === 'string' && value.startsWith('#')],
];

/** An unknown keyword is an annotation, and may have any value. */
export const isWellFormed = (keyword: string, value: unknown): boolean =>
  VALUES.find(([name]) => name.test(keyword))?.[1](value) ?? true;

/**
 * The pattern in the syntax of the flag `u`, which validators use, or undefined. Only spellings that mean the same in
 * every language are repaired: `\A`, for example, is an anchor in Python and a letter in JavaScript.
 */
export function unicodePattern(source: string): string | undefined {
  if (compiles(source)) return source;
  const repaired = source.replace(/-?\\[dsw]-?|\\./gis, (token) => {
    if (/[dsw]/i.test(token)) return token.replaceAll('-', '\\x2d');
    return /[ -/:-@[-`{-~]$/.test(token) ? `\\x${token.charCodeAt(1).toString(16)}` : token;
  });
  return compiles(repaired) ? repaired : undefined;
}

function compiles(source: string): boolean {
  try {
    return new RegExp(source, 'u').unicode;
  } catch {
    return false;
  }
}
