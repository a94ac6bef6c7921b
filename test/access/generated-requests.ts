// Generates requests for a route from its schemas, with strings from a given pool.
import { z } from 'zod';
import type { Route } from '../../src/interfaces/api/route.js';
import type { Chance } from '../../src/interfaces/testing/index.js';

// biome-ignore lint/suspicious/noExplicitAny: any JSON Schema.
type Schema = any;

/** Fields whose valid values no schema describes. */
const OMITTED = new Set([
  'sha256',
  'cursor',
  'traceparent',
  'callback_url',
  'base_url',
  'health_url',
  'not_before',
  'wait',
]);
/** Fields that would wait by default, or that only a refinement requires. */
const ALWAYS = new Set(['wait_seconds', 'timeout_seconds', 'target']);

/** `pool`: the strings to prefer for a field of this name. */
export function requestFor(route: Route, chance: Chance, pool: (field: string) => readonly string[]) {
  const generate = (source: z.ZodType | undefined): Schema => {
    if (source === undefined) return undefined;
    const root: Schema = z.toJSONSchema(source, { io: 'input', unrepresentable: 'any' });
    const of = (schema: Schema, field: string): unknown => {
      if (schema.$ref !== undefined) return of(root.$defs?.[schema.$ref.split('/').at(-1)] ?? {}, field);
      const options = schema.anyOf ?? schema.oneOf;
      if (options !== undefined) return of(options[0], field);
      if (schema.const !== undefined) return schema.const;
      if (schema.enum !== undefined) return chance.one(schema.enum);
      switch (schema.type) {
        case 'object': {
          const fields = Object.entries<Schema>(schema.properties ?? {});
          const isSent = (name: string) =>
            schema.required?.includes(name) ||
            ALWAYS.has(name) ||
            (!OMITTED.has(name) && chance.one([...fields, ...fields.slice(0, 1)])[0] === name);
          return Object.fromEntries(
            fields.filter(([name]) => isSent(name)).map(([name, one]) => [name, of(one, name)]),
          );
        }
        case 'array':
          return [of(schema.items ?? {}, field)];
        case 'string':
          return chance.one([...pool(field)].filter((text) => new RegExp(schema.pattern ?? '').test(text)).concat('x'));
        case 'boolean':
          return chance.one([true, false]);
        case 'integer':
        case 'number':
          return field === 'wait_seconds' ? 0 : field === 'limit' ? 100 : Math.max(1, schema.minimum ?? 1);
        default:
          return {};
      }
    };
    return of(root, '');
  };
  const params = generate(route.params);
  const path = route.path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(params[name]));
  const query = new URLSearchParams(generate(route.query)).toString();
  return { what: `${route.method} ${path}${query && `?${query}`}`, body: generate(route.body) };
}
