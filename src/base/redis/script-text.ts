// Prepares the text of a Lua script for Redis.
import { hashes } from './fields.js';
import { withKeys } from './script-keys.js';

/** A line of an assembled script, and where it was written. */
export interface SourceLine {
  readonly text: string;
  readonly path: string;
  readonly number: number;
  /** On the first line of a lazy module: its name, and the number of its lines. */
  readonly module?: { readonly name: string; readonly length: number };
}

/** Directives remain, for includes.ts. */
const COMMENT = /^ *--(?! @).*$/gm;
const FIELD = /\b([A-Z]+)\.(\w+)/g;
const FIELDS = String.raw`[A-Z]+\.\w+(?:,\s*[A-Z]+\.\w+)*`;
const NAMES = /\b(USUAL_)?NAMES\(([A-Z]+)\)/g;
const HMGET = new RegExp(String.raw`(?:local (\w+) =|return)(\s+)HMGET\((\s*.+?,)(\s*${FIELDS}\s*)\)`, 'g');

/**
 * Removes comments, and replaces the names of keys and fields, which Redis does not know: TASK.state becomes 's', and `local
 * task = HMGET(key, TASK.state, TASK.token)` a table with `task.state` and `task.token`, each false if not set. Throws
 * for an unknown name.
 */
export function withFields(script: string, path: string): string {
  // Keeps the number of lines, since Redis names lines in its errors.
  const code = script.replace(COMMENT, '');
  const read = code.replace(HMGET, (_, variable: string | undefined, gap: string, key: string, fields: string) => {
    const values = variable ?? 'values';
    const record = [...fields.matchAll(FIELD)].map(([, , name], i) => `${name} = ${values}[${i + 1}]`).join(', ');
    const then = variable === undefined ? 'return' : `${variable} =`;
    return `local ${values} =${gap}redis.call('HMGET', ${key}${fields}) ${then} { ${record} }`;
  });
  const named = withKeys(read, path).replace(NAMES, (_, usual: string | undefined, hash: string) =>
    namesTable(hash, usual !== undefined),
  );
  return named.replace(FIELD, (_, hash: string, name: string) => {
    const field = hashes.get(hash)?.[name];
    if (field === undefined) throw new Error(`${path}.lua: no keys.ts declares the field ${hash}.${name}.`);
    return `'${field.stored}'`;
  });
}

/** The table maps the stored names of a hash's fields to their names in scripts. */
function namesTable(hash: string, onlyUsual: boolean): string {
  const fields = Object.entries(hashes.get(hash) ?? {}).filter(([, { isUsual }]) => isUsual === true || !onlyUsual);
  return `{ ${fields.map(([name]) => `[${hash}.${name}] = '${name}'`).join(', ')} }`;
}
