// Rewrites the references of a JSON Schema as pointers from its root. The result has no ids, so it can be embedded in
// another schema, and an id that a generator has repeated does no harm.

import { unescape as percentDecoded } from 'node:querystring';
import { isRecord } from '../is-record.js';
import { pointerInCurrentDialect } from './schema-dialect.js';
import { DIALECT, isSchema, mapChildren, type Schema } from './schema-keywords.js';

/** The base of relative ids. Nothing is ever fetched. */
const ROOT_ID = 'https://schema.invalid/';

/** A reference that leads nowhere is dropped, and its location is passed to `onDangling`. */
export function withLocalReferences(root: Schema, onDangling: (at: string) => void): Schema {
  const locations = locationsOfNames(root);

  function pointerTo(ref: string, base: string): string | undefined {
    const [id = '', fragment = ''] = ref.split('#');
    // Validators have the meta-schema built in.
    if (id === DIALECT && fragment === '') return ref;
    if (/^[^/]/.test(fragment)) return locations.get(`${absolute(id, base)}#${fragment}`);
    const resource = locations.get(absolute(id, base));
    if (resource === undefined) return undefined;
    return [fragment, pointerInCurrentDialect(fragment)]
      .map((path) => resource + path)
      .find((pointer) => isSchema(valueAt(root, pointer)));
  }

  function rewrite(given: unknown, at: string, outer: string): unknown {
    if (!isRecord(given)) return given;
    const { $id, $anchor: _, $ref, ...rest } = given;
    const base = absolute($id, outer);
    const schema = mapChildren(rest, at, (child, path) => rewrite(child, path, base));
    if (typeof $ref !== 'string') return schema;
    const pointer = pointerTo($ref, base);
    if (pointer !== undefined) return { $ref: pointer, ...schema };
    onDangling(`${at}/$ref`);
    return schema;
  }
  return rewrite(root, '#', ROOT_ID) as Schema;
}

/** The pointer to the first schema with each id and anchor. */
function locationsOfNames(root: Schema): ReadonlyMap<string, string> {
  const locations = new Map<string, string>();
  function visit(schema: unknown, at: string, outer: string): void {
    if (!isRecord(schema)) return;
    const base = absolute(schema.$id, outer);
    const anchors = [schema.$anchor, schema.$dynamicAnchor].flatMap((name) => (name ? [`${base}#${name}`] : []));
    for (const name of [base, ...anchors]) if (!locations.has(name)) locations.set(name, at.replaceAll('%', '%25'));
    mapChildren(schema, at, (child, path) => visit(child, path, base));
  }
  visit(root, '#', ROOT_ID);
  return locations;
}

export function valueAt(root: Schema, pointer: string): unknown {
  let value: unknown = root;
  for (const segment of pointer.split('/').slice(1)) {
    const name = percentDecoded(segment).replaceAll('~1', '/').replaceAll('~0', '~');
    value = Object.hasOwn(Object(value), name) ? Object(value)[name] : undefined;
  }
  return value;
}

function absolute(id: unknown, base: string): string {
  if (typeof id !== 'string' || id === '') return base;
  return (URL.canParse(id, base) ? new URL(id, base).href : id).replace(/#$/, '');
}
