// Finds out whether a zod schema may read one value differently at different times.
import type { z } from 'zod';

/** 'fills': it only supplies or replaces values, as a default does. 'decides': its code runs for every value. */
export type Variation = 'none' | 'fills' | 'decides';

type Schema = z.core.$ZodType;

const FILLING = ['default', 'prefault', 'catch'];
const DECIDING = ['transform', 'overwrite', 'custom'];
/** The fields of zod's definitions that hold a schema, or a list of schemas. */
const PARTS = 'innerType element catchall keyType valueType items rest options left right in out'.split(' ');

const known = new WeakMap<Schema, Variation>();

export function variationOf(schema: Schema): Variation {
  if (!known.has(schema)) {
    const kinds = kindsIn(schema);
    const has = (some: readonly string[]): boolean => some.some((kind) => kinds.has(kind));
    known.set(schema, has(DECIDING) ? 'decides' : has(FILLING) ? 'fills' : 'none');
  }
  return known.get(schema)!;
}

/** The types of its parts, and the kinds of their checks. */
function kindsIn(root: Schema): Set<string> {
  const kinds = new Set<string>();
  const schemas = new Set([root]);
  for (const { _zod } of schemas) {
    const { type, checks = [] } = _zod.def;
    const { shape = {}, getter, transform } = _zod.def as { shape?: object; getter?: () => Schema; transform?: object };
    kinds.add(transform === undefined ? type : 'transform');
    // The bound of a date is commonly the time at which the process started.
    for (const check of checks) kinds.add(type === 'date' ? 'custom' : check._zod.def.check);
    const parts = [...PARTS.flatMap((name) => Reflect.get(_zod.def, name)), ...Object.values(shape), getter?.()];
    for (const part of parts) if (part?._zod !== undefined) schemas.add(part);
  }
  return kinds;
}
