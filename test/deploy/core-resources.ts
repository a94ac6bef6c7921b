// Validates built-in Kubernetes kinds: values with the validators of kubernetes-models, and field names with its types,
// since the validators accept misspelt fields.
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const PACKAGE = dirname(require.resolve('kubernetes-models/package.json'));

interface Fields {
  /** Field -> where its own fields are declared; undefined: a plain value. */
  readonly names: ReadonlyMap<string, string | undefined>;
}
const known = new Map<string, Fields>();

/** The fields that a type declaration file declares. */
function fieldsOf(file: string): Fields {
  const before = known.get(file);
  if (before !== undefined) return before;
  const source = readFileSync(file, 'utf8').replace(/\/\*\*[\s\S]*?\*\//g, '');
  const imports = new Map(
    [...source.matchAll(/import \{ (\w+) \} from "([^"]+)"/g)].map(([, type, from]) => [type!, placeOf(file, from!)]),
  );
  const block = /export interface \w+[^{]*\{\n([\s\S]*?)\n\}/.exec(source)![1]!;
  const names = new Map(
    [...block.matchAll(/^ {4}"([^"]+)"\??: (.*)$/gm)].map(([, name, type]) => {
      const inner = /^(?:Array<)?(I\w+)/.exec(type!)?.[1];
      return [name!, inner === undefined ? undefined : imports.get(inner)] as const;
    }),
  );
  const fields = { names };
  known.set(file, fields);
  return fields;
}

function placeOf(file: string, from: string): string {
  const path = from.startsWith('.') ? join(dirname(file), from) : join(PACKAGE, '..', from);
  return `${path.replace(/\.js$/, '')}.d.ts`;
}

function unknownFields(value: unknown, file: string, path: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item, i) => unknownFields(item, file, `${path}/${i}`));
  if (typeof value !== 'object' || value === null) return [];
  const { names } = fieldsOf(file);
  // Quantities, times and IntOrString values have no fields.
  if (names.size === 0) return [];
  return Object.entries(value).flatMap(([name, inner]) => {
    if (!names.has(name)) return [`${path}/${name} is no field`];
    const place = names.get(name);
    return place === undefined ? [] : unknownFields(inner, place, `${path}/${name}`);
  });
}

/** The problems of an object, or undefined if its kind is not built into Kubernetes. */
export function wrongCore(resource: { readonly apiVersion: string; readonly kind: string }): string[] | undefined {
  const path = join(PACKAGE, resource.apiVersion, resource.kind);
  if (!existsSync(`${path}.js`)) return undefined;
  const model = (require(path) as Record<string, new (data: object) => { validate(): void }>)[resource.kind]!;
  const wrong = unknownFields(resource, `${path}.d.ts`, '');
  try {
    new model(resource).validate();
  } catch (error) {
    wrong.push((error as Error).message);
  }
  return wrong;
}
