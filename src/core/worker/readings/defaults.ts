// Carries the defaults of a workflow's input over an edit. Its recorded steps have used them, for example as an id.
import type { z } from 'zod';
import type { Difference } from '../../workflows/histories/reading.js';
import { type Fields, hasOpaque, kindOf, partOf, rebuilt } from './difference.js';

type Schema = z.core.$ZodType;
interface Definition {
  readonly type: string;
  readonly innerType?: Schema;
  readonly in?: Schema;
  readonly shape?: Readonly<Record<string, Schema>>;
}

/** The definitions through which an input passes, outermost first. */
function layersOf(schema: Schema | undefined): Definition[] {
  const definition = schema?._zod.def as Definition | undefined;
  return definition === undefined ? [] : [definition, ...layersOf(definition.innerType ?? definition.in)];
}

/**
 * Adds the earlier values of the fields that have a default and that `edited` omits. The items of a list are left alone,
 * since an edit may have moved them.
 */
export function withEarlierDefaults(schema: Schema, edited: unknown, earlier: Difference | undefined): unknown {
  const { shape } = layersOf(schema).at(-1)!;
  if (shape === undefined || earlier?.fields === undefined || kindOf(edited) !== 'Object') return edited;
  const fields = Object.entries(earlier.fields).flatMap(([name, difference]) => {
    const field = partOf(shape, name) as Schema | undefined;
    const given = partOf(edited, name);
    if (field === undefined) return [];
    if (given !== undefined) return [[name, withEarlierDefaults(field, given, difference)]];
    const value = rebuilt(difference, undefined);
    const hasDefault = layersOf(field).some(({ type }) => type === 'default' || type === 'prefault');
    return hasDefault && !hasOpaque(value) ? [[name, value]] : [];
  });
  return { ...(edited as Fields), ...Object.fromEntries(fields) };
}
