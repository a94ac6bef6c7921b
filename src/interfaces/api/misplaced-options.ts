// Finds the options that a caller has put in the query of a request, although its route reads them from the body.
//
// Invariant: a call that changes something never ignores such an option. `?dry_run=true` would otherwise act for real.
import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { show } from '../../base/names.js';
import { REQUEST_SCHEMAS } from '../../base/validation/named-schemas.js';
import { ofRequest, type Schema } from '../../base/wire/document.js';
import { REQUEST_ALIASES } from '../../base/wire/requests.js';
import type { Route } from './route.js';

/** The fields of a body, and those of an object in it, such as the filter `select`. */
const LEVELS = 2;

const known = new WeakMap<z.ZodType, ReadonlyMap<string, readonly string[]>>();

const spelling = (name: string): string => name.toLowerCase().replace(/[-_]/g, '');

/** Throws INVALID_INPUT. A parameter that only repeats the body's value is accepted, since nothing is ignored then. */
export function refuseMisplacedOptions(route: Route, query: object, body: unknown): void {
  if (route.method === 'GET') return;
  const parameters = Object.entries(query).filter(([name]) => route.query?.shape[name] === undefined);
  if (parameters.length === 0) return;
  const fields = fieldsOf(route);
  for (const [name, value] of parameters) {
    const path = fields.get(spelling(name));
    if (path === undefined && spelling(name) === 'dryrun' && value !== 'false')
      throw InvalidInput('The query', 'this operation has no dry run');
    if (path === undefined || String(path.reduce((at, field) => Object(at)[field], body)) === value) continue;
    throw InvalidInput('The query', `${show(name)} would be ignored; send it in the JSON body, as ${path.join('.')}`);
  }
}

/** The fields of a route's body with their aliases, by their spelling. Each has its path in the body. */
function fieldsOf({ body }: Route): ReadonlyMap<string, readonly string[]> {
  if (body === undefined) return new Map();
  return known.getOrInsertComputed(body, () => {
    const own = z.toJSONSchema(body, { io: 'input', unrepresentable: 'any' }) as Schema;
    const aliases = REQUEST_ALIASES[REQUEST_SCHEMAS.get(body)?.id ?? ''];
    const paths = pathsIn(aliases === undefined ? own : ofRequest(aliases, own), LEVELS);
    return new Map(paths.map((path) => [spelling(path.at(-1)!), path]));
  });
}

/** The outer fields come last, so that they win over inner ones with the same name. */
function pathsIn({ properties = {}, anyOf = [], oneOf = [] }: Schema, levels: number): (readonly string[])[] {
  if (levels === 0) return [];
  const inner = Object.entries(properties).flatMap(([name, field]) =>
    pathsIn(field, levels - 1).map((path) => [name, ...path]),
  );
  const ofVariants = [...anyOf, ...oneOf].flatMap((variant) => pathsIn(variant, levels));
  return [...inner, ...ofVariants, ...Object.keys(properties).map((name) => [name])];
}
