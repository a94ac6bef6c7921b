// Describes what is known about a value before a pattern runs, so that validation can reject paths that never have a
// value.

import { isRecord } from '../../../base/is-record.js';
import { DECISIONS, vote } from '../../../core/ports/votes/contract.js';
import type { PatternStep } from './contract.js';

/**
 * 'scalar' has no fields. `values` lists every non-null value that a scalar can have, and `fields` every field that an
 * object can have. `isVote`: a vote or its decision, which is truthy even if the vote was rejected.
 */
export type Shape =
  | 'unknown'
  | 'scalar'
  | { readonly values: readonly unknown[]; readonly isVote?: boolean }
  | { readonly item: Shape }
  | { readonly fields: ReadonlyMap<string, Shape>; readonly isVote?: boolean };

const BOOLEAN: Shape = { values: [true, false] };

const SCALAR_TYPES: readonly unknown[] = ['string', 'number', 'integer', 'null'];
/** With one of these keywords, a JSON Schema may declare fields outside of `properties`. */
const OPEN_KEYWORDS = ['patternProperties', 'allOf', 'anyOf', 'oneOf', 'if', '$ref', 'dependencies'];

export const objectOf = (fields: Iterable<readonly [string, Shape]>): Shape => ({ fields: new Map(fields) });
const withFields = (names: readonly string[]): Shape => objectOf(names.map((name) => [name, 'unknown']));

/**
 * The shape of a pattern's input. A schema allows undeclared fields by default, but reading one is a typo unless the
 * caller passes it. `given`: the input of the run, if it is known.
 */
export function inputShape(schema: Readonly<Record<string, unknown>>, given: unknown): Shape {
  const shape = schemaShape({ additionalProperties: schema.properties === undefined, ...schema });
  if (typeof shape === 'string' || !('fields' in shape)) return shape;
  const required = Array.isArray(schema.required) ? schema.required.map(String) : [];
  const passed = [...required, ...Object.keys(given ?? {})].map((name) => [name, 'unknown'] as const);
  return objectOf([...passed, ...shape.fields]);
}

function schemaShape(schema: unknown): Shape {
  if (typeof schema !== 'object' || schema === null) return 'unknown';
  const { type, items, properties, additionalProperties } = schema as Record<string, unknown>;
  if (type === 'boolean') return BOOLEAN;
  if (SCALAR_TYPES.includes(type)) return 'scalar';
  if (type === 'array') return { item: 'prefixItems' in schema ? 'unknown' : schemaShape(items) };
  if (additionalProperties !== false || OPEN_KEYWORDS.some((keyword) => keyword in schema)) return 'unknown';
  return objectOf(Object.entries(properties ?? {}).map(([name, inner]) => [name, schemaShape(inner)]));
}

export function resultShape(step: PatternStep): Shape {
  if (step.approval !== undefined) return BOOLEAN;
  if (step.vote !== undefined) {
    // A condition may test whether a vote with `when` took place.
    const isVote = step.when === undefined;
    const fields = new Map<string, Shape>(Object.keys(vote.shape).map((name) => [name, 'unknown']));
    return { fields: fields.set('decision', { values: DECISIONS, isVote }), isVote };
  }
  if (step.session !== undefined) return objectOf([['session_id', 'scalar']]);
  if (step.gate !== undefined) return withFields(Object.keys(step.gate));
  if (step.each !== undefined) return { item: 'unknown' };
  if (step.repeat !== undefined) {
    const inner = Object.entries(step.repeat.steps).map(([name, one]) => [name, resultShape(one)] as const);
    return objectOf([['rounds', 'scalar'], ['is_met', BOOLEAN], ...inner]);
  }
  const { value } = step;
  return isRecord(value) ? withFields(Object.keys(value)) : 'unknown';
}

/** The shape at a path, or the reason why the path never has a value. */
export function shapeAt(
  root: Shape,
  path: readonly string[],
): { readonly shape: Shape } | { readonly problem: string } {
  let shape = root;
  for (const [depth, name] of path.entries()) {
    const inner = fieldOf(shape, name);
    if (inner === undefined) return { problem: `'${path.slice(0, depth).join('.')}' ${describe(shape)}` };
    shape = inner;
  }
  return { shape };
}

function fieldOf(shape: Shape, name: string): Shape | undefined {
  if (shape === 'unknown') return shape;
  if (shape === 'scalar' || 'values' in shape) return undefined;
  if ('fields' in shape) return shape.fields.get(name);
  return name === 'length' ? 'scalar' : /^\d+$/.test(name) ? shape.item : undefined;
}

function describe(shape: Shape): string {
  if (typeof shape === 'string' || 'values' in shape) return 'has no fields';
  if ('item' in shape) return "is a list, which has only 'length' and positions from 0";
  return `has only these fields: ${[...shape.fields.keys()].join(', ') || 'none'}`;
}
