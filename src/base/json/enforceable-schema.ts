// Reduces a user's JSON Schema to what can be enforced, in the dialect 2020-12.
//
// Invariant: the result accepts everything that the original accepts. A faulty keyword is dropped and reported, and the
// rest of the schema still applies.

import { isRecord } from '../is-record.js';
import { digestOf } from './digest.js';
import { inCurrentDialect } from './schema-dialect.js';
import {
  holdsSchemas,
  isSchema,
  isWellFormed,
  mapChildren,
  mapSchema,
  type Schema,
  unicodePattern,
} from './schema-keywords.js';
import { valueAt, withLocalReferences } from './schema-references.js';

export interface Enforceable {
  readonly schema: Schema;
  /** The locations of the faulty keywords, such as '#/properties/a/pattern'. */
  readonly unenforced: readonly string[];
}

export function enforceable(given: unknown): Enforceable {
  if (!isRecord(given)) return { schema: given === false ? { not: {} } : {}, unenforced: isSchema(given) ? [] : ['#'] };
  const reducer = new Reducer(given);
  const { unenforced } = reducer;
  const resolved = (schema: Schema): Schema => withLocalReferences(schema, (at) => unenforced.push(at));
  const schema = resolved(reducer.reduce());
  return { schema: unenforced.length === 0 ? schema : resolved(mapSchema(schema, withoutNegations)), unenforced };
}

/** These keywords refuse more when another part of the schema, which references may put anywhere, loses a keyword. */
const NEGATING = /^(not|if|then|else|oneOf|maxContains|unevaluated(Items|Properties))$/;

function withoutNegations(schema: Schema): Schema {
  const kept = Object.entries(schema).filter(([keyword]) => !NEGATING.test(keyword));
  return { ...('oneOf' in schema && { anyOf: schema.oneOf }), ...Object.fromEntries(kept) };
}

class Reducer {
  readonly unenforced: string[] = [];
  readonly #root: Schema;
  /** By pointer: the name in `$defs` of each referenced schema below an unknown keyword, such as OpenAPI's `components`. */
  readonly #hoisted = new Map<string, string>();

  constructor(root: Schema) {
    this.#root = root;
  }

  reduce(): Schema {
    const schema = this.#wellFormed(this.#root, '#') as Schema;
    const $defs = { ...(schema.$defs as Schema | undefined) };
    // The loop also visits the entries that it adds.
    for (const [pointer, name] of this.#hoisted) $defs[name] = this.#wellFormed(valueAt(this.#root, pointer), pointer);
    return this.#hoisted.size === 0 ? schema : { ...schema, $defs };
  }

  #hoist(ref: string): string {
    const [start, keyword] = ref.split('/');
    if (start !== '#' || keyword === undefined || holdsSchemas(keyword) || !isSchema(valueAt(this.#root, ref)))
      return ref;
    if (!this.#hoisted.has(ref)) this.#hoisted.set(ref, digestOf(ref));
    return `#/$defs/${this.#hoisted.get(ref)}`;
  }

  #wellFormed(given: unknown, at: string): unknown {
    if (typeof given === 'boolean') return given;
    if (!isRecord(given)) {
      this.unenforced.push(at);
      return {};
    }
    const schema = inCurrentDialect(given, this.#root.$schema);
    if (typeof schema.$ref === 'string') schema.$ref = this.#hoist(schema.$ref);
    const faulty = Object.keys(schema).filter((keyword) => {
      schema[keyword] = withUnicodePatterns(keyword, schema[keyword]);
      return !isWellFormed(keyword, schema[keyword]);
    });
    for (const keyword of faulty) {
      this.unenforced.push(`${at}/${keyword}`);
      delete schema[keyword];
      // These would now apply to what the keyword covered.
      if (keyword === 'properties' || keyword === 'patternProperties') delete schema.additionalProperties;
      if (keyword === 'prefixItems') delete schema.items;
    }
    return mapChildren(schema, at, (child, path) => this.#wellFormed(child, path));
  }
}

/** The value of a keyword, or undefined if one of its patterns cannot be repaired. */
function withUnicodePatterns(keyword: string, value: unknown): unknown {
  if (keyword === 'pattern' && typeof value === 'string') return unicodePattern(value);
  if (keyword !== 'patternProperties' || !isRecord(value)) return value;
  const entries = Object.entries(value).map(([pattern, schema]) => [unicodePattern(pattern), schema]);
  return entries.some(([pattern]) => pattern === undefined) ? undefined : Object.fromEntries(entries);
}
